package snaprestore

import (
	"bytes"
	"cmp"
	"context"
	stderrors "errors"
	"slices"
	"syscall"

	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
)

// method is a way to restore a file. Each ends by giving the file its missing names.
type method int

const (
	relink         method = iota // a present inode is right
	setAttributes                // a present inode has the right contents
	restoreInPlace               // the inode gets the old pointers again
	recreate                     // a new inode gets the old number and the old pointers
	copyAnew                     // a new inode gets a copy of the data
)

func (m method) keepsContents() bool { return m == relink || m == setAttributes }

// choice is how a file is to be restored. It follows from the two snapshots and the pool's gaps.
type choice struct {
	isMade bool
	method method
	reused uint64 // the present inode that the method uses, or 0
	flaw   error  // of the contents that the file would have; see flawOf
	zeros  uint64 // allocated blocks that a copy leaves out
	// hasSkippedName says that the file now has the name of another one, which cannot be restored.
	hasSkippedName bool
	// mustLink says that the file lives on with other rights, which a copy of the old version would get around.
	mustLink bool
}

// choose finds the cheapest method for the file, and the flaw of its result. Contents that stay are judged as they are
// now, because dfs restore --lost mends a file without a change of its ctime.
func (j *fileJob) choose(ctx context.Context) (err error) {
	c := &j.choice
	if c.hasSkippedName, err = j.findSkippedName(ctx); err != nil {
		return err
	}
	m, reused, err := j.cheapest(ctx)
	c.method, c.reused = m, restoring.VersionOf(reused).Ino
	switch {
	case stderrors.Is(err, errLost): // the comparison has met a loss, which the pool's table may not know
		c.flaw, err = j.flawOf(ctx, j.old, j.inode)
		c.flaw = cmp.Or(c.flaw, errLost)
	case err != nil:
	case m.keepsContents():
		c.flaw, err = j.flawOf(ctx, j.now, reused)
	default:
		c.flaw, err = j.flawOf(ctx, j.old, j.inode)
	}
	if err == nil && m == copyAnew && c.flaw == nil {
		c.zeros, err = j.allocatedZeros(ctx, j.inode)
	}
	c.isMade = err == nil
	return err
}

// findSkippedName reports whether a present name of the file belongs to a damaged or flawed file of the old snapshot.
func (j *fileJob) findSkippedName(ctx context.Context) (bool, error) {
	for _, n := range j.elsewhere {
		if n.isAddition() {
			continue
		}
		old, err := j.old.inodes(ctx, []uint64{n.old})
		owner, _ := old.get(n.old)
		if owner == nil || err != nil {
			return true, err
		}
		if flaw, err := j.flawOf(ctx, j.old, owner); flaw != nil || err != nil {
			return true, err
		}
	}
	return false, nil
}

// cheapest returns the cheapest method for the file, and the present inode that it uses. That is the file's own inode,
// or else one that has taken its name, such as the copy of an earlier restore.
func (j *fileJob) cheapest(ctx context.Context) (method, *layout.Inode, error) {
	survivor, _ := j.present.get(j.ino)
	livesOn := survivor != nil && survivor.Nlink > 0
	if livesOn && j.opt.isUndelete() { // only a name was removed
		return j.chooseForSurvivor(ctx, survivor)
	}
	hadLinksOutside := int(j.inode.Nlink) > len(j.names)
	candidates := []uint64{j.ino}
	if holder := j.names[0].now; j.plan.byIno[holder] == nil {
		candidates = append(candidates, holder)
	}
	for _, ino := range candidates {
		in, _ := j.present.get(ino) // a damaged one cannot serve
		isAtHand := j.namesInside(ino) > 0 || ino == j.ino && livesOn && hadLinksOutside
		if in == nil || !isAtHand || in.Mode&syscall.S_IFMT != j.inode.Mode&syscall.S_IFMT {
			continue
		}
		if m, err := j.reuse(ctx, in); m != copyAnew || err != nil {
			return m, in, err
		}
	}
	if isGone := survivor == nil || survivor.Freeing(); isGone && j.canRevive(j.inode) {
		return recreate, nil, nil
	}
	return copyAnew, nil, nil
}

// chooseForSurvivor links to a file that lives on, unless the old name would show others what was written since. The
// file's other names may be in private directories.
func (j *fileJob) chooseForSurvivor(ctx context.Context, survivor *layout.Inode) (method, *layout.Inode, error) {
	old := j.inode
	sameRights, err := j.sameAttributes(ctx, old, survivor)
	j.choice.mustLink = !sameRights
	isStillShared := survivor.Mode&syscall.S_IROTH != 0 || sameRights && survivor.Mode&syscall.S_IRGRP != 0
	if err == nil && isStillShared && !looksEqual(old, survivor) {
		return copyAnew, nil, nil
	}
	return relink, survivor, err
}

// reuse returns the method by which a present inode can serve as the file, or else copyAnew.
func (j *fileJob) reuse(ctx context.Context, now *layout.Inode) (method, error) {
	old := j.inode
	sameContents, err := j.sameContents(ctx, old, now)
	if err != nil {
		return copyAnew, err
	}
	if sameContents && old.Mtime == now.Mtime {
		if same, err := j.sameAttributes(ctx, old, now); same || err != nil {
			return relink, err
		}
	}
	isOwn, isOnlyInside := now.Ino == old.Ino, j.namesInside(now.Ino) == int(now.Nlink)
	switch {
	case j.opt.OnlyMissing || !isOnlyInside || isOwn && j.staysAsNewer(sameContents): // it must not change
	case sameContents:
		return setAttributes, nil
	case isOwn && j.canRevive(old):
		return restoreInPlace, nil
	}
	return copyAnew, nil
}

