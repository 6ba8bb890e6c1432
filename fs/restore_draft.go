package fs

import (
	"context"
	stderrors "errors"
	"syscall"

	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
	"dfs/wal"
)

func (r *restorer) Create(ctx context.Context, dir uint64, s restoring.Source) (draft restoring.Draft, err error) {
	err = r.s.do(ctx, func(ss *session) error {
		var parent *layout.Inode
		err := ss.nodes.withInode(ctx, shared(dir), func(_ *node, in *layout.Inode) error {
			parent = in
			return nil
		})
		if errors.Is(err, errors.KindStale) {
			return restoring.ErrChanged
		} else if err != nil {
			return err
		}
		if s.SameNumber {
			draft, err = r.draftWithOldNumber(ctx, ss, parent, s)
			return err
		}
		ino, err := ss.newInode(ctx)
		if err != nil {
			return err
		}
		if draft, err = r.draftAs(ctx, ss, ino, parent, s); err != nil {
			ss.inodes.Return(ino)
		}
		return err
	})
	return draft, err
}

// draftWithOldNumber waits for a removed file that is still being freed. It frees no other orphan, because an absent
// mount may have that open.
func (r *restorer) draftWithOldNumber(ctx context.Context, ss *session, parent *layout.Inode,
	s restoring.Source,
) (restoring.Draft, error) {
	ino := s.Old.Ino
	draft, err := r.draftAs(ctx, ss, ino, parent, s)
	if !stderrors.Is(err, restoring.ErrInUse) {
		return draft, err
	}
	ss.reaper.awaitAll(ctx)
	if left := ss.nodes.peekInode(ino); left != nil && left.Freeing() {
		if err := ss.reaper.reap(ctx, ino); err != nil {
			return draft, err
		}
	}
	return r.draftAs(ctx, ss, ino, parent, s)
}

func (r *restorer) draftAs(ctx context.Context, ss *session, ino uint64, parent *layout.Inode,
	s restoring.Source,
) (draft restoring.Draft, err error) {
	if err := ss.admit(ctx, admitSmall); err != nil {
		return draft, err
	}
	k := making{mode: s.Old.Mode & typeMask, rdev: s.Old.Rdev, target: s.Target, inheritsNoAccess: true}
	if s.Old.IsRegular() {
		k.flags = syscall.O_WRONLY
	}
	err = ss.nodes.do1(ctx, exclusive(ino), func(n *node) error {
		if s.SameNumber {
			if err := r.requireFree(ctx, ss, n); err != nil {
				return err
			}
		}
		t := ss.newTx()
		defer t.done()
		in, err := ss.newFile(ctx, t, nil, parent, n, k)
		if err != nil {
			return err
		}
		in.Nlink = 0
		in.Flags = in.Flags&^layout.FlagKeep | s.Old.Flags&layout.FlagKeep | layout.FlagOrphan
		t.addOrphan(ino, layout.OrphanUnlinked)
		if s.SameNumber {
			in.Btime = s.Old.Btime
			in.Change = uint64(in.Ctime.Time().UnixNano()) // above all that file servers remember of its earlier life
		}
		if err := t.commit(ctx); err != nil {
			return err
		}
		n.kernel.Created()
		id, _ := ss.s.openMade(ss, n, k)
		draft = restoring.Draft{Ino: ino, Handle: uint64(id)}
		return nil
	})
	return draft, err
}

// requireFree refuses a locked number that has an inode. It returns when the store has no block of that inode any more.
func (r *restorer) requireFree(ctx context.Context, ss *session, n *node) error {
	if _, err := ss.nodes.load(ctx, n); err != nil && !errors.Is(err, errors.KindStale) {
		return err
	}
	switch n.in.Load() {
	case nil:
		return nil
	case freedInode:
		return contentsSource{ss}.Flush(ctx, n.ino, wal.Gen(n.lastGen.Load()))
	}
	return restoring.ErrInUse
}
