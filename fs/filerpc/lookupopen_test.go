package filerpc_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
	"dfs/tests/support/filetest"
)

// lookupAndKeep returns a nil release if the file was not opened.
func lookupAndKeep(t *testing.T, r *filerpc.Remote, name string) (ino fs.Ino, release func()) {
	t.Helper()
	keeping := *root
	keeping.Keep = func(f func()) { release = f }
	e, err := r.Lookup(ctx, &keeping, fs.RootIno, name)
	must(t, err)
	return e.Attr.Ino, release
}

func TestKeptLinkOutlivesItsName(t *testing.T) {
	h := newHome(t)
	r := h.remote(ann)
	_, err := h.files.Symlink(ctx, root, h.ino["ann"], "link", "target")
	must(t, err)
	ino, release := lookupAndKeep(t, r, "link")
	_, _, err = r.Open(ctx, root, ino, 0)
	wantKind(t, "an ordinary open", err, errors.KindLoop)
	must(t, h.files.Unlink(ctx, root, h.ino["ann"], "link"))
	if target, err := r.Readlink(ctx, root, ino); err != nil || target != "target" {
		t.Fatalf("the kept link leads to %q: %v", target, err)
	}
	release()
	_, err = r.Readlink(ctx, root, ino)
	wantKind(t, "after the release", err, errors.KindStale)
}

func TestKeptLinkCannotBeWritten(t *testing.T) {
	h := newHome(t)
	target := strings.Repeat("x", layout.SymlinkMax)
	_, err := h.files.Symlink(ctx, root, h.ino["ann"], "link", target)
	must(t, err)
	s := h.raw(ann)
	id, _ := s.attach(1)
	opened, err := s.LookupOpen(ctx, &filepb.MakeRequest{Dir: 1, Name: []byte("link"), Client: id, Flags: ^uint32(0)})
	must(t, err)
	link := &filepb.Handle{Client: id, Number: opened.GetNumber()}
	_, err = s.Write(ctx, &filepb.WriteRequest{Handle: link, Data: []byte("y")})
	wantKind(t, "a write", err, errors.KindBadHandle)
	read, err := s.Read(ctx, &filepb.ReadRequest{Handle: link, Length: 1 << 16})
	if err != nil || string(read.GetData()) != target {
		t.Errorf("a read returns %d bytes, and not the target: %v", len(read.GetData()), err)
	}
}

func TestUnreadableFileIsFoundButNotKept(t *testing.T) {
	h := newHome(t)
	made, err := h.files.Mknod(ctx, root, h.ino["ann"], "private", 0o600, 0)
	must(t, err)
	if ino, release := lookupAndKeep(t, h.remote(ann), "private"); ino != made.Attr.Ino || release != nil {
		t.Errorf("found inode %d, want %d; kept: %v", ino, made.Attr.Ino, release != nil)
	}
}

// outrun is a file system whose next opens find their file removed.
type outrun struct {
	*fs.Server
	losses atomic.Int64
}

func (o *outrun) Open(ctx context.Context, c *fs.Caller, ino fs.Ino, flags uint32) (fs.Handle, fs.OpenInfo, error) {
	if o.losses.Add(-1) >= 0 {
		return 0, fs.OpenInfo{}, errors.Of(errors.KindStale)
	}
	return o.Server.Open(ctx, c, ino, flags)
}

func TestNodeLooksUpAgainUntilTheFileIsKept(t *testing.T) {
	files := &outrun{Server: newHome(t).files}
	open := func(context.Context) (filerpc.FileSystem, error) { return filetest.WithoutSnapshots(files), nil }
	h := &home{service: serve(t, filerpc.Options{Open: open, StopWait: 1})}
	r := h.remote(admin)
	for losses, isKept := range map[int64]bool{3: true, 1000: false} {
		files.losses.Store(losses)
		if _, release := lookupAndKeep(t, r, "secret"); (release != nil) != isKept {
			t.Errorf("with %d lost opens, kept is %v", losses, !isKept)
		}
	}
}
