package main

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/fs/fsck"
	"dfs/internal/auth/access"
	"dfs/recovery/repair"
)

const fsckHelp = `Check reachability, link counts, sizes, orphans and the accounting of space, on a temporary
snapshot. If no snapshot can be taken, one follower stops applying changes during the check.
The exit code is 1 if anything is wrong.

--repair corrects damaged fields, rebuilds damaged directories, and rewrites the superblock.
It removes the names of lost inodes, moves files without a name to /lost+found, and corrects
link counts. In the pool, it frees data that no file uses. It takes a snapshot before its first change.
The file system may stay in use.

Lost file data stays unreadable, until dfs restore --lost puts it back. With --accept-loss PATH, a
repair turns it into zeros. dfs pool status --lost lists the files with such zeros, until each is
restored, removed, or given up with --accept-loss alone. That also takes the suffix .dfs-partial off.`

func newFsckCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "fsck [CLUSTER]", Short: "check the file system while it runs",
		Long:    fsckHelp,
		Example: "  dfs fsck 127.0.0.1:7470\n  dfs fsck --node b 127.0.0.1:7470\n  dfs fsck --repair",
	}
	node := c.Flags().String("node", "", "the node to check on (default: a follower)")
	snapshot := c.Flags().String("snapshot", "", "check this snapshot instead of the current state")
	repairing := c.Flags().Bool("repair", false, "repair damage that all nodes share")
	accepted := c.Flags().String("accept-loss", "", "accept zeros in place of lost data, in the files at or below this `PATH`")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		return cmp.Or(exclusiveFlags(c, "snapshot", "repair"), exclusiveFlags(c, "accept-loss", "snapshot"))
	}
	return operate(c, 0, nil, func(ctx context.Context, o *operator) (err error) {
		if o.usesTLS() {
			if err := access.CheckAdmin(o.target.Credentials.Identity(), c.CommandPath()); err != nil {
				return err
			}
		}
		progress := func(p admin.FsckProgress) { o.progress.show("checking %s: %d so far", p.Step, p.Done) }
		options := repair.Options{Node: *node, Progress: progress, Log: func(text string) { o.printf("%s\n", text) }}
		if c.Flags().Changed("accept-loss") {
			if options.Accepted, err = rootedPath(c, pathInCluster(c, o.target, *accepted)); err != nil {
				return err
			}
		}
		var report *admin.FsckReport
		switch {
		case *repairing:
			report, err = o.repair(ctx, options)
		case options.Accepted != "":
			return o.acceptLoss(ctx, options)
		case *snapshot != "":
			report, err = o.client.FsckSnapshot(ctx, *node, *snapshot, progress)
		default:
			report, err = o.client.Fsck(ctx, *node, progress)
		}
		if err != nil {
			return err
		}
		if *snapshot == "" {
			o.client.NoteFsck(ctx, report)
		}
		o.printFsckReport(report)
		o.showLosses(report, *snapshot != "")
		if *snapshot == "" {
			o.adviseRepairs(report.Repairs, *repairing)
		}
		if *snapshot != "" || report.Err() != nil {
			return report.Err()
		}
		return o.resumeCheckedPool(ctx, report)
	})
}

func (o *operator) adviseRepairs(proposed []fsck.Repair, hasRepaired bool) {
	harmless := slices.DeleteFunc(slices.Clone(proposed), fsck.Repair.ZeroesUnreadableData)
	if len(harmless) > 0 && !hasRepaired {
		o.notice("dfs fsck --repair can repair some or all of this")
	}
	if len(harmless) < len(proposed) {
		o.notice("lost data stays unreadable, so that no program takes its file for whole. Restore such files with " +
			"dfs restore --lost TARGET, or remove them. To read the rest of one, with zeros in place of that data, run: " +
			"dfs fsck --repair --accept-loss PATH")
	}
}

func (o *operator) printFsckReport(report *admin.FsckReport) {
	if report.HeldBecause != nil {
		o.notice("the node was held for the check, because no snapshot could be taken: " + report.HeldBecause.Error())
	}
	o.printf("checked %s at index %d\n", report.Address, report.Index)
	o.printLines(o.plain.Complete(report.Text))
}

func (o *operator) resumeCheckedPool(ctx context.Context, report *admin.FsckReport) error {
	resumed, err := o.client.ResumeCheckedPool(ctx, report)
	if resumed {
		o.printf("the recovered pool has passed the check, and frees space again\n")
	} else if err == nil && report.PoolRecovered {
		o.notice("the recovered pool frees no space until a check reaches all its disks, or until: dfs pool resume")
	}
	return err
}

func (o *operator) repair(ctx context.Context, options repair.Options) (*admin.FsckReport, error) {
	cl, err := o.cluster().Dial(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	return repair.Run(ctx, o.client, cl, options)
}
