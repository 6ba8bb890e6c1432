package fs

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

// cutSink is a link to the store that can be cut.
type cutSink struct {
	store *fstest.Store

	mu      sync.Mutex
	acked   int // records that still pass; negative: all
	applied int // held records that reach the store just before the fence, without an acknowledgement
	held    []heldRecord
}

type heldRecord struct {
	record []byte
	done   func(uint64, error)
}

func (*cutSink) OnRelease(func([]byte)) {}

func (s *cutSink) Submit(record []byte, done func(uint64, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.acked == 0 {
		s.held = append(s.held, heldRecord{record, done})
		return
	}
	s.acked--
	s.store.Submit(record, done)
}

func (s *cutSink) cut(acked, applied int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.acked, s.applied = acked, applied
}

// catchUp lets the held records pass. The link stays cut.
func (s *cutSink) catchUp() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.held {
		s.store.Submit(r.record, r.done)
	}
	s.held = nil
}

func (s *cutSink) takeHeld() []heldRecord {
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.held
	s.held = nil
	return held
}

// refuse fails the held records, as the store does after a fence.
func (s *cutSink) refuse() {
	for _, r := range s.takeHeld() {
		r.done(0, errors.Of(errors.KindDeadWriter))
	}
}

// laptop is a mount that rescues.
type laptop struct {
	*mount
	w    *world
	link *cutSink
	logs *lockedBuffer
	away.Rescue
}

// withLaptop runs a test in virtual time, with a store of so many blocks.
func withLaptop(t *testing.T, blocks uint64, o Options, test func(*testing.T, *laptop)) {
	synctest.Test(t, func(t *testing.T) {
		l := newLaptop(newWorld(t, blocks), o)
		test(t, l)
		l.must(l.SyncAll(ctx))
		time.Sleep(time.Minute)
		l.w.fsck()
	})
}

func newLaptop(w *world, o Options) *laptop {
	l := &laptop{w: w, logs: &lockedBuffer{}}
	o.Logger, o.Pool, o.PageBytes = slog.New(slog.NewTextHandler(l.logs, nil)), w.disk.PoolClient, blockSize
	o.OrphanInterval, o.ReserveBatch = time.Second, 64
	o.Rescue = &away.RescueOptions{Host: "laptop"}
	s, err := New(o)
	if err != nil {
		w.t.Fatal(err)
	}
	l.Rescue = s.Rescuer()
	l.mount = &mount{Server: s, t: w.t}
	l.resume(-1, 0)
	return l
}

// resume opens a session whose link is cut after some records.
func (l *laptop) resume(acked, applied int) {
	l.w.sink = func(store *fstest.Store) wal.Sink {
		l.link = &cutSink{store: store, acked: acked, applied: applied}
		return l.link
	}
	l.w.attach(l.mount)
	l.w.sink = nil
}

// leave makes all changes durable, and cuts the link.
func (l *laptop) leave() {
	l.must(l.SyncAll(ctx))
	l.link.cut(0, 0)
}

// fence ends the session after a lease.
func (l *laptop) fence() {
	time.Sleep(10 * time.Second)
	l.link.mu.Lock()
	held, applied := l.link.held, l.link.applied
	l.link.held = nil
	l.link.mu.Unlock()
	for _, r := range held[:min(applied, len(held))] {
		l.store.Submit(r.record, func(uint64, error) {})
	}
	synctest.Wait()
	l.clerk.End(errors.Of(errors.KindSessionEnded))
	for _, r := range held {
		r.done(0, errors.Of(errors.KindDeadWriter))
	}
}

// comeBack opens a session, and returns the rescued files by their paths below the folders of the losses.
func (l *laptop) comeBack() map[string]string {
	l.t.Helper()
	l.resume(-1, 0)
	return l.rescued()
}

func (l *laptop) rescued() map[string]string {
	l.t.Helper()
	time.Sleep(time.Minute)
	if state := l.RescueState(); state.Waiting.Count > 0 {
		l.t.Fatalf("the rescue has not finished: %+v", state)
	}
	files := map[string]string{}
	for path, ino := range l.files(RootIno) {
		if names := strings.SplitN(path, "/", 4); strings.HasPrefix(path, away.RescueFolder) && len(names) == 4 {
			if _, twice := files[names[3]]; twice {
				l.t.Errorf("%s was rescued twice", names[3])
			}
			files[names[3]] = l.contentsOf(ino)
		}
	}
	return files
}

// files returns the regular files below a directory, by their paths.
func (m *mount) files(dir Ino) map[string]Ino {
	files := map[string]Ino{}
	for name, ino := range m.names(dir) {
		switch m.attr(ino).Mode & typeMask {
		case syscall.S_IFREG:
			files[name] = ino
		case syscall.S_IFDIR:
			for path, file := range m.files(ino) {
				files[name+"/"+path] = file
			}
		}
	}
	return files
}

func (m *mount) contentsOf(ino Ino) (data string) {
	m.openAs(root, ino, syscall.O_RDONLY, func(h Handle) { data = m.read(h, int(min(m.attr(ino).Size, 64<<20)), 0) })
	return data
}

func (m *mount) withOpen(ino Ino, f func(Handle)) {
	m.t.Helper()
	m.openAs(root, ino, syscall.O_RDWR, f)
}

func (m *mount) openAs(c *Caller, ino Ino, flags uint32, f func(Handle)) {
	m.t.Helper()
	h, _, err := m.Open(ctx, c, ino, flags|syscall.O_NOATIME)
	m.must(err)
	f(h)
	m.must(m.Release(ctx, h))
}

func (m *mount) writeAt(ino Ino, data string, off uint64) {
	m.t.Helper()
	m.withOpen(ino, func(h Handle) { m.write(h, data, off) })
}

// saveAs makes a closed file.
func (m *mount) saveAs(c *Caller, dir Ino, name, data string) Ino {
	m.t.Helper()
	e, err := m.Mknod(ctx, c, dir, name, 0o644, 0)
	m.must(err)
	m.writeAt(e.Attr.Ino, data, 0)
	return e.Attr.Ino
}

func (m *mount) mkdirAs(c *Caller, dir Ino, name string, mode uint32) Ino {
	m.t.Helper()
	e, err := m.Mkdir(ctx, c, dir, name, mode)
	m.must(err)
	return e.Attr.Ino
}

func (m *mount) resolve(path string) Attr {
	m.t.Helper()
	at := m.attr(RootIno)
	for name := range strings.SplitSeq(strings.Trim(path, "/"), "/") {
		at = m.lookup(at.Ino, name).Attr
	}
	return at
}

// asRival runs f on another mount.
func (l *laptop) asRival(f func(*mount)) {
	rival := l.w.mount(Options{ReserveBatch: 64})
	f(rival)
	rival.close()
}

// forget makes the laptop forget what it has cached of an inode.
func (l *laptop) forget(ino Ino) { l.must(l.clerk.GiveBack(ctx, (&node{ino: uint64(ino)}).id())) }

func wantFiles(t testing.TB, got, want map[string]string) {
	t.Helper()
	if names := slices.Sorted(maps.Keys(got)); !slices.Equal(names, slices.Sorted(maps.Keys(want))) {
		t.Fatalf("the files are %q, want %q", names, slices.Sorted(maps.Keys(want)))
	}
	for name := range want {
		if got[name] != want[name] {
			t.Errorf("%s has %d bytes %.20q, want %d bytes %.20q", name, len(got[name]), got[name], len(want[name]), want[name])
		}
	}
}
