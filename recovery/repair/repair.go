// Package repair is dfs fsck --repair: it checks a running cluster and applies the repairs that the check proposes.
package repair

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/fsck"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/node/maintenance"
	"dfs/pool"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
)

const (
	cacheBytes = 16 << 20
	// checksMax ends a run whose repairs keep causing others. It is reached otherwise only by some 500,000 problems.
	checksMax = 64
)

// Options of a run. All functions must be set.
type Options struct {
	Node     string // that checks; empty picks a follower
	Progress func(admin.FsckProgress)
	// Accepted is the path at or below which the user accepts zeros in place of lost data. Empty: nowhere.
	Accepted string
	// Log gets one sentence for each step and each change.
	Log func(text string)
}

type run struct {
	Options
	client   *admin.Client
	session  *maintenance.Session
	server   *fs.Server
	attached bool
	zeroed   zeroed.List // as it is stored; nil until it is needed
}

// Run repairs what it can, and returns the report of the last check:
//
//  1. Take the maintenance lock.
//  2. Check a snapshot. Stop if the check proposes no repair that Options.Accepted allows. Otherwise a second member
//     must confirm it.
//  3. Before the first change, take a snapshot that can undo it.
//  4. Apply the repairs as an ordinary file server does its operations, and go to step 2. Before one of them zeroes data,
//     put all files with lost data on the list of package zeroed.
func Run(ctx context.Context, client *admin.Client, cl *cluster.Cluster, o Options) (*admin.FsckReport, error) {
	r, closeRun, err := open(ctx, client, cl, o)
	if err != nil {
		return nil, err
	}
	defer closeRun()
	guard := diskGuard{status: client.PoolStatus, log: o.Log}
	var last *admin.FsckReport
	allowed := func(ctx context.Context) (_ *admin.FsckReport, err error) {
		if last, err = r.check(ctx); err != nil {
			return nil, err
		}
		return r.withoutUnaccepted(*last), nil
	}
	check := func() (*admin.FsckReport, error) { return guard.check(ctx, allowed) }
	_, err = alternate(check, func(report *admin.FsckReport) (bool, error) {
		r.logCauses(report)
		return r.apply(ctx, report)
	})
	return last, err
}

// alternate checks and repairs until a check proposes nothing new. Repairs that change nothing do not end the run,
// because a mount may just have removed their inodes.
func alternate(check func() (*admin.FsckReport, error), apply func(*admin.FsckReport) (bool, error)) (*admin.FsckReport, error) {
	var futile []fsck.Repair
	for checks := 1; ; checks++ {
		report, err := check()
		if err != nil || len(report.Repairs) == 0 || slices.Equal(report.Repairs, futile) || checks == checksMax {
			return report, err
		}
		changed, err := apply(report)
		if err != nil {
			return report, err
		}
		futile = nil
		if !changed {
			futile = report.Repairs
		}
	}
}

// open begins a run, which has the maintenance lock until closeRun.
func open(ctx context.Context, client *admin.Client, cl *cluster.Cluster, o Options) (_ *run, closeRun func(), _ error) {
	disks := poolrpc.Dial(cl, poolrpc.Options{})
	server, err := fs.New(fs.Options{CacheBytes: cacheBytes, OrphanInterval: -1, ForRepair: true,
		Pool:    func(s blockstore.Session) pool.Client { return disks.Writer(uint64(s.Writer), s.Token) },
		RootUID: uint32(os.Geteuid()), RootGID: uint32(os.Getegid())})
	if err != nil {
		disks.Close()
		return nil, nil, err
	}
	session, err := maintenance.Open(ctx, cl, "dfs fsck --repair", server)
	if err != nil {
		disks.Close()
		return nil, nil, err
	}
	closeRun = func() {
		_ = server.Close(ctx) // each round has flushed
		session.Close()
		disks.Close()
	}
	if err := maintenance.Lock(ctx, session.Clerk, func() { o.Log("waiting for another restore or repair to end") }); err != nil {
		closeRun()
		return nil, nil, err
	}
	return &run{Options: o, client: client, session: session, server: server}, closeRun, nil
}

func (r *run) check(ctx context.Context) (*admin.FsckReport, error) {
	if err := r.requireAllNodes(ctx); err != nil {
		return nil, err
	}
	report, err := r.client.ConfirmedFsck(ctx, r.Node, r.Progress)
	if err != nil {
		return nil, err
	}
	if report.HeldBecause != nil && report.Err() != nil {
		return nil, errors.New(errors.KindOf(report.HeldBecause), "a repair needs a snapshot: %w", report.HeldBecause)
	}
	return report, r.requireAllNodes(ctx)
}

// requireAllNodes refuses to judge a block lost while a node that may have a good copy is away.
func (r *run) requireAllNodes(ctx context.Context) error {
	status, err := r.client.Status(ctx)
	if err != nil {
		return err
	}
	for _, n := range status.Nodes {
		if n.State != admin.StateUp && (n.State != admin.StateBehind || !n.Details.Ready) {
			return errors.New(errors.KindBusy, "node %s is %s, and may have good copies of damaged blocks; "+
				"bring it back before a repair, or remove that node if it is gone for good", n.ID, n.State)
		}
	}
	return nil
}

