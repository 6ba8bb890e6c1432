package fileserver_test

import (
	"context"
	"syscall"
	"testing"

	"dfs/fileserver"
	"dfs/fs"
	"dfs/internal/base/errors"
)

// TestLeaderFreesOrphans: a session ends while it frees a large file, and no other file server runs.
// The space comes back without the grace period for open files, and the leader's own session leaves nothing.
func TestLeaderFreesOrphans(t *testing.T) {
	c, ctx := startSoloCluster(t), t.Context()
	f := c.fileServer()
	_, _, empty := c.counts()
	e, h, _, err := f.Create(ctx, nil, fs.RootIno, "big", 0o644, syscall.O_RDWR)
	noError(t, err)
	noError(t, f.Allocate(ctx, nil, h, 0, 8<<30, 0))
	noError(t, f.Release(ctx, h))
	noError(t, f.Unlink(ctx, nil, fs.RootIno, "big"))
	for err == nil {
		_, err = f.GetAttr(ctx, nil, e.Attr.Ino) // until the freeing has begun
	}
	if !errors.Is(err, errors.KindStale) {
		t.Fatal(err)
	}
	noError(t, f.SyncAll(ctx))
	clerk := f.Clerk()
	noError(t, clerk.Close(ctx))
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	_ = f.Close(cancelled) // its session is over
	if _, retired, used := c.counts(); retired != 1 || used < empty+1<<16 {
		t.Fatalf("the session left nothing to free: %d retired writers, %d blocks", retired, used)
	}
	c.await("the space to come back", fileserver.OrphanGrace-fileserver.RetiredPoll, func() bool {
		live, retired, used := c.counts()
		return live == 0 && retired == 0 && used == empty
	})
}

// TestOrderlyEndRetiresNobody: an ordinary unmount gives the leader no work.
func TestOrderlyEndRetiresNobody(t *testing.T) {
	c, ctx := startSoloCluster(t), t.Context()
	f := c.fileServer()
	_, h, _, err := f.Tmpfile(ctx, nil, fs.RootIno, 0o644, syscall.O_RDWR)
	noError(t, err)
	noError(t, f.Release(ctx, h))
	noError(t, f.Close(ctx))
	if live, retired, _ := c.counts(); live != 0 || retired != 0 {
		t.Errorf("%d live and %d retired writers", live, retired)
	}
}
