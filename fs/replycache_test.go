package fs

import (
	"context"
	"testing"

	"dfs/internal/base/errors"
	"dfs/lockserver"
)

func TestForeignSessionIsNotLocked(t *testing.T) {
	w := newWorld(t, 1<<20)
	holder, service := w.mount(Options{}), w.mount(Options{})
	file, _ := holder.create(RootIno, "file")
	session, _, _, err := holder.OpenSession(ctx, [16]byte{1}, 0)
	holder.must(err)
	stranger := [16]byte{2}
	for _, ino := range []Ino{file, session} {
		if err := service.CloseSession(ctx, stranger, ino); !errors.Is(err, errors.KindStale) {
			t.Errorf("CloseSession: %v", err)
		}
		if got, _, _, err := service.OpenSession(ctx, stranger, ino); err != nil || got == ino {
			t.Errorf("OpenSession: %d, %v", got, err)
		}
		request := Request{Session: ino, Who: stranger, Generation: 1, Number: 1}
		if _, err := service.Once(ctx, request, func(context.Context) error { return nil }); err == nil {
			t.Error("Once succeeded")
		}
		if holder.clerk.Held(lockserver.LockID(ino)) != lockserver.Exclusive {
			t.Errorf("the lock of inode %d was revoked", ino)
		}
	}
}
