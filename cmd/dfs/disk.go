package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/host/setup"
	"dfs/internal/auth/vault"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/pool/report"
)

const diskOperand = "DISK is an id from dfs disk ls, its first four or more digits, or NODE:PATH."

func newDiskCommand() *cobra.Command {
	c := &cobra.Command{Use: "disk", Short: "add, list, drain and forget the disks of the pool",
		Example: "  dfs disk add /srv/disk1\n  dfs disk ls"}
	wait := leaderGroup(c)
	c.AddCommand(newDiskAddCommand(wait), newDiskListCommand(wait), newDiskDrainCommand(wait), newDiskForgetCommand(wait))
	return c
}

func newDiskAddCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "add [CLUSTER] DIR", Short: "give a directory of this machine to the pool",
		Long: `Give an empty directory to the pool, usually the mount point of a disk. Run this on the disk's machine, while
its node runs. The node remembers the disk. A missing directory is made if its file system is empty.

A disk of this cluster that has moved to another path or machine is added in the same way, and keeps its data.

An encrypted cluster encrypts each new disk. That needs ext4 with the feature encrypt.`,
		Example: "  dfs disk add /srv/disk1\n  dfs disk add --node b 127.0.0.1:7470 /srv/disk1"}
	node := c.Flags().String("node", "", "the node that gets the disk (default: the one on this machine)")
	mayAdmit := c.Flags().Bool(strings.TrimPrefix(vault.AdmitFlag, "--"), false,
		"in an encrypted cluster, accept the disk even if dfs cannot encrypt it")
	allowTmpfs := c.Flags().Bool("allow-tmpfs", false, "accept a directory in memory, which a reboot erases")
	return operate(c, 1, wait, func(ctx context.Context, o *operator) error {
		d, err := setup.AddPoolDisk(ctx, o.client, o.target,
			setup.NewDisk{Node: *node, Dir: o.operands[0], MayAdmit: *mayAdmit, AllowTmpfs: *allowTmpfs})
		if err != nil {
			return err
		}
		o.printf("node %s has the disk %s at %s, with %s free\n", d.Node, d.ID, d.Path, parse.SizeText(d.FreeBytes))
		if d.Known {
			o.printf("the disk belonged to this cluster already, and keeps its data\n")
		}
		o.printLines(o.plain.Complete(encryptionNote(d.Encryption)))
		if d.SharesStore {
			o.printf("it shares a file system with the node's data directory; if you meant another disk, that disk is "+
				"not mounted: run dfs disk forget %s\n", d.ID+configArgument(c))
		} else if d.OnSystemDisk {
			o.printLines(o.plain.Complete(systemDiskWarning(d.Path, d.ID+configArgument(c))))
		}
		o.adviseOnPool(ctx, c, d.ID)
		return nil
	})
}

// diskRow is a disk as dfs disk ls prints it.
type diskRow struct {
	Node string `json:"node"`
	admin.PoolDisk
}

func diskRows(pool *admin.Pool) []diskRow {
	rows := []diskRow{}
	for _, n := range pool.Nodes {
		for _, d := range n.Disks {
			rows = append(rows, diskRow{n.ID, d})
		}
	}
	return rows
}

func newDiskListCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "ls [CLUSTER]", Short: "list the disks of all nodes", Example: "  dfs disk ls"}
	list := func(client *admin.Client, ctx context.Context) ([]diskRow, error) {
		pool, err := client.PoolStatus(ctx)
		if err != nil {
			return nil, err
		}
		return diskRows(pool), nil
	}
	return operate(c, 0, wait, query(c.Flags().Bool("json", false, "print JSON"), list, showDisks))
}

func showDisks(o *operator, disks []diskRow) {
	table("DISK\tNODE\tSTATE\tUSED\tSIZE\tPATH", func(d diskRow) string {
		if strings.ContainsAny(d.Path, "\t\n") {
			d.Path = strconv.Quote(d.Path)
		}
		return fmt.Sprintf("%s\t%s\t%s\t%s\t%s\t%s",
			d.ID, d.Node, d.StateText(), parse.SizeText(d.UsedBytes), parse.SizeText(d.SizeBytes), d.Path)
	})(o, disks)
	for _, d := range disks {
		if hardware := d.Hardware(); hardware != "" && (d.State != report.OK || d.Slow) {
			o.printf("disk %s: %s\n", d.ID, hardware)
		}
		if d.Problem != "" {
			o.printf("node %s: %s\n", d.Node, o.plain.Complete(d.Problem))
		}
	}
}

func newDiskDrainCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "drain [CLUSTER] DISK", Short: "move all data off a disk",
		Long: "Move the disk's data to the other disks, in the background. The data keeps all its copies meanwhile.\n" +
			"The command is refused if the other disks have no room.\n\n" + diskOperand,
		Example: "  dfs disk drain box2:/srv/disk1\n  dfs pool status --wait-idle\n  dfs disk forget box2:/srv/disk1"}
	undo := c.Flags().Bool("undo", false, "stop draining, and use the disk again")
	return operate(c, 1, wait, func(ctx context.Context, o *operator) error {
		disk := escape.ShellWord(o.operands[0])
		result := "disk " + disk + " is draining; when dfs disk ls shows it as drained, run: dfs disk forget " + disk + configArgument(c)
		if *undo {
			result = "disk " + disk + " takes data again"
		}
		return o.changed(result)(o.client.DrainDisk(ctx, o.operands[0], *undo))
	})
}

func newDiskForgetCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "forget [CLUSTER] DISK", Short: "take a disk out of the pool",
		Long: "Take a disk out of the pool for good. A disk that works is drained first, and the command waits for that.\n" +
			"The data of a dead disk is copied again from the others. If the disk is silent but has not failed,\n" +
			"and the pool has no spare copy, the others are scrubbed first.\n" +
			"The command is refused if the disk may hold the last copy of something.\n\n" + diskOperand,
		Example: "  dfs disk forget 3f9a1c07\n  dfs disk forget box2:/srv/disk1"}
	accept := c.Flags().Bool("accept-loss", false, "forget the disk without draining it, even if data is lost with it")
	noScrub := c.Flags().Bool("no-scrub", false, "do not check the copies that remain, although the disk may have the last good one")
	return operate(c, 1, wait, func(ctx context.Context, o *operator) error {
		forget := o.client.ForgetDiskWithProgress
		if *noScrub {
			forget = o.client.ForgetDiskWithoutScrub
		}
		notes, err := forget(ctx, o.operands[0], *accept, o.showEvent)
		o.progress.end()
		return o.changed("disk "+o.operands[0]+" is forgotten")(notes, err)
	})
}

// changed returns a function that takes the outcome of a change of the pool, and prints result after a success.
func (o *operator) changed(result string) func(notes []string, err error) error {
	return func(notes []string, err error) error {
		if err == nil {
			for _, line := range append([]string{result}, notes...) {
				o.printf("%s\n", o.plain.Complete(line))
			}
		}
		return err
	}
}
