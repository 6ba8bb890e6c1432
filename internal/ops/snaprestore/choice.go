package snaprestore

import (
	"bytes"
	"cmp"
	"context"
	stderrors "errors"
	"slices"
	"syscall"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/rewind"
)

// method is a way to restore a file. Each ends by giving the file its missing names.
type method int

const (
	relink        method = iota // a present inode is right
	setAttributes               // a present inode has the right contents
	rewindInPlace               // the inode gets the old pointers again
	recreate                    // a new inode gets the old number and the old pointers
	copyAnew                    // a new inode gets a copy of the data
)

func (m method) keepsContents() bool { return m == relink || m == setAttributes }

// choice is how a file is to be restored. It follows from the two snapshots and the pool's gaps.
type choice struct {
	method method
	reused uint64 // the present inode that the method uses, or 0
	flaw   error  // of the contents that the file would have; see flawOf
	zeros  uint64 // allocated blocks that a copy leaves out
}

// choose returns the cheapest method for a file, with the flaw of its result. Contents that stay are judged as they are
// now, because dfs restore --lost mends a file without a change of its ctime.
func (r *Restorer) choose(ctx context.Context, f *file, old *layout.Inode, now inodeSet) (*choice, error) {
	m, reused, err := r.cheapest(ctx, f, old, now)
	c := &choice{method: m, reused: rewind.VersionOf(reused).Ino}
	switch {
	case stderrors.Is(err, errLost): // the comparison has met a loss, which the pool's table may not know
		c.flaw, err = r.flawOf(ctx, r.old, old)
		c.flaw = cmp.Or(c.flaw, errLost)
	case err != nil:
	case m.keepsContents():
		c.flaw, err = r.flawOf(ctx, r.now, reused)
	default:
		c.flaw, err = r.flawOf(ctx, r.old, old)
	}
	if err == nil && m == copyAnew && c.flaw == nil {
		c.zeros, err = r.allocatedZeros(ctx, old)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// cheapest returns the cheapest method for a file, and the present inode that it uses. That is the file's own inode, or
// else one that has taken its name, such as the copy of an earlier restore. Present inodes are in now.
func (r *Restorer) cheapest(ctx context.Context, f *file, old *layout.Inode, now inodeSet) (method, *layout.Inode, error) {
	candidates := []uint64{f.ino}
	if holder := f.names[0].now; r.plan.byIno[holder] == nil {
		candidates = append(candidates, holder)
	}
	for _, ino := range candidates {
		in, _ := now.get(ino) // a damaged one cannot serve
		if in == nil || f.namesInside(ino) == 0 || in.Mode&syscall.S_IFMT != old.Mode&syscall.S_IFMT {
			continue
		}
		if m, err := r.reuse(ctx, f, old, in); m != copyAnew || err != nil {
			return m, in, err
		}
	}
	survivor, _ := now.get(f.ino)
	if isGone := survivor == nil || survivor.Freeing(); isGone && r.canRevive(old) {
		return recreate, nil, nil
	}
	return copyAnew, nil, nil
}

// reuse returns the method by which a present inode can serve as the file, or else copyAnew.
func (r *Restorer) reuse(ctx context.Context, f *file, old, now *layout.Inode) (method, error) {
	sameContents, err := r.sameContents(ctx, old, now)
	if err != nil {
		return copyAnew, err
	}
	if sameContents && old.Mtime == now.Mtime {
		if same, err := r.sameAttributes(ctx, old, now); same || err != nil {
			return relink, err
		}
	}
	isOnlyInside := f.namesInside(now.Ino) == int(now.Nlink)
	switch {
	case r.opt.OnlyMissing: // the other methods change a present file
	case sameContents && isOnlyInside:
		return setAttributes, nil
	case now.Ino == old.Ino && isOnlyInside && r.canRevive(old) && !r.staysAsNewer(f):
		return rewindInPlace, nil
	}
	return copyAnew, nil
}

func (r *Restorer) canRevive(old *layout.Inode) bool { return r.opt.Revives && old.MapPages > 0 }

// staysAsNewer reports whether a changed file has a name that the old snapshot lacks, and that the restore leaves alone.
func (r *Restorer) staysAsNewer(f *file) bool {
	return !r.opt.Delete && slices.ContainsFunc(f.elsewhere, func(n *name) bool { return !n.isWanted })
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
func (r *Restorer) copyReason(f *file, now inodeSet) string {
	survivor, _ := now.get(f.ino)
	switch {
	case survivor != nil && survivor.Nlink > 0 && r.opt.OnlyMissing:
		return reasonRenamed
	case survivor != nil && f.namesInside(f.ino) < int(survivor.Nlink):
		return reasonOutside
	case r.staysAsNewer(f):
		return reasonNewer
	case !r.opt.Revives:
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
	byName := func(a, b rewind.Xattr) int { return cmp.Compare(a.Name, b.Name) }
	slices.SortFunc(was, byName)
	slices.SortFunc(is, byName)
	return slices.EqualFunc(was, is, func(a, b rewind.Xattr) bool {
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
	err := r.eachDifference(ctx, old, now, func(was, is rewind.Piece) error {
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
