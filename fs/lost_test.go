package fs

import (
	"bytes"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"dfs/internal/base/errors"
)

// lockedBuffer is a log that several write.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) lines(with string) (out []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.b.String()) {
		if strings.Contains(line, with) {
			out = append(out, strings.TrimSpace(line))
		}
	}
	return out
}

// TestLostByName: what a session's end has lost is logged with its path, however the file was met.
func TestLostByName(t *testing.T) {
	w := newWorld(t, 1<<20)
	log := &lockedBuffer{}
	m := w.mount(Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
	e, err := m.Mkdir(ctx, root, RootIno, "dir", 0o755)
	m.must(err)
	dir := e.Attr.Ino
	_, made := m.create(dir, "made")
	_, moved := m.create(dir, "old name")
	m.must(m.Rename(ctx, root, dir, "old name", RootIno, "moved", 0))
	m.create(dir, "saved")
	m.must(m.SyncAll(ctx))
	found, _, err := m.Open(ctx, kernelCaller, m.lookup(dir, "saved").Attr.Ino, syscall.O_RDWR)
	m.must(err)
	_, nameless, _, err := m.Tmpfile(ctx, root, dir, 0o600, syscall.O_RDWR)
	m.must(err)
	m.must(m.SyncAll(ctx))
	check := func(lost ...string) {
		t.Helper()
		m.clerk.End(errors.Of(errors.KindSessionEnded))
		w.attach(m)
		lines := log.lines("unsaved changes of a file are lost")
		for _, name := range lost {
			if !slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, `file="`+name+"(inode ") }) {
				t.Errorf("the log does not name %s: %q", name, lines)
			}
		}
		if len(lines) != len(lost) {
			t.Errorf("%d files are told lost, want %d: %q", len(lines), len(lost), lines)
		}
		log.mu.Lock()
		log.b.Reset()
		log.mu.Unlock()
	}
	m.store.Hold(true)
	for _, h := range []Handle{made, moved, nameless} {
		m.write(h, "lost", 0)
	}
	check("/dir/made ", "/moved ", "")
	// The next session has met none of them; a descriptor that was open all the time knows its name, the directory's is met anew.
	m.store.Hold(true)
	m.write(found, "lost", 0)
	check("…/saved ")
	m.lookup(RootIno, "dir")
	m.store.Hold(true)
	want(t, "the loss", m.Fsync(ctx, found, false), syscall.EIO)
	m.write(found, "lost", 0)
	check("/dir/saved ")
}

