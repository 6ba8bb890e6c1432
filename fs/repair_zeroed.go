package fs

import (
	"cmp"
	"context"
	"syscall"

	"dfs/fs/fsimage/zeroed"
	"dfs/internal/base/errors"
)

// SaveZeroed durably replaces the list of zeroed files, or removes it if it is empty. A failure or a crash leaves the
// old list or the new one. The caller must keep other repairs out.
func (s *Server) SaveZeroed(ctx context.Context, list zeroed.List) error {
	const draft = zeroed.Name + ".new"
	encoded, err := list.Encode()
	if err != nil {
		return err
	}
	home, err := s.openLostAndFound(ctx)
	if err != nil {
		return err
	}
	dir := Ino(home)
	remove := func(name string) error {
		if err := s.Unlink(ctx, &Caller{}, dir, name); !errors.Is(err, errors.KindNotExist) {
			return err
		}
		return nil
	}
	if err := remove(draft); err != nil {
		return err
	}
	if len(list) == 0 {
		return cmp.Or(remove(zeroed.Name), s.SyncAll(ctx))
	}
	if err := s.createInStore(ctx, dir, draft, encoded); err != nil {
		return cmp.Or(err, remove(draft))
	}
	return cmp.Or(s.Rename(ctx, &Caller{}, dir, draft, dir, zeroed.Name, 0), s.SyncAll(ctx))
}

// createInStore makes a durable file that belongs to the owner of its directory, and that never moves to the pool.
func (s *Server) createInStore(ctx context.Context, dir Ino, name string, contents []byte) (err error) {
	parent, err := s.GetAttr(ctx, &Caller{}, dir)
	if err != nil {
		return err
	}
	owner := &Caller{UID: parent.Attr.UID, GID: parent.Attr.GID}
	e, h, _, err := s.Create(ctx, owner, dir, name, 0o600, syscall.O_WRONLY|syscall.O_EXCL)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, s.Release(ctx, h)) }()
	err = s.KeepInStore(ctx, e.Attr.Ino, true)
	if hasNoPool := errors.Is(err, errors.KindNotSupported); err != nil && !hasNoPool {
		return err
	}
	if _, err := s.Write(ctx, h, contents, 0, WriteOptions{}); err != nil {
		return err
	}
	return s.Fsync(ctx, h, false)
}
