package fuse

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

// namingFS is fakeFS whose names can be changed, with a directory "dir". It notes what is asked of it.
type namingFS struct {
	fakeFS
	asked sync.Mutex
	list  []string
	fail  error // of SyncAll
	lost  error // of ReleaseDir
}

func (f *namingFS) did(what string) error {
	f.asked.Lock()
	defer f.asked.Unlock()
	f.list = append(f.list, what)
	return nil
}

func (f *namingFS) took() []string {
	f.asked.Lock()
	defer f.asked.Unlock()
	list := f.list
	f.list = nil
	return list
}

func (f *namingFS) made(mode uint32) (fs.Entry, error) {
	return fs.Entry{Attr: fs.Attr{Ino: 99, Mode: mode, Nlink: 1}}, f.did("change")
}

func (f *namingFS) Lookup(ctx context.Context, c *fs.Caller, dir fs.Ino, name string) (fs.Entry, error) {
	if name == "dir" {
		return fs.Entry{Attr: fs.Attr{Ino: 98, Mode: syscall.S_IFDIR | 0o755, Nlink: 2}}, nil
	}
	return f.fakeFS.Lookup(ctx, c, dir, name)
}

func (f *namingFS) Create(context.Context, *fs.Caller, fs.Ino, string, uint32, uint32) (fs.Entry, fs.Handle, fs.OpenInfo, error) {
	e, err := f.made(syscall.S_IFREG)
	return e, 7, fs.OpenInfo{}, err
}
func (f *namingFS) Mknod(context.Context, *fs.Caller, fs.Ino, string, uint32, uint32) (fs.Entry, error) {
	return f.made(syscall.S_IFIFO)
}
func (f *namingFS) Mkdir(context.Context, *fs.Caller, fs.Ino, string, uint32) (fs.Entry, error) {
	return f.made(syscall.S_IFDIR)
}
func (f *namingFS) Symlink(context.Context, *fs.Caller, fs.Ino, string, string) (fs.Entry, error) {
	return f.made(syscall.S_IFLNK)
}
func (f *namingFS) Link(context.Context, *fs.Caller, fs.Ino, fs.Ino, string) (fs.Entry, error) {
	e, err := f.made(syscall.S_IFREG)
	e.Attr.Ino = 1001
	return e, err
}
func (f *namingFS) Unlink(context.Context, *fs.Caller, fs.Ino, string) error { return f.did("change") }
func (f *namingFS) Rmdir(context.Context, *fs.Caller, fs.Ino, string) error  { return f.did("change") }
func (f *namingFS) Rename(context.Context, *fs.Caller, fs.Ino, string, fs.Ino, string, uint32) error {
	return f.did("change")
}
func (f *namingFS) Flush(context.Context, fs.Handle, uint64) error { return nil }
func (f *namingFS) SetEnding(fs.Handle, feed.Ending)               {}
func (f *namingFS) Release(context.Context, fs.Handle) error       { return nil }
func (f *namingFS) OpenDir(context.Context, *fs.Caller, fs.Ino) (fs.Handle, error) {
	return 8, f.did("open")
}
func (f *namingFS) ReleaseDir(context.Context, fs.Handle) error {
	_ = f.did("close")
	f.asked.Lock()
	defer f.asked.Unlock()
	return f.lost
}
func (f *namingFS) SyncAll(context.Context) error {
	_ = f.did("sync")
	f.asked.Lock()
	defer f.asked.Unlock()
	return f.fail
}

// FsyncDir tells of what was lost before the directory was opened.
func (f *namingFS) FsyncDir(context.Context, fs.Handle) error { return errors.Of(errors.KindIO) }

// TestNamesSync: with the mount options sync and dirsync each change of names is durable before it is answered. It fails if it is lost, and not for
// what was lost before it.
func TestNamesSync(t *testing.T) {
	changes := map[string]func(dir string) error{
		"mkdir":   func(dir string) error { return unix.Mkdir(dir+"/a", 0o755) },
		"mknod":   func(dir string) error { return unix.Mknod(dir+"/b", unix.S_IFIFO|0o644, 0) },
		"symlink": func(dir string) error { return unix.Symlink("x", dir+"/c") },
		"link":    func(dir string) error { return unix.Link(dir+"/1", dir+"/d") },
		"rename":  func(dir string) error { return unix.Rename(dir+"/1", dir+"/e") },
		"unlink":  func(dir string) error { return unix.Unlink(dir + "/2") },
		"rmdir":   func(dir string) error { return unix.Rmdir(dir + "/dir") },
		"create": func(dir string) error {
			fd, err := unix.Open(dir+"/f", unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY, 0o644)
			if err == nil {
				_ = unix.Close(fd)
			}
			return err
		},
	}
	for _, flag := range []uintptr{0, unix.MS_SYNCHRONOUS, unix.MS_DIRSYNC} {
		f := &namingFS{}
		m := mountFakeWith(t, f, Options{MountFlags: flag})
		for name, change := range changes {
			eio := errors.Of(errors.KindIO)
			for _, fail := range [][2]error{{}, {eio, nil}, {nil, eio}} {
				f.asked.Lock()
				f.fail, f.lost = fail[0], fail[1]
				f.asked.Unlock()
				err := change(m.Dir())
				got, want := f.took(), []string{"change"}
				if flag != 0 {
					want = []string{"open", "change", "sync", "close"}
				}
				if len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
					t.Errorf("%s, flags %#x: asked for %q, want %q", name, flag, got, want)
				}
				if failed := flag != 0 && fail != [2]error{}; (err != nil) != failed {
					t.Errorf("%s, flags %#x: %v, want an error: %v", name, flag, err, failed)
				}
			}
		}
	}
}

// TestNamesOfAnNFSServerSync runs a shell under two names, on a mount without options.
func TestNamesOfAnNFSServerSync(t *testing.T) {
	for program, want := range map[string]bool{"ganesha.nfsd": true, "smbd": false} {
		f, shell := &namingFS{}, filepath.Join(t.TempDir(), program)
		m := mountFakeWith(t, f, Options{})
		if err := os.Symlink("/bin/sh", shell); err != nil {
			t.Fatal(err)
		}
		cmd := &exec.Cmd{Path: shell, Args: []string{"sh", "-c", `: >"$0"/f`, m.Dir()}}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if got := f.took(); !slices.Contains(got, "change") || slices.Contains(got, "sync") != want {
			t.Errorf("%s has asked for %q; want a sync: %v", program, got, want)
		}
	}
}
