package fuse

import (
	"context"
	"reflect"
	"syscall"
	"testing"

	"dfs/fs"
	"dfs/fuse/internal/procfs"
	"dfs/internal/base/errors"
	"dfs/internal/fileserver/seam"
)

var (
	_ seam.FileSystem = (*fakeFS)(nil)
	_ seam.Kernel     = (*conn)(nil)
	_ seam.Task       = (*procfs.Task)(nil)
)

func TestCompleteFSGetsNoFallback(t *testing.T) {
	f := &struct{ seam.FileSystem }{}
	adapted := adaptFS(f)
	parts := reflect.ValueOf(adapted)
	for i := range parts.NumField() {
		if parts.Field(i).Elem().Type() != reflect.TypeOf(f) {
			t.Errorf("seam.FileSystem is no %v", parts.Field(i).Type())
		}
	}
}

// releasedFS has only the methods of fs.FileSystem. It returns the offsets that it gets.
type releasedFS struct{ fs.FileSystem }

func (releasedFS) Read(_ context.Context, _ fs.Handle, _ []byte, off uint64) (int, error) {
	return int(off), nil
}

func (releasedFS) WriteAs(_ context.Context, _ fs.Handle, _ []byte, off uint64, killPriv, atEnd bool) (uint64, error) {
	if killPriv || !atEnd {
		return 0, syscall.EINVAL
	}
	return off, nil
}

func TestReleasedFSIsAdapted(t *testing.T) {
	f, ctx := adaptFS(releasedFS{}), t.Context()
	if n, err := f.ReadIO(ctx, 1, nil, 7, fs.IOPages); n != 7 || err != nil {
		t.Errorf("ReadIO: %d, %v", n, err)
	}
	if at, err := f.WriteIO(ctx, 1, nil, 7, fs.IODirect, false, true); at != 7 || err != nil {
		t.Errorf("WriteIO: %d, %v", at, err)
	}
	if release, err := f.HoldNames(ctx, 1, 2); release != nil || err != nil {
		t.Errorf("HoldNames holds or fails: %v", err)
	}
	if err := f.SyncMount(ctx); errors.Errno(err) != syscall.ENOTSUP {
		t.Errorf("SyncMount: %v, so Sync would skip the fsync of the root", err)
	}
	f.VoidKernel()
	if !f.Shrunk(2) || f.Given(ctx, 2) != nil {
		t.Error("a shrink is ruled out, or an inode is refused")
	}
}
