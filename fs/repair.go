package fs

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"dfs/blockstore/damage"
	"dfs/fs/fsck"
	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/lockserver"
)

const (
	lostAndFound = "lost+found"
	// unreadableWait is how long a repair waits for a block of which the check found no good copy. A read of such a block
	// fails by itself only once every member has replied.
	unreadableWait = 2 * time.Second
)

// Repair applies one repair that a check has proposed, under the locks of the inodes concerned. It returns false if
// the problem no longer exists. The caller must keep other repairs out from before that check until it is done.
func (s *Server) Repair(ctx context.Context, r fsck.Repair) (applied bool, err error) {
	job := repair{Repair: r, locked: r.Ino}
	switch r.Action {
	case fsck.RewriteSuper:
		job.locked = layout.RootIno
	case fsck.CorrectOrphans:
		job.locked = 0
	}
	// The lock service ends a session that asks for an inode number that was never given out.
	if err := s.Given(ctx, Ino(job.locked)); errors.Is(err, errors.KindStale) {
		job.locked = 0
	} else if err != nil {
		return false, err
	}
	if job.locked == 0 && needsInode(r.Action) {
		return false, nil
	}
	if r.Action == fsck.Reattach || r.Action == fsck.Salvage && r.Ino != layout.RootIno {
		if job.Dir, err = s.openLostAndFound(ctx); err != nil {
			return false, err
		}
	}
	err = s.do(ctx, func(ss *session) (err error) {
		job.ss = ss
		applied, err = job.run(ctx)
		return err
	})
	return applied, err
}

// needsInode reports whether an action is void unless its inode number was given out.
func needsInode(a fsck.Action) bool {
	switch a {
	case fsck.RemoveName, fsck.ChargeBlocks, fsck.ChargeFiles, fsck.CorrectOrphans, fsck.AdjustUsed:
		return false
	}
	return true
}

// openLostAndFound makes the directory if it is missing. It refuses one that some user has put in its place, who could
// then read every file that has lost its name.
func (s *Server) openLostAndFound(ctx context.Context) (uint64, error) {
	root, err := s.GetAttr(ctx, &Caller{}, Ino(layout.RootIno))
	if err != nil {
		return 0, err
	}
	owner := &Caller{UID: root.Attr.UID, GID: root.Attr.GID}
	e, err := s.Mkdir(ctx, owner, root.Attr.Ino, lostAndFound, 0o700)
	if errors.Is(err, errors.KindExist) {
		if e, err = s.Lookup(ctx, owner, root.Attr.Ino, lostAndFound); err == nil {
			e, err = s.GetAttr(ctx, owner, e.Attr.Ino)
		}
	}
	if err == nil && (!isDirType(e.Attr.Mode) || e.Attr.UID != 0 && e.Attr.UID != owner.UID) {
		err = errors.New(errors.KindExist, "/%s must be a directory of root or of the owner of /; rename it", lostAndFound)
	}
	return uint64(e.Attr.Ino), err
}

// repair is one repair under a session. Dir is lost+found if the inode gets a name.
type repair struct {
	fsck.Repair
	locked uint64 // the inode to lock besides Dir, or 0
	ss     *session
	t      *tx
	n, dir *node // locked; nil where the number is 0
}

func (r *repair) run(ctx context.Context) (applied bool, err error) {
	ss := r.ss
	if err := ss.admit(ctx, admitSmall); err != nil {
		return false, err
	}
	if r.Action == fsck.Reattach || r.Action == fsck.CorrectEntry { // it may change a directory's parent
		if err := ss.be.Clerk.Acquire(ctx, lockserver.Request{ID: lockserver.LockRename, Mode: lockserver.Exclusive}); err != nil {
			return false, err
		}
		defer ss.be.Clerk.Unpin(lockserver.LockRename)
		if err := ss.treeMu.lock(ctx, true); err != nil {
			return false, err
		}
		defer ss.treeMu.unlock(true)
	}
	var p pins
	if err := ss.nodes.lock(ctx, &p, exclusive(r.locked), exclusive(r.Dir)); err != nil {
		return false, err
	}
	defer p.unlock()
	if r.locked != 0 {
		r.n = p.of(r.locked)
	}
	if r.Dir != 0 {
		r.dir = p.of(r.Dir)
	}
	r.t = ss.newTx()
	defer r.t.done()
	r.t.kind = txUnchecked
	r.t.mayOverdraw = true // damage may be what keeps the owner from removing files
	return r.apply(ctx)
}

