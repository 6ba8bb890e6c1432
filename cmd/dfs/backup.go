package main

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"dfs/backup/archive"
	"dfs/backup/backupset"
	"dfs/cmd/dfs/cli/gcpace"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/vocab/leaveout"
)

// backupFlags are the flags of dfs backup.
type backupFlags struct {
	options    backupset.SaveOptions
	recipients []string
	json       bool
	leaveOut   *leaveOutFlags
}

const allowForeignUsage = "accept a repository with the backups of another file system; they all stay"

// backupReport is the output of dfs backup --json.
type backupReport struct {
	Number       int       `json:"number,omitempty"`
	File         string    `json:"file,omitempty"`
	Snapshot     string    `json:"snapshot"`
	Time         time.Time `json:"time"`
	Full         bool      `json:"full"`
	Resumed      bool      `json:"resumed"`
	BytesRead    uint64    `json:"bytes_read"`
	BytesWritten uint64    `json:"bytes_written"`
	Refreshed    uint64    `json:"bytes_refreshed,omitempty"`
	Seconds      float64   `json:"seconds"`

	LeftOut leaveout.Result `json:"left_out,omitzero"`
}

func newBackupCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "backup [CLUSTER] TARGET", Short: "back up the file system, and list, verify or prune backups",
		Long: `Back up a snapshot of the whole file system into the repository TARGET. A new or empty directory
becomes one, a server needs dfs backup init first, and - is standard output.

The first run reads everything, and later runs only what has changed. For that, dfs keeps one
snapshot named backup-… for each target. After an interruption, the same command continues where it
stopped.

` + leaveOutHelp + `
If the newest backup leaves something out, a run needs --leave-out or --leave-nothing-out.`,
		Example: `  dfs backup /backup/dfs
  dfs backup --limit-rate 2M sftp://me@vault/srv/dfs
  dfs backup --leave-out /films --leave-out /cameras /backup/dfs
  dfs backup - | ssh vault 'cat > dfs.dfsb'`,
		SuggestionsMinimumDistance: 2,
	}
	f := backupFlags{leaveOut: addLeaveOutFlags(c)}
	flags := c.Flags()
	flags.StringVar(&f.options.Snapshot, "snapshot", "", "back up this snapshot (default: take one)")
	flags.BoolVar(&f.options.Full, "full", false, "read and write everything, not only the changes")
	flags.StringArrayVarP(&f.recipients, "recipient", "r", nil, "encrypt to this age public `KEY`; may be repeated")
	flags.BoolVar(&f.options.NoEncryption, "no-encryption", false, noEncryptionUsage)
	flags.BoolVar(&f.options.Moved, "moved", false, "accept that TARGET is on another mount point than last time")
	flags.BoolVar(&f.options.Moved, "no-mount-check", false, noMountCheckUsage)
	flags.BoolVar(&f.options.AllowForeign, "allow-foreign", false, allowForeignUsage)
	flags.StringVar(&f.options.Since, "since", "", "with -: write only the changes since this snapshot")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON (with -: to standard error)")
	c.PreRunE = func(c *cobra.Command, args []string) error { return f.check(c, args[len(args)-1]) }
	c.AddCommand(newBackupListCommand(), newBackupVerifyCommand(), newBackupPruneCommand(), newBackupExtractCommand(),
		newBackupKeygenCommand())
	for _, sub := range c.Commands() {
		refuseNonPaths(sub)
	}
	refuseNonPaths(operate(c, 1, nil, f.start(addTargetFlags(c))))
	c.Args = cobra.MatchAll(checkClusterWord, c.Args)
	addBesideDirectory(c, refuseNonPaths(newBackupInitCommand(&f)))
	addBesideDirectory(c, refuseNonPaths(newBackupMountCommand()))
	addBesideDirectory(c, newBackupJobCommand())
	return c
}

func (f *backupFlags) check(c *cobra.Command, dir string) (err error) {
	switch {
	case dir == "":
		err = stderrors.New("TARGET is empty")
	case c.Flags().Changed("snapshot") && f.options.Snapshot == "":
		err = stderrors.New("the name after --snapshot is empty")
	case dir != backupset.Pipe && f.options.Since != "":
		err = stderrors.New("--since is only for standard output; a directory knows its own base")
	case dir == backupset.Pipe && escape.IsTerminal(c.OutOrStdout()):
		err = stderrors.New("standard output is a terminal; redirect it to a file or a pipe")
	default:
		f.options.Recipients, err = archive.ParseRecipients(f.recipients)
	}
	if err = cmp.Or(err, checkNewDirectory(c, dir)); err != nil {
		return usage(c, err)
	}
	return cmp.Or(exclusiveFlags(c, "full", "since"), exclusiveFlags(c, "recipient", "no-encryption"))
}

func (f *backupFlags) run(ctx context.Context, o *operator, to backups) error {
	if !to.isEncrypted {
		if err := f.checkEncryption(ctx, o); err != nil {
			return err
		}
	}
	if o.operands[0] == backupset.Pipe {
		o.out = o.progress.out // standard output carries the backup
	}
	gcpace.ForBuffers()
	saved, err := to.Save(ctx, o.cluster(), f.options)
	if errors.Is(err, errors.KindNoSpace) && to.inRepository {
		const repeat = "repeat the command with"
		return fmt.Errorf("%w%s", err, leaveOutAdvice(o.measureFolders(ctx), f.options.LeaveOut, repeat))
	} else if err != nil {
		return err
	}
	if err := f.print(o, saved); err != nil {
		return err
	}
	return saved.Err
}

func (f *backupFlags) print(o *operator, saved backupset.Saved) error {
	h := saved.Header
	if f.json {
		return o.printJSON(backupReport{Number: saved.Number, File: saved.Path, Snapshot: h.Name, Time: h.Snapshot.Time(),
			Full: h.Full(), Resumed: saved.Resumed, BytesRead: saved.Read, BytesWritten: saved.Written,
			Refreshed: saved.Refreshed, Seconds: saved.Took.Seconds(), LeftOut: saved.LeftOut})
	}
	if saved.Path != "" {
		o.printf("%s: ", saved.Path)
	}
	o.printf("%s backup of snapshot %s; %s read, %s written in %v\n",
		backupKind(h), h.Name, parse.SizeText(saved.Read), parse.SizeText(saved.Written),
		saved.Took.Round(100*time.Millisecond))
	if len(f.options.LeaveOut) > 0 {
		o.printf("left out: %s; %s\n", saved.LeftOut.Totals, leaveout.Rule)
	}
	return nil
}

func backupKind(h archive.Header) string {
	if h.Full() {
		return "full"
	}
	return "incremental"
}
