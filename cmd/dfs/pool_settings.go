package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/internal/base/parse"
	"dfs/pool"
	"dfs/pool/slot"
)

// poolFlags are the flags of dfs pool enable and dfs pool set.
type poolFlags struct {
	admin.PoolLayout
	pool.Spread
}

// setsLayout reports whether the flags ask for more than the settings of the standby.
func (f poolFlags) setsLayout() bool {
	return f.PoolLayout != admin.PoolLayout{DryRun: f.DryRun} || f.Spread != f.OfStandby()
}

// addPoolSettings defines the poolFlags.
func addPoolSettings(c *cobra.Command) *poolFlags {
	s := new(poolFlags)
	c.Flags().Uint32Var(&s.Copies, "copies", 0, "the number `N` of boxes or disks that store each piece (pool enable defaults to 3)")
	c.Flags().Uint32Var(&s.Parity, "parity", 0,
		"instead of copies: survive the loss of `M` boxes or disks, 1 or 2, on less space")
	durationVar(c.Flags(), &s.HealAfter, "heal-after", 0,
		"how long a node may be silent before its data is copied again (at first 10m)")
	c.Flags().BoolVar(&s.DryRun, "dry-run", false, "change nothing; show the space afterwards, and how much data would move")
	c.Flags().StringVar((*string)(&s.Across), "across", "",
		"`WHAT` may fail: boxes, or the disks of one box (pool enable defaults to boxes)")
	c.Flags().StringVar(&s.On, "on", "", "with --across disks: the `NODE` that keeps the data, if several have disks")
	c.Flags().StringVar(&s.Standby, "standby", "",
		"on one box: the pool disk `DIR` that keeps a standby of the store, or auto, or off (at first auto)")
	areCommitsFast := c.Flags().Bool("fast-commits", false,
		"on one box: fsync does not wait for the standby, so a dead store disk loses the last changes")
	isMirrored := c.Flags().Bool("store-is-mirrored", false,
		"with --across disks: the store, the node's --data, lies on a mirror, so fsync need not wait for the standby")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if c.Flags().Changed("store-is-mirrored") {
			s.StoreIsMirrored = isMirrored
		}
		if c.Flags().Changed("fast-commits") {
			s.FastCommits = areCommitsFast
		}
		switch {
		case c.Flags().Changed("across") && s.Across != pool.AcrossBoxes && s.Across != pool.AcrossDisks:
			return usage(c, fmt.Errorf("--across %q: give disks or boxes", s.Across))
		case c.Flags().Changed("on") && (s.On == "" || s.Across != pool.AcrossDisks):
			return usage(c, errors.New("--on names the box of a pool across disks: give --across disks --on NODE"))
		case c.Flags().Changed("standby") && s.Standby == "":
			return usage(c, errors.New("--standby is empty: give auto, off, or a path or an id from dfs disk ls"))
		case c.Flags().Changed("copies") && s.Copies < 2:
			return usage(c, fmt.Errorf("--copies %d would lose data with the first disk: give 2 or more", s.Copies))
		case c.Flags().Changed("parity") && (s.Parity < 1 || s.Parity > slot.ParityMax):
			return usage(c, fmt.Errorf("--parity %d: give 1 or 2, or use --copies for whole copies", s.Parity))
		case c.Flags().Changed("heal-after") && (s.HealAfter <= 0 || s.HealAfter%time.Second != 0):
			return usage(c, fmt.Errorf("--heal-after %v: give one or more whole seconds, such as 10m", s.HealAfter))
		}
		return exclusiveFlags(c, "copies", "parity")
	}
	return s
}

func newPoolEnableCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "enable [CLUSTER]", Short: "start keeping large files on the pool's disks",
		Long: `Keep the contents of large files on the disks from dfs disk add. Existing files move in the background.
Enabling cannot be undone. For three boxes, give --parity 1.

On one box, add --across disks. The store has the names of all files, so dfs keeps a standby of it on a pool disk with
enough room. If the store's disk dies, dfs node adopt recovers all synced changes.
--dry-run also says whether the other files on the disks would fit.`,
		Example: "  dfs pool enable --parity 1    # three boxes: any one may fail\n" +
			"  dfs pool enable --parity 2    # six boxes: any two may fail\n" +
			"  dfs pool enable --parity 1 --across disks    # one box: any one disk may fail"}
	s := addPoolSettings(c)
	return operate(c, 0, wait, func(ctx context.Context, o *operator) error {
		s.Enable = true
		err := o.setPool(ctx, *s, "the pool is enabled; large files move to it in the background (see: dfs pool status)")
		return o.explainTooFewDisks(ctx, c, err)
	})
}

func newPoolSetCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "set [CLUSTER]", Short: "change the redundancy, the standby, or the wait before healing",
		Long: `Existing data is converted in the background, while it is in use.
A change of --across is refused unless all data fits afterwards.

A single box keeps a standby of its store on a pool disk. --standby chooses that disk, by its path or its id in
dfs disk ls. The old standby stays until the new one is whole. Each fsync waits for the standby's disk.
--fast-commits trades that safety for speed, and --fast-commits=false brings it back.`,
		Example: "  dfs pool set --parity 1 --dry-run\n  dfs pool set --parity 1\n" +
			"  dfs pool set --across boxes    # once a second box has disks\n" +
			"  dfs pool set --across disks --on box1    # back to one box\n" +
			"  dfs pool set --standby /srv/ssd2    # an SSD: fast and safe, and the hard disks can sleep\n" +
			"  dfs pool set --heal-after 1d    # before a box goes away for repair"}
	s := addPoolSettings(c)
	return operate(c, 0, wait, func(ctx context.Context, o *operator) error {
		if !s.setsLayout() && s.Spread == (pool.Spread{}) {
			return usage(c, errors.New("nothing to set: give --copies, --parity, --across, --standby, --fast-commits or --heal-after"))
		}
		return o.setPool(ctx, *s, "the settings are in effect (see: dfs pool status)")
	})
}

func (o *operator) setPool(ctx context.Context, l poolFlags, result string) error {
	f, err := o.client.SetPoolLayoutAcross(ctx, l.PoolLayout, l.Spread)
	switch {
	case l.DryRun && !l.setsLayout():
		result = "nothing was changed"
	case l.DryRun:
		result = fmt.Sprintf("nothing was changed; the pool's size would be %s, with %s used; up to %s would be converted",
			parse.SizeText(f.SizeBytes), parse.SizeText(f.UsedBytes), parse.SizeText(f.ConvertBytes))
	case f.ConvertBytes > 0:
		result = fmt.Sprintf("converting up to %s in the background; the pool's size will be %s (see: dfs pool status)",
			parse.SizeText(f.ConvertBytes), parse.SizeText(f.SizeBytes))
	}
	return o.changed(result)(f.Notes, err)
}