func (r *repair) apply(ctx context.Context) (applied bool, err error) {
	switch r.Action {
	case fsck.RewriteSuper:
		return r.rewriteSuper(ctx)
	case fsck.CorrectInode, fsck.RebuildDir, fsck.AcceptHoles:
		return r.correctInode(ctx)
	case fsck.CorrectPointers:
		return r.correctPointers(ctx)
	case fsck.ForgetSlot:
		return r.forgetSlot(ctx)
	case fsck.ZeroPastEnd:
		return r.zeroPastEnd(ctx)
	case fsck.CorrectEntry:
		return r.correctEntry(ctx)
	case fsck.DetachName:
		return r.detachName(ctx)
	case fsck.CorrectOrphans:
		return r.correctOrphans(ctx)
	case fsck.ListOrphan:
		return r.listOrphan(ctx)
	case fsck.AdjustUsed:
		return r.adjustUsed(ctx)
	case fsck.RemoveName:
		return r.removeName(ctx)
	case fsck.Salvage:
		return r.salvage(ctx)
	case fsck.Reattach, fsck.AdjustLinks:
		return r.relink(ctx)
	case fsck.ReplaceNULs:
		return r.replaceNULs(ctx)
	case fsck.DropSlot:
		return r.dropSlot(ctx, r.Slot)
	case fsck.PunchLost:
		return r.punchLost(ctx, r.Slot)
	case fsck.ClearPointers:
		return r.clearPointers(ctx)
	case fsck.AdjustZeros:
		return r.adjustZeros(ctx)
	case fsck.MoveCharge:
		return r.moveCharge(ctx)
	case fsck.ChargeBlocks, fsck.ChargeFiles, fsck.DeclareQuota:
		return r.correctLedger(ctx)
	}
	return false, errors.New(errors.KindTooNew, "repair action %d is unknown: use a newer dfs", r.Action)
}

// isLost reads the inode again, now that its lock has made every mount flush.
func (r *repair) isLost(ctx context.Context) (bool, error) {
	if r.n == nil {
		return true, nil
	}
	reading := ctx
	if r.Unreadable {
		var cancel context.CancelFunc
		reading, cancel = progress.WithTimeout(damage.Report(ctx), unreadableWait)
		defer cancel()
	}
	_, err := r.ss.nodes.load(reading, r.n)
	switch {
	case err == nil:
		return false, nil
	case errors.Is(err, errors.KindStale):
		in := r.n.in.Load()
		return in == nil || in == freedInode, nil // else its blocks are being freed
	case errors.Is(err, errors.KindCorrupt), errors.Is(err, errors.KindForeign), reading.Err() != nil && ctx.Err() == nil:
		return true, nil
	}
	return false, err
}

// removeName leaves the directory's link count to a later AdjustLinks.
func (r *repair) removeName(ctx context.Context) (bool, error) {
	e, err := r.ss.find(ctx, r.dir, r.Name)
	if errors.Is(err, errors.KindNotExist) || errors.Is(err, errors.KindStale) || err == nil && r.n != nil && e.Ino != r.Ino {
		return false, nil
	} else if err != nil {
		return false, err
	}
	if r.n == nil && e.Ino <= r.ss.s.given.upTo.Load() {
		return false, nil
	}
	if lost, err := r.isLost(ctx); err != nil || !lost {
		return false, err
	}
	return true, r.commitRemoval(ctx)
}

func (r *repair) commitRemoval(ctx context.Context) error {
	d := r.t.dir(ctx, r.dir)
	if err := d.Remove(r.Name); err != nil {
		return err
	}
	r.ss.stampChange(d.In, true)
	return r.t.commit(ctx)
}

