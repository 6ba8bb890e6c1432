package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"dfs/host/setup"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/pool/report"
)

// adviceWait bounds the calls that only choose a hint.
const adviceWait = 5 * time.Second

// systemDiskWarning describes a pool disk for which setup.OnSystemDisk holds. forget names it to dfs disk forget.
func systemDiskWarning(dir, forget string) string {
	return "warning: " + escape.ShellWord(dir) + " is on the system disk, which pool data can fill; " +
		"if you meant another disk, that disk is not mounted: run dfs disk forget " + forget + "\n"
}

// encryptionNote is the line of dfs disk add about the disk's protection. A cluster without encryption has none.
func encryptionNote(e report.Encryption) string {
	switch e {
	case report.Encrypted:
		return "the disk is encrypted\n"
	case report.Admitted:
		return "the disk is not encrypted by dfs\n"
	case report.Plain:
		return "the disk is not encrypted yet; see: dfs encryption status\n"
	}
	return ""
}

// adviseOnPool prints the step that follows dfs disk add, if the pool does not use the disk yet.
func (o *operator) adviseOnPool(ctx context.Context, c *cobra.Command, diskID string) {
	ctx, cancel := context.WithTimeout(ctx, adviceWait)
	defer cancel()
	pool, err := o.client.PoolStatus(ctx)
	if err != nil {
		return
	}
	if pool.Enabled {
		if slices.ContainsFunc(diskRows(pool), func(d diskRow) bool { return d.ID == diskID && d.DriveUnknown }) {
			o.printf("dfs cannot tell which drive holds this disk: make sure that no other pool disk shares that drive\n")
		}
		o.adviseOnWaitingDisks(pool)
		return
	}
	switch {
	case !o.isLoneBox(ctx):
		o.printf("when each box has its disks, run: dfs pool enable --parity 1%s\n", configArgument(c))
	case len(diskRows(pool)) < loneBoxDisksMin:
		o.printLines(o.plain.Complete("a pool on one box needs a second disk: "+tooFewDisksAdvice(c)) + "\n")
	default:
		o.printf("if this box stays alone for now, add any other disks, and then run: "+
			"dfs pool enable --parity 1 --across disks%s\n", configArgument(c))
	}
}

// loneBoxDisksMin is the least number of disks for a pool on one box.
const loneBoxDisksMin = 2

func (o *operator) isLoneBox(ctx context.Context) bool {
	status, err := o.client.Status(ctx)
	return err == nil && len(status.Nodes) == 1
}

func tooFewDisksAdvice(c *cobra.Command) string {
	return "run dfs disk add DIR" + configArgument(c) + "\n" +
		"dfs also works without a pool, and then keeps all files in the node's data directory"
}

// explainTooFewDisks replaces a refusal of dfs pool enable, if no flags would give this box a pool.
func (o *operator) explainTooFewDisks(ctx context.Context, c *cobra.Command, refusal error) error {
	if !errors.Is(refusal, errors.KindInvalid) {
		return refusal
	}
	ctx, cancel := context.WithTimeout(ctx, adviceWait)
	defer cancel()
	pool, err := o.client.PoolStatus(ctx)
	if err != nil || pool.Enabled || len(diskRows(pool)) >= loneBoxDisksMin || !o.isLoneBox(ctx) {
		return refusal
	}
	return errors.New(errors.KindInvalid, "a cluster of one node needs %d working disks for a pool, and has %d: %s",
		loneBoxDisksMin, len(diskRows(pool)), tooFewDisksAdvice(c))
}

// returnDisks ends dfs join --replace. A disk that stays away is no failure of the join.
func returnDisks(c *cobra.Command, node *setup.Node) error {
	o := newOperator(c)
	err := node.ReturnDisks(c.Context(), func(path string, err error) {
		path = escape.ShellWord(path)
		if err != nil {
			o.printf("the pool disk at %s is not back: %v\nmount it, and run: dfs disk add %[1]s%[3]s\n"+
				"if it is gone for good, find it in dfs disk ls, and run dfs disk forget\n", path, err, configArgument(c))
			return
		}
		o.printf("the pool disk at %s is back, with its data\n", path)
	})
	return cmp.Or(err, o.printErr)
}