func (r *Restorer) canRevive(old *layout.Inode) bool { return r.opt.Revives && old.MapPages > 0 }

// staysAsNewer reports whether a changed file has a name that the restore skips or keeps. Without Delete it keeps the
// file's additions, unless they have the old contents and each can move back to a free name.
func (j *fileJob) staysAsNewer(sameContents bool) bool {
	keptAdditions := 0
	for _, n := range j.elsewhere {
		if n.isAddition() && !j.opt.Delete {
			keptAdditions++
		}
	}
	for _, n := range j.todo {
		if n.now == 0 && sameContents {
			keptAdditions--
		}
	}
	return keptAdditions > 0 || j.choice.hasSkippedName
}

// namesInside counts the names that a present inode has among those of the file, or below the path if it is the file's.
func (f *file) namesInside(ino uint64) (count int) {
	for _, n := range f.names {
		if n.now == ino {
			count++
		}
	}
	if ino == f.ino {
		count += len(f.elsewhere)
	}
	return count
}

// The reasons for the copy of a pooled file.
const (
	reasonRenamed   = "it lives on under another name"
	reasonOutside   = "it lives on outside the path"
	reasonNewer     = "a newer version stays under another name"
	reasonNoRevival = "the cluster has not activated the feature revival"
	reasonOpen      = "a program has it open"
)

// copyReason says why a pooled file is copied. The reasons that revival would not remove come first.
func (j *fileJob) copyReason() string {
	survivor, _ := j.present.get(j.ino)
	switch {
	case survivor != nil && survivor.Nlink > 0 && j.opt.OnlyMissing:
		return reasonRenamed
	case survivor != nil && j.namesInside(j.ino) < int(survivor.Nlink):
		return reasonOutside
	case j.staysAsNewer(false):
		return reasonNewer
	case !j.opt.Revives:
		return reasonNoRevival
	}
	return reasonOpen
}

// sameAttributes compares all that a restore sets, except for the times.
func (r *Restorer) sameAttributes(ctx context.Context, old, now *layout.Inode) (bool, error) {
	if old.Ino == now.Ino && old.Ctime == now.Ctime {
		return true, nil
	}
	if old.Mode != now.Mode || old.UID != now.UID || old.GID != now.GID {
		return false, nil
	}
	was, err := r.old.xattrs(ctx, old)
	if err != nil {
		return false, err
	}
	is, err := r.now.xattrs(ctx, now)
	if err != nil {
		return false, unlessDamage(err)
	}
	byName := func(a, b restoring.Xattr) int { return cmp.Compare(a.Name, b.Name) }
	slices.SortFunc(was, byName)
	slices.SortFunc(is, byName)
	return slices.EqualFunc(was, is, func(a, b restoring.Xattr) bool {
		return a.Name == b.Name && bytes.Equal(a.Value, b.Value)
	}), nil
}

// unlessDamage lets a present file that cannot be read count as different.
func unlessDamage(err error) error {
	if errors.Is(err, errors.KindCorrupt) {
		return nil
	}
	return err
}

// ContentsComparer returns a diff.Options.SameContents. It reads only the pieces whose pointers do not prove them equal.
// What cannot be read counts as different.
func ContentsComparer(store logical.Store, from, to blockstore.View) func(_ context.Context, a, b *layout.Inode) (bool, error) {
	store.OutageLimit = outageLimit
	r := &Restorer{old: newSnapshot(store, from), now: newSnapshot(store, to)}
	return func(ctx context.Context, a, b *layout.Inode) (bool, error) {
		same, err := r.sameContents(ctx, a, b)
		if stderrors.Is(err, errLost) {
			return false, nil
		}
		return same, unlessDamage(err)
	}
}

var errDiffers = stderrors.New("the contents differ")

// sameContents compares two files of one type. It may miss that they are equal if their mtimes differ. An equal size
// and mtime prove nothing, because a program can set both. It fails with errLost if it cannot read the old version.
func (r *Restorer) sameContents(ctx context.Context, old, now *layout.Inode) (bool, error) {
	switch {
	case old.Ino == now.Ino && old.Ctime == now.Ctime:
		return true, nil
	case old.Size != now.Size || old.Rdev != now.Rdev:
		return false, nil
	case !old.IsRegular():
		was, oldErr := r.old.target(ctx, old)
		is, nowErr := r.now.target(ctx, now)
		return was == is, cmp.Or(oldErr, unlessDamage(nowErr))
	case old.Mtime != now.Mtime && (old.Ino != now.Ino || r.canRevive(old)):
		return false, nil
	}
	err := r.eachDifference(ctx, old, now, func(was, is restoring.Piece) error {
		blocks := hasData(was) | hasData(is)
		oldData, oldErr := r.old.read(ctx, old, was.Number, blocks)
		if errors.Is(oldErr, errors.KindCorrupt) {
			return errLost
		}
		nowData, nowErr := r.now.read(ctx, now, was.Number, blocks)
		if err := cmp.Or(oldErr, nowErr); err != nil || bytes.Equal(oldData, nowData) {
			return err
		}
		return errDiffers
	})
	if stderrors.Is(err, errDiffers) {
		return false, nil
	}
	return err == nil, unlessDamage(err)
}
