package fuse

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fs"
	"dfs/internal/base/errors"
)

// distantFS is a thin client whose one file is gone after each lookup, unless that lookup has kept it open.
type distantFS struct {
	*fakeFS
	slow      fs.Ino // its first GetAttr after an ESTALE takes longer than keepFor
	isSlowDue atomic.Bool
	handles   atomic.Int64
}

func (f *distantFS) Lookup(_ context.Context, c *fs.Caller, _ fs.Ino, _ string) (fs.Entry, error) {
	if c.Keep != nil {
		f.handles.Add(1)
		c.Keep(func() { f.handles.Add(-1) })
	}
	return fs.Entry{Attr: fs.Attr{Ino: fleetingFirst, Mode: syscall.S_IFREG | 0o644, Nlink: 1}}, nil
}

func (f *distantFS) GetAttr(ctx context.Context, c *fs.Caller, ino fs.Ino) (fs.Entry, error) {
	if ino == f.slow && f.isSlowDue.Swap(false) {
		time.Sleep(keepFor * 5 / 4)
	}
	if ino == fs.RootIno {
		return f.fakeFS.GetAttr(ctx, c, ino)
	}
	if f.handles.Load() == 0 {
		f.isSlowDue.Store(true)
		return fs.Entry{}, errors.Of(errors.KindStale)
	}
	return fs.Entry{Attr: fs.Attr{Ino: ino, Mode: syscall.S_IFREG | 0o644}}, nil
}

func (*distantFS) GetXattr(context.Context, *fs.Caller, fs.Ino, string) ([]byte, error) {
	return nil, errors.Of(errors.KindNoAttr)
}

func TestVanishedOnASlowLink(t *testing.T) {
	for name, slow := range map[string]fs.Ino{"before the lookup": fs.RootIno, "after the lookup": fleetingFirst} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := &distantFS{fakeFS: &fakeFS{}, slow: slow}
			m := mountFakeWith(t, f, Options{Uncached: true, DefaultPermissions: true})
			lstat(t, filepath.Join(m.Dir(), "busy"))
			for end := time.Now().Add(keepForMax / 2); f.handles.Load() != 0; time.Sleep(10 * time.Millisecond) {
				if time.Now().After(end) {
					t.Fatal("the file stays open after the call")
				}
			}
		})
	}
}

func TestVanishedKeepsNoFileForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, released := time.Now(), make(chan struct{})
		new(vanished).later(func() { close(released) }, func() bool { return true })
		<-released
		if took := time.Since(began); took != keepForMax {
			t.Errorf("the file was kept for %v", took)
		}
	})
}
