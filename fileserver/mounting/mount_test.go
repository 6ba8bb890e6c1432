package mounting

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fuse"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
	"dfs/tests/support/machine"
)

// unflushable is a file system whose changes reach no majority of the nodes.
type unflushable struct{ fileSystem }

func (unflushable) SyncAll(context.Context) error           { return errors.Of(errors.KindTimeout) }
func (unflushable) WriteBackMappings(context.Context) error { return nil }
func (unflushable) SaveUnsent() away.Unsent                 { return away.Unsent{} }
func (unflushable) UpdateCopy() away.CopyState              { return away.CopyState{} }
func (unflushable) Close(context.Context) error             { return nil }
func (unflushable) LeaseLeft() time.Duration                { return 0 }
func (unflushable) unsaved() away.Unsaved                   { return away.Unsaved{} }

// TestStopWithoutFlush: a mount that is told to end and cannot flush says so, and leaves no dead mount point behind.
func TestStopWithoutFlush(t *testing.T) {
	machine.Need(t, machine.FUSE)
	m, err := fuse.New(t.TempDir(), unflushable{}, fuse.Options{Source: "unflushable", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	stop()
	mount := &Mount{kernel: m, fs: unflushable{}, log: slog.New(slog.DiscardHandler)}
	if err := mount.Wait(ctx); !errors.Is(err, errors.KindTimeout) {
		t.Errorf("the end of the mount: %v", err)
	}
	if fuse.Mounted(m.Dir()) {
		t.Error("it is still mounted")
		_ = unix.Unmount(m.Dir(), unix.MNT_DETACH)
	}
}