func (r *repair) relink(ctx context.Context) (bool, error) {
	old, err := r.ss.nodes.load(ctx, r.n)
	if errors.Is(err, errors.KindStale) || err == nil && old.Nlink == 0 {
		return false, nil
	} else if err != nil {
		return false, err
	}
	links := int64(old.Nlink) + r.Links
	if links < 1 || links > layout.LinkMax {
		return false, nil
	}
	in := r.t.edit(r.n)
	in.Nlink = uint32(links)
	r.ss.stampChange(in, false)
	if r.Action == fsck.Reattach {
		if err := r.name(ctx, in); err != nil {
			return false, err
		}
	}
	return true, r.t.commit(ctx)
}

// name enters in into lost+found as #NUMBER.
func (r *repair) name(ctx context.Context, in *layout.Inode) error {
	home, err := r.ss.nodes.load(ctx, r.dir)
	if err != nil {
		return err
	}
	if home.Nlink == 0 || home.Parent != layout.RootIno {
		return errors.New(errors.KindAgain, "/%s was moved or removed during the repair; run the repair again", lostAndFound)
	}
	d := r.t.dir(ctx, r.dir)
	name := fmt.Sprintf("#%d", in.Ino)
	if err := d.Insert(name, in.Ino, in.Mode&typeMask); err != nil {
		return errors.New(errors.KindOf(err), "making /%s/%s: %w", lostAndFound, name, err)
	}
	relabel(in, home.Tree(), in.Quota.Limit)
	if in.IsDir() {
		in.Parent = r.Dir
		d.In.Nlink++
	}
	r.ss.stampChange(d.In, true)
	return nil
}

// salvage replaces a lost inode by a regular file of its data blocks, or frees it if it has none. A lost root becomes
// an empty directory.
func (r *repair) salvage(ctx context.Context) (bool, error) {
	if lost, err := r.isLost(ctx); err != nil || !lost {
		return false, err
	}
	if err := r.ss.flush(ctx, 0); err != nil { // the store must know of an earlier repair of this inode
		return false, err
	}
	keepBelow := layout.DataBlocksMax
	if r.Ino == layout.RootIno {
		keepBelow = 0
	}
	left, err := r.t.blocks.Salvage(ctx, &r.n.data, keepBelow)
	if err != nil {
		return false, err
	}
	r.t.delta -= int64(left.Stored) // the commit counts the kept blocks again
	if left.Blocks == 0 && r.Ino != layout.RootIno {
		return r.commitFree(ctx)
	}
	in, err := r.replacement(ctx, left)
	if err != nil {
		return false, err
	}
	r.t.create(r.n, in)
	if err := r.t.commit(ctx); err != nil {
		return false, err
	}
	r.n.data.Reset()
	r.n.loaded(in)
	return true, nil
}

func (r *repair) commitFree(ctx context.Context) (bool, error) {
	if r.t.delta == 0 {
		return false, nil
	}
	if err := r.t.commit(ctx); err != nil {
		return false, err
	}
	r.n.in.Store(freedInode)
	r.n.touched(r.t.gen)
	return true, nil
}

// replacement returns a new inode for the kept data.
func (r *repair) replacement(ctx context.Context, left contents.Remains) (*layout.Inode, error) {
	if r.Ino == layout.RootIno {
		return r.newDir(), nil
	}
	now := r.ss.now()
	in := &layout.Inode{Ino: r.Ino, Atime: now, Mtime: now, Ctime: now, Btime: now}
	in.Mode, in.Nlink, in.Blocks, in.Size = syscall.S_IFREG|0o600, 1, left.Blocks, left.Size
	if in.Pooled, in.MapPages = left.Pooled, left.MapPages; in.MapPages > 0 {
		in.Flags = layout.FlagMapped
	}
	if err := r.name(ctx, in); err != nil {
		return nil, err
	}
	home := r.dir.in.Load()
	in.UID, in.GID = home.UID, home.GID
	return in, nil
}
