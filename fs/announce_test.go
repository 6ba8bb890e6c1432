package fs

import (
	"context"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

// subscribe gives the live session an outbox that is on.
func (m *mount) subscribe() {
	outbox := feed.NewOutbox(func() {})
	outbox.Obey(1)
	synctest.Wait()
	m.cur.Load().announce.outbox = outbox
}

// announced checks and returns the notices since its last call.
func (m *mount) announced(want ...string) []feed.Notice {
	m.t.Helper()
	notices := m.cur.Load().announce.outbox.TakeAll()
	var got []string
	for _, n := range notices {
		if !n.IsValid() {
			m.t.Errorf("invalid: %+v", n)
		}
		if n.IsDir() {
			n.At.Name += "/"
		}
		got = append(got, strings.TrimSpace(n.Kind.String()+" "+n.At.Name+" "+n.To.Name))
	}
	if !slices.Equal(got, want) {
		m.t.Fatalf("announced %q, want %q", got, want)
	}
	return notices
}

func (m *mount) mustEntry(e Entry, err error) Ino {
	m.t.Helper()
	m.must(err)
	return e.Attr.Ino
}

// withNotices starts with a subscriber, and with /f open for writing.
func withNotices(t *testing.T, test func(w *world, m *mount, ino Ino, h Handle)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<16)
		m := w.mount(Options{})
		m.subscribe()
		ino, h := m.create(RootIno, "f")
		m.announced("create f")
		test(w, m, ino, h)
	})
}

func TestAnnounceContents(t *testing.T) {
	withNotices(t, func(_ *world, m *mount, ino Ino, h Handle) {
		m.write(h, "data", 0)
		m.announced("modify f")
		m.must(m.Allocate(ctx, nil, h, 0, 8192, 0))
		m.announced("modify f")
		reader, _, err := m.Open(ctx, root, ino, syscall.O_RDONLY)
		m.must(err)
		m.read(reader, 4, 0) // sets the atime
		m.must(m.Release(ctx, reader))
		m.must(m.Flush(ctx, h, 0))
		m.announced()
		_, copied := m.create(RootIno, "g")
		_, err = m.CopyRange(ctx, nil, h, 0, copied, 0, 4)
		m.must(err)
		m.must(m.Release(ctx, h))
		m.announced("create g", "modify g", "close-write f")
		_, _, err = m.Open(ctx, root, ino, syscall.O_WRONLY|syscall.O_TRUNC)
		m.must(err)
		m.releaseKernelFiles()
		m.announced("modify f")
	})
}

func TestAnnounceAttributes(t *testing.T) {
	withNotices(t, func(_ *world, m *mount, ino Ino, _ Handle) {
		for change, want := range map[SetAttr][]string{
			{Mode: new(uint32)}:              {"attrib f"},
			{UID: new(uint32)}:               {"attrib f"},
			{AtimeNow: true, MtimeNow: true}: {"attrib f"},
			{MtimeNow: true}:                 {"modify f"},
			{Size: new(uint64)}:              {"modify f"},
			{AtimeNow: true}:                 nil,
		} {
			m.mustEntry(m.SetAttr(ctx, root, ino, 0, change))
			m.announced(want...)
		}
		m.must(m.SetXattr(ctx, root, ino, "user.a", nil, 0))
		m.must(m.SetXattr(ctx, root, RootIno, "user.a", nil, 0))
		m.must(m.RemoveXattr(ctx, root, ino, "user.a"))
		m.announced("attrib f", "attrib /", "attrib f")
	})
}

func TestAnnounceNames(t *testing.T) {
	withNotices(t, func(_ *world, m *mount, ino Ino, h Handle) {
		dir := m.mustEntry(m.Mkdir(ctx, root, RootIno, "d", 0o755))
		m.mustEntry(m.Symlink(ctx, root, dir, "s", "target"))
		fifo := m.mustEntry(m.Mknod(ctx, root, RootIno, "p", syscall.S_IFIFO, 0))
		want(m.t, "rmdir", m.Rmdir(ctx, root, RootIno, "d"), syscall.ENOTEMPTY)
		m.announced("create d/", "create s", "create p")
		m.must(m.Rename(ctx, root, dir, "s", RootIno, "f", unix.RENAME_EXCHANGE))
		m.write(h, "x", 0)
		m.announced("move s f", "move f s", "modify s")
		m.must(m.Rename(ctx, root, RootIno, "p", dir, "s", 0))
		m.write(h, "x", 0)
		m.must(m.Release(ctx, h))
		moved := feed.Notice{Kind: feed.Move, Type: syscall.S_IFIFO, Ino: uint64(fifo), Victim: uint64(ino),
			At: feed.Place{Dir: uint64(RootIno), Name: "p"}, To: feed.Place{Dir: uint64(dir), Name: "s"}}
		if got := m.announced("move p s")[0]; got != moved {
			m.t.Errorf("got %+v, want %+v", got, moved)
		}
		m.must(m.Unlink(ctx, root, dir, "s"))
		m.must(m.Rmdir(ctx, root, RootIno, "d"))
		m.announced("delete s", "delete d/")
	})
}