// TestLostMany: the end of a session with more lost files than anybody reads is told in a bounded number of lines.
func TestLostMany(t *testing.T) {
	w := newWorld(t, 1<<20)
	log := &lockedBuffer{}
	m := w.mount(Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
	m.store.Hold(true)
	for i := range lostLogMax + 50 {
		_, h := m.create(RootIno, fmt.Sprint("f", i))
		m.must(m.Release(ctx, h))
	}
	m.clerk.End(errors.Of(errors.KindSessionEnded))
	if n := len(log.lines("unsaved changes of a file are lost")); n != lostLogMax {
		t.Errorf("%d lines, want %d", n, lostLogMax)
	}
	if more := log.lines("more=51"); len(more) != 1 { // the root is one
		t.Errorf("the rest is not told: %q", more)
	}
}

// TestLossIsToldLater: what was lost while nobody had the file open is told to whoever fsyncs it, or the root, next. What a descriptor has told is not told again.
func TestLossIsToldLater(t *testing.T) {
	w := newWorld(t, 1<<20)
	m := w.mount(Options{})
	dir, err := m.OpenDir(ctx, kernelCaller, RootIno)
	m.must(err)
	lose := func(closed bool) (Ino, Handle) {
		ino, h := m.create(RootIno, fmt.Sprintf("%p", m.store))
		m.must(m.SyncAll(ctx))
		m.store.Hold(true)
		m.write(h, "lost", 0)
		if closed {
			m.must(m.Release(ctx, h))
		}
		m.clerk.End(errors.Of(errors.KindSessionEnded))
		w.attach(m)
		return ino, h
	}
	lose(true)
	want(t, "fsync of the root", m.FsyncDir(ctx, dir), syscall.EIO)
	want(t, "fsync of the root, the loss having been told", m.FsyncDir(ctx, dir), 0)

	ino, _ := lose(true)
	h, _, err := m.Open(ctx, kernelCaller, ino, syscall.O_RDONLY)
	m.must(err)
	want(t, "fsync of the file", m.Fsync(ctx, h, false), syscall.EIO)
	want(t, "fsync of the file, the loss having been told", m.Fsync(ctx, h, false), 0)
	want(t, "fsync of the root, the loss having been told", m.FsyncDir(ctx, dir), 0)

	_, h = lose(false)
	want(t, "close of a descriptor that was open", m.Flush(ctx, h, 0), syscall.EIO)
	want(t, "its release", m.Release(ctx, h), 0)
	want(t, "fsync of the root, the loss having been told", m.FsyncDir(ctx, dir), 0)

	// Each child process closes a copy of the descriptor, and tells nobody what came of that.
	_, h = lose(false)
	want(t, "close of a copy", m.Flush(ctx, h, 1), syscall.EIO)
	want(t, "close of another copy", m.Flush(ctx, h, 2), syscall.EIO)
	want(t, "fsync of the root after that", m.FsyncDir(ctx, dir), syscall.EIO)
	want(t, "fsync of the file after that", m.Fsync(ctx, h, false), syscall.EIO)
	want(t, "close, the loss having been told", m.Flush(ctx, h, 0), 0)

	_, h = lose(false)
	inUse, err := m.handles.get(h)
	m.must(err)
	want(t, "close", m.Flush(ctx, h, 0), syscall.EIO)
	m.must(m.Release(ctx, h))
	want(t, "an fsync that the release has overtaken, as at the server's end", m.fsync(ctx, inUse), syscall.EIO)
}

// TestLossSinceOpen: between opening a directory and closing it a change of names is made durable, as a mount with the option dirsync does. That tells of
// the loss of this change, and of none before.
func TestLossSinceOpen(t *testing.T) {
	w := newWorld(t, 1<<20)
	m := w.mount(Options{})
	change := func(name string, lose bool) (synced, closed error) {
		t.Helper()
		dir, err := m.OpenDir(ctx, kernelCaller, RootIno)
		m.must(err)
		m.store.Hold(lose)
		_, err = m.Mkdir(ctx, root, RootIno, name, 0o755)
		m.must(err)
		if lose {
			m.clerk.End(errors.Of(errors.KindSessionEnded))
			w.attach(m)
		}
		return m.SyncAll(ctx), m.ReleaseDir(ctx, dir)
	}
	synced, closed := change("lost", true)
	want(t, "syncing after the loss", synced, 0)
	want(t, "closing the directory", closed, syscall.EIO)
	synced, closed = change("kept", false)
	want(t, "syncing after another change", synced, 0)
	want(t, "closing the directory after that", closed, 0)
}

// TestFsyncBesideTheLoss: an fsync that begins as the session ends does not succeed for what that has lost.
func TestFsyncBesideTheLoss(t *testing.T) {
	w := newWorld(t, 1<<20)
	m := w.mount(Options{})
	_, h := m.create(RootIno, "f")
	m.must(m.SyncAll(ctx))
	m.store.Hold(true)
	m.write(h, "lost", 0)
	open, err := m.handles.get(h)
	m.must(err)
	m.handles.mu.Lock() // the descriptors are not marked yet
	var ended sync.WaitGroup
	ended.Go(func() { m.clerk.End(errors.Of(errors.KindSessionEnded)) })
	for m.Live() {
		runtime.Gosched()
	}
	synced := make(chan error, 1)
	go func() { synced <- m.fsync(ctx, open) }()
	for range 1000 { // it waits for the next session by then, mostly
		runtime.Gosched()
	}
	m.handles.mu.Unlock()
	ended.Wait()
	w.attach(m)
	want(t, "fsync", <-synced, syscall.EIO)
}