// apply reports whether any repair changed something.
func (r *run) apply(ctx context.Context, report *admin.FsckReport) (changed bool, err error) {
	if !r.attached {
		if err := r.prepare(ctx); err != nil {
			return false, err
		}
	}
	areListed, holed := false, map[uint64]bool{}
	for _, repair := range report.Repairs {
		if !areListed && len(zeroedBy(repair)) > 0 {
			if err := r.listBeforeZeroing(ctx, report); err != nil {
				return false, fmt.Errorf("lost data becomes zeros only after its files are listed: %w", err)
			}
			areListed = true
		}
		applied, err := r.server.Repair(ctx, repair)
		if err != nil {
			return false, errors.New(errors.KindOf(err), "repairing inode %d: %w", repair.Ino, err)
		}
		if applied {
			changed = true
			r.Log(describe(repair))
		}
		if applied && repair.Action == fsck.AcceptHoles {
			holed[repair.Ino] = true
		}
	}
	if err := r.markPartial(ctx, report, holed); err != nil {
		return false, err
	}
	r.rewriteRemains(ctx, report.Repairs)
	return changed, r.server.SyncAll(ctx)
}

func (r *run) prepare(ctx context.Context) error {
	stamp := restoring.UndoPrefix + "repair-" + time.Now().UTC().Format("2006-01-02T150405.000Z")
	if _, err := r.client.CreateSnapshot(ctx, stamp); err != nil {
		return errors.New(errors.KindOf(err), "a repair needs a snapshot: %w", err)
	}
	r.Log(fmt.Sprintf("snapshot %s keeps the state before the repair, and expires with the weekly snapshots", stamp))
	return r.attach(ctx)
}

func (r *run) attach(ctx context.Context) error {
	r.attached = true
	r.session.OnRecall(func() error { return cmp.Or(r.server.EndGrants(), r.server.SyncAll(ctx)) })
	return r.server.Attach(ctx, fs.Backend{Store: r.session.Store, Clerk: r.session.Clerk, Log: r.session.Log})
}

func describe(r fsck.Repair) string {
	switch {
	case r.Action == fsck.RemoveName:
		return fmt.Sprintf("removed the name %q of the lost inode %d from directory %d", r.Name, r.Ino, r.Dir)
	case r.Action == fsck.Salvage && fs.Ino(r.Ino) == fs.RootIno:
		return "made a new root directory"
	case r.Action == fsck.Salvage:
		return fmt.Sprintf("cleared the lost inode %d; its data blocks, if any, are now /lost+found/#%d", r.Ino, r.Ino)
	case r.Action == fsck.ReplaceNULs && r.Name == "":
		return fmt.Sprintf(`replaced each NUL by "?" in the target of the symbolic link with inode %d`, r.Ino)
	case r.Action == fsck.ReplaceNULs:
		return fmt.Sprintf(`replaced each NUL by "?" in the name of the attribute %q of inode %d`, r.Name, r.Ino)
	case r.Action == fsck.DropSlot && fs.Ino(r.Ino) == fs.RootIno:
		return fmt.Sprintf("dropped the pool's slot %v, which no file uses and no disk has", r.Slot.Ref)
	case r.Action == fsck.DropSlot:
		return fmt.Sprintf("dropped the pool's slot %v, which inode %d does not use", r.Slot.Ref, r.Ino)
	case r.Action == fsck.PunchLost:
		return fmt.Sprintf("%d lost bytes in the 256 KiB at offset %d of inode %d now read as zeros",
			r.Slot.Mask.Count()*slot.BlockSize, r.Slot.Piece*slot.PieceBytes, r.Ino)
	case r.Action == fsck.ClearPointers:
		return fmt.Sprintf("cleared the damaged pointers of inode %d; their data now reads as zeros", r.Ino)
	case r.Action == fsck.AdjustZeros:
		return fmt.Sprintf("changed the pool's count of allocated zeros by %+d blocks", r.Links)
	case r.Action == fsck.ChargeBlocks:
		return fmt.Sprintf("changed the use of the quota of inode %d by %+d blocks", r.Ino, r.Links)
	case r.Action == fsck.ChargeFiles:
		return fmt.Sprintf("changed the use of the quota of inode %d by %+d files", r.Ino, r.Links)
	case r.Action == fsck.MoveCharge:
		return fmt.Sprintf("charged inode %d to the quotas around its name %q in directory %d", r.Ino, r.Name, r.Dir)
	case r.Action == fsck.DeclareQuota:
		return fmt.Sprintf("made the table of quotas agree with inode %d", r.Ino)
	case r.Action == fsck.Reattach:
		return fmt.Sprintf("inode %d had no name, and is now /lost+found/#%d", r.Ino, r.Ino)
	}
	return describeCorrection(r)
}