func TestAnnounceLinks(t *testing.T) {
	withNotices(t, func(_ *world, m *mount, ino Ino, h Handle) {
		m.mustEntry(m.Link(ctx, root, ino, RootIno, "g"))
		m.must(m.Unlink(ctx, root, RootIno, "g"))
		m.write(h, "x", 0)
		m.announced("create g", "delete g", "modify f")
		m.mustEntry(m.Link(ctx, root, ino, RootIno, "g"))
		m.must(m.Unlink(ctx, root, RootIno, "f"))
		m.must(m.Release(ctx, h))
		m.announced("create g", "delete f", "close-write g")
		e, h, _, err := m.Tmpfile(ctx, root, RootIno, 0o644, syscall.O_WRONLY)
		m.must(err)
		m.write(h, "x", 0)
		m.mustEntry(m.Link(ctx, root, e.Attr.Ino, RootIno, "t"))
		m.announced("create t")
		m.must(m.Release(ctx, h))
		m.announced("close-write t")
	})
}

func TestAnnounceUploads(t *testing.T) {
	for _, name := range []string{feed.BesidePrefix + "1", feed.UnfinishedPrefix + "1"} {
		withNotices(t, func(_ *world, m *mount, _ Ino, _ Handle) {
			_, h := m.create(RootIno, name)
			m.write(h, "x", 0)
			m.must(m.Release(ctx, h))
			m.must(m.Rename(ctx, root, RootIno, name, RootIno, "f", unix.RENAME_EXCHANGE))
			m.must(m.Unlink(ctx, root, RootIno, name))
			m.announced("delete f", "create f", "close-write f")
			ino, h := m.create(RootIno, name)
			m.must(m.Rename(ctx, root, RootIno, name, RootIno, "f", 0))
			m.announced("create f")
			listedBefore := entryAt{uint64(RootIno), name}
			m.mustEntry(m.cur.Load().plusEntry(ctx, listedBefore, uint64(ino), 0, true))
			m.must(m.Release(ctx, h))
			m.announced("close-write f")
		})
	}
}

func TestAnnounceUnknownNames(t *testing.T) {
	withNotices(t, func(w *world, _ *mount, ino Ino, _ Handle) {
		m := w.mount(Options{})
		m.subscribe()
		open := func() Handle {
			h, _, err := m.Open(ctx, root, ino, syscall.O_WRONLY)
			m.must(err)
			return h
		}
		m.must(m.SetXattr(ctx, root, ino, "user.a", nil, 0))
		m.announced("gap")
		m.must(m.Release(ctx, open()))
		m.announced("gap")
		h := open()
		m.write(h, "x", 0)
		m.announced("gap")
		m.write(h, "x", 1)
		m.announced()
		m.lookup(RootIno, "f")
		m.must(m.Release(ctx, h))
		m.announced("gap", "close-write f")
	})
}

func TestAnnounceCloseInALaterSession(t *testing.T) {
	withNotices(t, func(w *world, m *mount, _ Ino, whole Handle) {
		_, damaged := m.create(RootIno, "g")
		m.must(m.SyncAll(ctx))
		m.store.Hold(true)
		m.write(damaged, "lost", 0)
		m.store.Fence()
		m.clerk.End(errors.Of(errors.KindSessionEnded))
		w.attach(m)
		m.subscribe()
		want(m.t, "close", m.Flush(ctx, damaged, 0), syscall.EIO)
		_ = m.Release(ctx, damaged)
		m.must(m.Release(ctx, whole))
		m.announced("close-write f")
	})
}

func TestAnnounceNoCloseForAFailedCreate(t *testing.T) {
	withNotices(t, func(_ *world, m *mount, _ Ino, _ Handle) {
		m.clerk.SetLease(func() time.Duration {
			if isCommitted := len(m.handles.inodes()) > 1; isCommitted {
				return 0
			}
			return time.Hour
		})
		short, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if _, _, _, err := m.Create(short, root, RootIno, "g", 0o644, syscall.O_WRONLY); err == nil {
			m.t.Error("a create has succeeded without a lease")
		}
		m.announced("create g")
	})
}

func TestAnnounceNoMoveToThePool(t *testing.T) {
	withPool(t, 64, 1024, func(_ *testing.T, f *pooledFile) {
		f.subscribe()
		f.must(f.put(0, 150*blockSize)) // too small to go to the pool at once
		f.announced("modify f")
		f.wantPooled(150)
		f.announced()
	})
}
