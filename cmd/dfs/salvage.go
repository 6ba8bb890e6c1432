package main

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"path"
	"sync"

	"github.com/spf13/cobra"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/recovery/salvage"
	"dfs/recovery/salvage/source"
)

func newSalvageCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "salvage [--store DIR] [--disk DIR]... DEST", Short: "copy files out of the disks of a dead cluster",
		Long: `Copy files out of one member's store and the pool disks, into the new directory DEST. This needs no cluster,
configuration or network, and never writes to those disks. If they are encrypted, the command asks for the
recovery key. Without a terminal, it reads that from standard input.

The tree goes to DEST/files. A file that lacks data gets the suffix .dfs-partial. If a standby on the pool disks
is newer than the store, or no store opens, the command takes it. Pool data that no standby names goes to DEST/by-inode;
those files lack their exact size, and may mix versions. To bring a box back from its standby, see dfs node adopt.
A name that DEST does not take, such as why?.txt on exFAT, is changed and listed.

Run the command again to continue it. The exit code is 1 if anything is not whole.`,
		Example: "  dfs salvage --store /mnt/ssd1/dfs --disk /mnt/disk1 --disk /mnt/disk2 /mnt/usb/rescued\n" +
			"  dfs salvage --store /mnt/ssd1/dfs --disk /mnt/disk1 --snapshot monday --path /photos rescued < key.txt\n" +
			"  dfs salvage --disk /mnt/disk1 --disk /mnt/disk2 /mnt/usb/rescued",
	}
	var opt salvage.Options
	var stores []string
	flags := c.Flags()
	flags.StringArrayVar(&stores, "store", nil, "the data directory `DIR` of one member")
	flags.StringArrayVar(&opt.Disks, "disk", nil, "a pool disk's directory `DIR`; may be repeated")
	flags.StringVar(&opt.Path, "path", "/", "copy only this file or tree")
	flags.StringVar(&opt.Snapshot, "snapshot", "", "copy the snapshot with this `NAME`, and not the live files")
	flags.BoolVarP(&opt.DryRun, "dry-run", "n", false, "write nothing, and list what the store and the disks lack")
	flags.BoolVar(&opt.AcceptOldStore, "accept-old-store", false, "read the store although a standby is newer")
	asJSON := flags.Bool("json", false, "print the result as JSON")
	return offline(c, 1, func(ctx context.Context, o *operator) error {
		if len(stores) > 1 {
			return usage(c, errors.New(errors.KindInvalid, "give one --store; if files are not whole, repeat the command "+
				"with the next store and the same DEST"))
		}
		opt.Store, opt.Dest, opt.Reporter = cmp.Or(stores...), o.operands[0], o.reporter("salvaging")
		opt.Path = pathWithoutCluster(opt.Path)
		opt.Key = sync.OnceValues(func() (string, error) {
			o.progress.end()
			return readTyped(c, "Recovery key: ")
		})
		if err := opt.Validate(); err != nil {
			return usage(c, err)
		}
		o.progress.show("opening the disks")
		report, err := salvage.Run(ctx, opt)
		if stderrors.Is(err, salvage.ErrNoNames) {
			return usage(c, err)
		} else if report == nil {
			return err
		}
		if *asJSON {
			err = cmp.Or(err, o.printJSON(report))
		} else {
			o.printSalvaged(report)
		}
		if err == nil && len(report.NotWhole) > 0 {
			err = errors.New(errors.KindCorrupt, "not everything is whole; keep the disks, and see %s", source.Guide)
		}
		return err
	})
}

func (o *operator) printSalvaged(r *salvage.Report) {
	for _, change := range r.Renamed {
		o.printf("%-9s %s: it is saved as %s\n", "renamed", escape.Name(change.Path), escape.Name(change.SavedAs))
	}
	for _, l := range r.NotWhole {
		details := ""
		if l.LostBytes > 0 {
			details = fmt.Sprintf("lacks %s: ", parse.SizeText(l.LostBytes))
		}
		details += l.Reason
		if l.SavedAs != "" && l.SavedAs != path.Base(l.Path)+salvage.PartialSuffix {
			details += "; it is saved as " + escape.Name(l.SavedAs)
		}
		o.printf("%-9s %s: %s\n", l.State, escape.Name(l.Path), details)
	}
	if r.Standby != "" {
		o.printf("the names are from the standby %s\n", escape.Name(r.Standby))
	}
	if !r.AsOf.IsZero() {
		o.printf("the files are as of %s\n", r.AsOf.Local().Format(timeLayout))
	}
	whole := "whole"
	if r.ByInode {
		whole = "without a gap"
	}
	o.printf("%s: %d files (%s) and %d directories", whole, r.Whole, parse.SizeText(r.WholeBytes), r.Directories)
	if r.Earlier > 0 {
		o.printf(", of which %d files are from an earlier run", r.Earlier)
	}
	o.printf("; not whole: %d\n", len(r.NotWhole))
	if len(r.Renamed) > 0 {
		o.printf("renamed, because DEST does not take their names: %d\n", len(r.Renamed))
	}
	if !r.Finished {
		o.printf("the run has stopped early, so the other files are not counted\n")
	}
	if r.DryRun {
		o.printf("nothing was written; damage inside the pool's data shows only in the real run\n")
	}
}
