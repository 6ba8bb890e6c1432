package main

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/parse"
	"dfs/internal/ops/backup"
	"dfs/internal/ops/backup/archive"
	"dfs/internal/ops/backup/extract"
	"dfs/internal/ops/backup/repo"
	"dfs/internal/ops/backup/repo/prune"
	"dfs/wal"
)

// The subcommands of dfs backup. None needs a cluster.

// backupRow is one backup in the output of dfs backup ls --json.
type backupRow struct {
	incomplete bool

	Number    int       `json:"number"`
	File      string    `json:"file"`
	Bytes     int64     `json:"bytes"`
	Cluster   string    `json:"cluster"`
	Volume    uint64    `json:"volume"`
	Snapshot  string    `json:"snapshot"`
	Time      time.Time `json:"time,omitzero"`
	Full      bool      `json:"full"`
	Base      int       `json:"base,omitempty"`
	UsedBytes uint64    `json:"used_bytes"`
	Encrypted bool      `json:"encrypted"`
	Error     string    `json:"error,omitempty"`
}

func rowOf(e *backup.Entry) backupRow {
	row := backupRow{Number: e.Number, File: e.Path, Bytes: e.Size}
	if h := e.Header; h != (archive.Header{}) {
		row.Cluster, row.Volume, row.Snapshot, row.Time = h.Cluster, h.Volume, h.Name, h.Snapshot.Time()
		row.Full, row.UsedBytes, row.Encrypted = h.Full(), h.UsedBlocks*wal.BlockSize, h.Encrypted()
	}
	if e.Base != nil {
		row.Base = e.Base.Number
	}
	if e.Err != nil {
		row.Error = e.Err.Error()
	} else if e.Incomplete {
		row.Error = backup.ErrIncomplete(e.Number).Error()
		row.incomplete = true
	}
	return row
}

func (r backupRow) line() string {
	kind := "full"
	switch {
	case r.incomplete:
		kind = "incomplete"
	case r.Error != "":
		kind = "unusable"
	case !r.Full:
		kind = fmt.Sprintf("since %d", r.Base)
	}
	if r.Encrypted {
		kind += ", encrypted"
	}
	taken := "-"
	if !r.Time.IsZero() {
		taken = r.Time.Local().Format(timeLayout)
	}
	return fmt.Sprintf("%d\t%s\t%s\t%s\t%s\t%s",
		r.Number, taken, kind, parse.SizeText(uint64(r.Bytes)), parse.SizeText(r.UsedBytes),
		escape.Name(r.Snapshot))
}

func newBackupListCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "ls TARGET", Aliases: []string{"list"}, Short: "list the backups in a target",
		Long: `List the backups in TARGET, oldest first. ADDED, or SIZE in a chain, is what the run wrote. RESTORES
is the space that a restore needs. No data is read; dfs backup verify reads everything.`,
		Example: "  dfs backup ls /backup/dfs",
	}
	asJSON := c.Flags().Bool("json", false, "print the list as JSON")
	onRepository := func(ctx context.Context, o *operator, r *repo.Repository) error {
		return o.listRepository(ctx, r, *asJSON)
	}
	return offline(c, 1, (&targetFlags{command: c}).either(onRepository, func(_ context.Context, o *operator) error {
		listing, err := backup.List(o.operands[0])
		if err != nil {
			return err
		}
		rows, lines := []backupRow{}, []string{"NUMBER\tTAKEN\tKIND\tSIZE\tRESTORES\tSNAPSHOT"}
		for _, e := range listing.Entries {
			rows = append(rows, rowOf(e))
			lines = append(lines, rowOf(e).line())
		}
		if *asJSON {
			return o.printJSON(rows)
		}
		o.printTable(lines)
		for _, e := range listing.Entries {
			if e.Err != nil {
				o.notice(e.Err.Error())
			}
		}
		for _, e := range listing.Partial {
			o.notice(fmt.Sprintf("backup %d is unfinished, with %s so far", e.Number, parse.SizeText(uint64(e.Size))))
		}
		return nil
	}))
}

func newBackupVerifyCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "verify TARGET", Short: "check every byte of the backups",
		Long: `Check the backups in TARGET, which may also be a file or - for standard input. The exit code is 1 if
anything is damaged. A repository records the damage, and the next backup repairs it. No key is
needed; with --identity, the command also checks that the key opens the backups.`,
		Example: "  dfs backup verify /backup/dfs\n  dfs backup verify --identity backup.key /backup/encrypted",
	}
	newDecoder := addIdentityFlag(c)
	percent := c.Flags().Uint("percent", 100, "read new objects, and only `N` percent of the others, in turn")
	onRepository := func(ctx context.Context, o *operator, r *repo.Repository) error {
		if *percent > 100 {
			return usage(c, stderrors.New("--percent must be from 0 to 100"))
		}
		decoder, err := newDecoder()
		if err != nil {
			return err
		}
		return o.verifyRepository(ctx, r, decoder, float64(*percent)/100)
	}
	return offline(c, 1, addTargetFlags(c).either(onRepository, func(ctx context.Context, o *operator) error {
		decoder, err := newDecoder()
		if err != nil {
			return err
		}
		path := o.operands[0]
		if isDirectory(path) {
			return o.verifyDirectory(ctx, path, decoder)
		}
		source, done, err := openStream(ctx, c, path)
		if err != nil {
			return err
		}
		defer done()
		return o.verify(ctx, path, source, decoder)
	}))
}

func (o *operator) verify(ctx context.Context, name string, source backup.Source, d *archive.Decoder) error {
	good, err := backup.Verify(ctx, source, d, o.reporter("verifying"))
	state := "intact"
	if name != standardStream && backup.IsMarked(name) {
		state = "undamaged, but incomplete"
	}
	for _, v := range good {
		note := ""
		if !v.Decoded {
			note = " (not decrypted: no --identity)"
		}
		o.printf("%s: the %s backup of snapshot %s is %s%s\n",
			name, backupKind(v.Header), escape.Name(v.Header.Name), state, note)
	}
	return err
}

func (o *operator) verifyDirectory(ctx context.Context, dir string, d *archive.Decoder) error {
	listing, err := backup.List(dir)
	if err == nil {
		_, err = listing.Find("")
	}
	if err != nil {
		return err
	}
	bad := map[*backup.Entry]bool{}
	for _, e := range listing.Entries {
		err := e.Err
		if err == nil && bad[e.Base] {
			err = fmt.Errorf("%s needs %s, which cannot be restored", e.Path, e.Base.Path)
		} else if err == nil {
			err = o.verify(ctx, e.Path, backup.FromDisk(e), d)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			bad[e] = true
			o.printf("%v\n", err)
		}
	}
	if len(bad) > 0 {
		return errors.New(errors.KindCorrupt, "%d of %d backups cannot be restored; dfs backup --full starts a new chain",
			len(bad), len(listing.Entries))
	}
	if newest := listing.Entries[len(listing.Entries)-1]; newest.Incomplete {
		return backup.ErrIncomplete(newest.Number)
	}
	return nil
}

func newBackupPruneCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "prune --keep N TARGET", Short: "remove old backups",
		Long: `Remove the backups that no --keep flag selects. Only days, weeks, months and years that have a backup
count. Nothing is removed from a repository unless its newest backup is whole. No key is needed.
If a repository holds several file systems, the flags apply to each alone.

A chain takes only --keep, and its old backups can go only after dfs backup --full. The backups to
keep are read first. A damaged one does not count, so an older one stays, and the exit code is 1.`,
		Example: "  dfs backup prune --keep-daily 7 --keep-weekly 4 --keep-monthly 12 /backup/dfs",
	}
	keep := addRetentionFlags(c)
	dryRun := c.Flags().BoolP("dry-run", "n", false, "only print what would be removed")
	newDecoder := addIdentityFlag(c)
	var options prune.Options
	c.Flags().UintSliceVar(&options.Forget, "forget", nil, "remove the backups with these `NUMBERS`, such as 3,4")
	c.Flags().BoolVar(&options.Leftovers, "leftovers", false, "confirm that every backup is listed; remove what none needs")
	c.Flags().BoolVar(&options.NoReadBack, "no-read-back", false, "check only the sizes of the newest backup's packs")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		options.Keep, options.DryRun = *keep, *dryRun
		return usage(c, options.Validate())
	}
	onRepository := func(ctx context.Context, o *operator, r *repo.Repository) error {
		if c.Flags().Changed("identity") {
			if _, _, err := openBackup(ctx, r, "", newDecoder); err != nil {
				return err
			}
		}
		return o.pruneRepository(ctx, r, options)
	}
	return offline(c, 1, addTargetFlags(c).either(onRepository, func(ctx context.Context, o *operator) error {
		decoder, err := newDecoder()
		if err != nil {
			return err
		}
		if len(options.Forget) > 0 || options.Leftovers || options.NoReadBack {
			return usage(c, stderrors.New("--forget, --leftovers and --no-read-back need a repository"))
		}
		removed, err := backup.Prune(ctx, o.operands[0],
			backup.PruneOptions{Keep: keep.Last, DryRun: *dryRun, Decoder: decoder, Reporter: o.reporter("verifying")})
		verb := "removed"
		if *dryRun {
			verb = "would remove"
		}
		for _, e := range slices.Backward(removed) {
			o.printf("%s %s (%s)\n", verb, e.Path, parse.SizeText(uint64(e.Size)))
		}
		if len(removed) == 0 && err == nil {
			o.printf("nothing to remove: every backup is among the newest %d, or in the chain of one\n", keep.Last)
		}
		return err
	}))
}

func newBackupExtractCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "extract TARGET PATH DEST", Short: "copy a file or tree out of a backup, without a cluster",
		Long: `Copy PATH, which starts at the root of the file system, from a backup to the local path DEST, or
into DEST if that is a directory. Modes, times, links, holes and extended attributes are kept, and
owners if root runs the command. Nothing is overwritten. TARGET may be the file of a full backup.`,
		Example: "  dfs backup extract /backup/dfs /papers/thesis.tex .\n" +
			"  dfs backup extract --at 3 /backup/dfs /photos /tmp/photos",
	}
	newDecoder, at := addIdentityFlag(c), addAtFlag(c)
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if args[0] == standardStream || args[2] == standardStream || slices.Contains(args, "") {
			return usage(c, stderrors.New("TARGET, PATH and DEST must be paths; extract reads no pipe and writes none"))
		}
		return nil
	}
	onRepository := func(ctx context.Context, o *operator, r *repo.Repository) error {
		reader, root, err := openBackup(ctx, r, *at, newDecoder)
		if err != nil {
			return err
		}
		return o.printExtracted(extract.Run(ctx, reader.Image(root), o.operands[1], o.operands[2], o.reporter("extracting")))
	}
	return offline(c, 3, addTargetFlags(c).either(onRepository, func(ctx context.Context, o *operator) error {
		decoder, err := newDecoder()
		if err != nil {
			return err
		}
		chain, err := o.findChain(o.operands[0], *at)
		if err != nil {
			return err
		}
		return o.printExtracted(backup.Extract(ctx, chain, decoder, o.operands[1], o.operands[2], o.reporter("extracting")))
	}))
}

func (o *operator) printExtracted(result extract.Result, err error) error {
	if err == nil {
		o.printf("%s: %d files, %s\n", result.Path, result.Files, parse.SizeText(result.Bytes))
	}
	return err
}

func newBackupKeygenCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "keygen FILE", Short: "make a key for encrypted backups",
		Long: `Write a new age private key to FILE, and print its public key, which --recipient takes. Keys of
age-keygen work too. Keep FILE away from the cluster: without it, nobody can read the backups.`,
		Example: "  dfs backup keygen backup.key",
	}
	return offline(c, 1, func(_ context.Context, o *operator) error {
		key, recipient, err := archive.GenerateKey()
		if err != nil {
			return err
		}
		path := o.operands[0]
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = f.Write(key)
		if err := cmp.Or(err, f.Sync(), f.Close(), durable.SyncDir(filepath.Dir(path))); err != nil {
			return stderrors.Join(err, os.Remove(path))
		}
		o.printf("%s\n", recipient)
		return nil
	})
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return path != standardStream && err == nil && info.IsDir()
}

func (o *operator) findChain(dir, at string) ([]*backup.Entry, error) {
	listing, err := backup.List(dir)
	if err != nil {
		return nil, err
	}
	entry, err := listing.Find(at)
	if err != nil {
		return nil, err
	}
	if entry.Incomplete && at == "" {
		return nil, errors.New(errors.KindCorrupt, "the newest backup is incomplete: some files have zeros in place of "+
			"data that the cluster had lost. To use it anyway, add --at %d", entry.Number)
	}
	if entry.Incomplete {
		o.notice(fmt.Sprintf("warning: backup %d is incomplete, so some files have zeros in place of data", entry.Number))
	}
	return entry.Chain()
}

// openStream opens a file of concatenated backups, or standard input.
func openStream(ctx context.Context, c *cobra.Command, path string) (_ backup.Source, done func(), _ error) {
	if path == standardStream {
		if f, ok := c.InOrStdin().(*os.File); ok && escape.IsTerminal(f) {
			return nil, nil, usage(c, stderrors.New("standard input is a terminal; redirect it from a file or a pipe"))
		}
		return backup.FromStream(interruptibleInput(ctx, c.InOrStdin()), "standard input"), func() {}, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	if backup.IsMarked(path) {
		_ = f.Close() // only opened
		return nil, nil, errors.New(errors.KindCorrupt, "%s is incomplete: some files have zeros in place of data that "+
			"the cluster had lost. To use it anyway, give its directory", escape.Name(path))
	}
	return backup.FromStream(f, path), func() { _ = f.Close() }, nil
}
