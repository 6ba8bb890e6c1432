package fs

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

// Restorer returns the operations that restore files from a snapshot. The server must have no kernel.
// replacesOpen lets them take names from open files.
func (s *Server) Restorer(replacesOpen bool) restoring.Files {
	return &restorer{s: s, replacesOpen: replacesOpen, stamped: map[uint64]layout.Time{}}
}

// restorer implements restoring.Files. restore_draft.go has Create, and restore_names.go Link and Unlink.
type restorer struct {
	s            *Server
	replacesOpen bool

	mu      sync.Mutex
	stamped map[uint64]layout.Time // the ctime after the restorer's own last change of a file
}

// loadSeen loads a locked inode, and refuses one that has no name or that somebody else has changed.
func (r *restorer) loadSeen(ctx context.Context, ss *session, n *node, seen restoring.Version) (*layout.Inode, error) {
	in, err := ss.nodes.load(ctx, n)
	switch {
	case errors.Is(err, errors.KindStale):
		return nil, restoring.ErrInUse
	case err != nil:
		return nil, err
	case in.Nlink == 0 && r.s.handles.isOpen(n.ino): // a draft
		return in, nil
	case in.Nlink == 0:
		return nil, restoring.ErrInUse
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if own, changed := r.stamped[n.ino]; changed {
		seen.Ctime = own
	}
	if !in.IsDir() && in.Ctime != seen.Ctime {
		return nil, restoring.ErrChanged
	}
	return in, nil
}

// commit commits an operation, and notes the ctimes that it gives.
func (r *restorer) commit(ctx context.Context, t *tx) error {
	if err := t.commit(ctx); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ti := range t.inodes {
		if ti.new.Nlink == 0 || ti.new.IsDir() {
			delete(r.stamped, ti.n.ino)
		} else {
			r.stamped[ti.n.ino] = ti.new.Ctime
		}
	}
	return nil
}

func (r *restorer) Apply(ctx context.Context, file restoring.Version, s restoring.Step) error {
	for unfinished := true; unfinished; s.Pieces, s.IsFirst = nil, false {
		err := r.s.do(ctx, func(ss *session) error {
			if err := ss.admit(ctx, stepBytes(s)); err != nil {
				return err
			}
			return ss.nodes.do1(ctx, exclusive(file.Ino), func(n *node) (err error) {
				unfinished, err = r.applyLocked(ctx, ss, n, file, s)
				return err
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// xattrBytesPerStep is the size of values after which a record takes no further extended attribute.
const xattrBytesPerStep = layout.XattrValueMax

// stepBytes is what a step asks the log for.
func stepBytes(s restoring.Step) int {
	size := admitSmall
	for _, p := range s.Pieces {
		size += p.Cost(false)
	}
	for _, x := range s.Xattrs {
		size += len(x.Value)
	}
	return min(size, restoring.StepBytesMax+2*xattrBytesPerStep)
}

// applyLocked makes one record, and reports whether extended attributes are left for another.
func (r *restorer) applyLocked(ctx context.Context, ss *session, n *node, file restoring.Version,
	s restoring.Step,
) (unfinished bool, err error) {
	before, err := r.loadSeen(ctx, ss, n, file)
	if err != nil {
		return false, err
	}
	if before.IsRegular() && before.Nlink > 0 && excludesOpens(before, s) && ss.openAnywhere(n) {
		return false, restoring.ErrInUse
	}
	if before.Flags&layout.FlagTruncating != 0 {
		if err := ss.finishTruncate(ctx, n); err != nil {
			return false, err
		}
	}
	t := ss.newTx()
	defer t.done()
	in := t.edit(n)
	if s.Contents {
		e, err := t.modify(ctx, n, true, nil)
		if err != nil {
			return false, err
		}
		if err := e.Restore(s.Pieces, s.Old.Size); err != nil {
			return false, err
		}
	}
	if s.IsLast {
		if unfinished, err = t.restoreAttributes(ctx, n, s); err != nil {
			return false, err
		}
	}
	if isMixed := s.Contents && (!s.IsLast || unfinished); isMixed {
		if err := t.closeToUsers(ctx, n); err != nil {
			return false, err
		}
	}
	if s.At != (restoring.Name{}) {
		n.met(entryOfName(s.At))
	}
	if err := r.commit(ctx, t); err != nil {
		return false, err
	}
	if s.IsLast && !unfinished {
		ss.announce.change(feed.Attrib, n)
		if s.Contents && in.Nlink > 0 {
			ss.announce.close(n, feed.Closed)
		}
	}
	return unfinished, nil
}

// excludesOpens reports whether a step needs the file to be closed. A program that has the file open would mix its
// writes with the old contents, or could write to a file that has just become privileged or another user's.
func excludesOpens(in *layout.Inode, s restoring.Step) bool {
	hasCapability := slices.ContainsFunc(s.Xattrs, func(x restoring.Xattr) bool { return x.Name == "security.capability" })
	isPrivileged := layout.KillPriv(s.Old.Mode) != s.Old.Mode || hasCapability
	if s.Contents {
		return s.IsFirst || isPrivileged
	}
	return isPrivileged || in.UID != s.Old.UID || in.GID != s.Old.GID
}

// closeToUsers gives a file to root, with mode 0, until its last step. So no user can read a half-restored file.
func (t *tx) closeToUsers(ctx context.Context, n *node) error {
	in := t.edit(n)
	in.Mode, in.UID = in.Mode&typeMask, 0
	if _, hasACL := in.XattrSize(layout.XattrACLAccess); !hasACL {
		return nil
	}
	return in.XattrRemove(t.vdisk(ctx, n), layout.XattrACLAccess)
}

func (t *tx) restoreAttributes(ctx context.Context, n *node, s restoring.Step) (unfinished bool, err error) {
	in, old := t.edit(n), s.Old
	t.ss.stampChange(in, false)
	if s.Contents {
		in.Size = old.Size
	}
	if unfinished, err = t.restoreXattrs(ctx, n, s.Xattrs); unfinished || err != nil {
		return unfinished, err
	}
	in.Mode, in.UID, in.GID = old.Mode, old.UID, old.GID
	in.Flags = in.Flags&^layout.FlagKeep | old.Flags&layout.FlagKeep
	if !s.KeepTimes {
		in.Atime, in.Mtime = old.Atime, old.Mtime
	}
	return false, nil
}

func (t *tx) restoreXattrs(ctx context.Context, n *node, wanted []restoring.Xattr) (unfinished bool, err error) {
	in, blocks := t.edit(n), t.vdisk(ctx, n)
	for _, name := range in.XattrNames() {
		if !slices.ContainsFunc(wanted, func(x restoring.Xattr) bool { return x.Name == name }) {
			if err := in.XattrRemove(blocks, name); err != nil {
				return false, err
			}
		}
	}
	written := 0
	for _, x := range wanted {
		if value, err := in.XattrGet(blocks, x.Name); err == nil && bytes.Equal(value, x.Value) {
			continue
		}
		if written >= xattrBytesPerStep {
			return true, nil
		}
		if err := xattrSet(t, n, in, blocks, x.Name, x.Value, 0); err != nil {
			return false, err
		}
		written += int(contents.BlocksFor(uint64(len(x.Value)))) * blockSize
	}
	return false, nil
}
