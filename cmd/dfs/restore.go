package main

import (
	"context"
	stderrors "errors"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/backup/backupset"
	"dfs/cmd/dfs/cli/doctor"
	"dfs/cmd/dfs/cli/gcpace"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/vocab/leaveout"
)

// restoreReport is the output of dfs restore --json.
type restoreReport struct {
	Snapshot     string    `json:"snapshot"`
	Time         time.Time `json:"time"`
	Backups      int       `json:"backups"`
	BytesWritten uint64    `json:"bytes_written"`
	Seconds      float64   `json:"seconds"`

	LeftOut leaveout.Totals `json:"left_out,omitzero"`
}

func newRestoreCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "restore [CLUSTER] TARGET", Short: "restore a backup into an empty cluster, or only the files with lost data",
		Long: `Restore the whole file system from the backups in TARGET into a cluster that has no files and no
snapshots. TARGET may also be a file, or - for standard input, that holds a full backup followed by
any incremental ones.

The cluster cannot be mounted until the restore is complete. After an interruption, run the command
again. To get single files back, use dfs backup extract.

With --lost, restore only the files that dfs pool status --lost names, while the cluster is in use.
Each gets its data from the newest backup that has it whole, also after a rename or dfs fsck --repair.
A file that has changed since stays as it is, and gets the old version beside it. The exit code is 1
unless all files are whole.`,
		Example: "  dfs restore /backup/dfs\n  dfs restore --at 3 /backup/dfs\n  ssh vault cat dfs.dfsb | dfs restore -\n" +
			"  dfs restore --lost --dry-run /backup/dfs",
	}
	newDecoder, at := addIdentityFlag(c), addAtFlag(c)
	asJSON := c.Flags().Bool("json", false, "print the result as JSON")
	onlyLost := addLostFlags(c)
	run := func(ctx context.Context, o *operator, from backups) error {
		decoder, err := newDecoder()
		if err != nil {
			return err
		}
		if onlyLost.isSet {
			return o.restoreLost(ctx, from, decoder, onlyLost.dryRun, *asJSON)
		}
		isStream := !from.inRepository && !backupset.IsDirectory(o.operands[0])
		if isStream && *at != "" {
			return usage(c, stderrors.New("--at needs a directory; a file or pipe is restored to its end"))
		}
		gcpace.ForBuffers()
		restored, err := from.Restore(ctx, backupset.Choice{At: *at, Decoder: decoder}, o.cluster())
		if err != nil {
			return err
		}
		printErr := o.printRestored(restored, *asJSON)
		o.listRoutines(ctx, c)
		if !*asJSON {
			o.printLeftOut("restored", restored.LeftOut)
		}
		if printErr != nil {
			return printErr
		}
		return restored.ReportLosses(ctx)
	}
	return explainRestore(refuseNonPaths(operate(c, 1, nil, addTargetFlags(c).withChainFlag().open(run))))
}

func (o *operator) printRestored(r backupset.Restored, asJSON bool) error {
	h := r.Header
	if asJSON {
		return o.printJSON(restoreReport{h.Name, h.Snapshot.Time(), r.Backups, r.Written, r.Took.Seconds(), r.LeftOut})
	}
	o.printf("restored snapshot %s of %s; %s written in %v\n", escape.Name(h.Name),
		h.Snapshot.Time().Local().Format(timeLayout), parse.SizeText(r.Written), r.Took.Round(100*time.Millisecond))
	return nil
}

// listRoutines says what a restore does not bring back.
func (o *operator) listRoutines(ctx context.Context, c *cobra.Command) {
	o.notice("a backup holds only the file system. Check it with dfs fsck" + configArgument(c) +
		". Then run dfs setup, or set up again by hand:")
	status, err := o.client.Status(ctx)
	if err != nil {
		status = &admin.Status{} // in doubt, the list is longer
	}
	for _, r := range doctor.MissingRoutines(status) {
		o.notice("  " + r.Name + ": " + r.Command + configArgument(c))
	}
	o.notice("setup does not bring back:")
	o.notice("  the accounts of the homes in /home, if any: dfs user add NAME --adopt" + configArgument(c))
	o.notice("  the logins of other machines, and shares: dfs token create --help; dfs share enable")
}
