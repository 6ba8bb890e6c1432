package fs

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/vocab/away"
	"dfs/lockserver"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

// world is a fake cluster.
type world struct {
	t     testing.TB
	disk  *fstest.Disk
	locks *fstest.Locks
	// walTarget is the size of records; 0: the default.
	walTarget int
	// idleFlush is that of the next sessions' logs.
	idleFlush time.Duration
	// onDurable, if set, runs after each record and before the next.
	onDurable func(wal.Gen)
	// onClerk, if set, gets each clerk before its session begins.
	onClerk func(*fstest.Clerk)
	// sink, if set, stands between the log and the store of the next session.
	sink func(*fstest.Store) wal.Sink
	// link, if set, is that of the next mounts.
	link progress.Link
	kept away.KeptOrphans // what collect spares
	// backend, if set, decorates the parts of the next sessions.
	backend func(*mount) Backend
}

// newWorld has a pool in the tests whose names begin with TestPool. Its mounts are far in those with FromAfar.
func newWorld(t testing.TB, capacity uint64) *world {
	w := &world{t: t, disk: fstest.NewDisk(capacity), locks: fstest.NewLocks()}
	if strings.HasPrefix(t.Name(), "TestPool") {
		w.disk.EnablePool(1 << 30)
	}
	if strings.Contains(t.Name(), "FromAfar") {
		w.link = progress.FixedLink{Distance: farTrip}
	}
	t.Cleanup(func() {
		if err := w.disk.Defect(); err != nil {
			t.Errorf("the store found: %v", err)
		}
	})
	return w
}

// mount is a server of the world with the parts of its session.
type mount struct {
	*Server
	t     testing.TB
	store *fstest.Store
	clerk *fstest.Clerk
	log   *wal.Writer
}

func (w *world) mount(o Options) *mount {
	w.t.Helper()
	if o.OrphanInterval == 0 {
		o.OrphanInterval = -1
	}
	if o.PageBytes == 0 {
		o.PageBytes = blockSize // that of the tests' fake kernels
	}
	if o.Logger == nil && testing.Verbose() {
		o.Logger = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	if o.Pool == nil {
		o.Pool = w.disk.PoolClient
	}
	o.Link = w.link
	s, err := New(o)
	if err != nil {
		w.t.Fatal(err)
	}
	m := &mount{Server: s, t: w.t}
	w.attach(m)
	return m
}

func (w *world) attach(m *mount) {
	w.t.Helper()
	m.store = w.disk.Open()
	m.clerk = w.locks.NewClerk(m.store, m.Server)
	if w.onClerk != nil {
		w.onClerk(m.clerk)
	}
	var sink wal.Sink = m.store
	if w.sink != nil {
		sink = w.sink(m.store)
	}
	log, err := wal.NewWriter(sink, wal.Options{RecordBytesTarget: w.walTarget, IdleFlush: w.idleFlush,
		OnDurable: w.onDurable})
	if err != nil {
		w.t.Fatal(err)
	}
	m.log = log
	store, clerk := m.store, m.clerk
	w.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		_ = m.Server.Close(ctx)
		_ = clerk.Close(ctx)
		store.Fence()
		_ = log.Close()
		store.Close()
	})
	be := Backend{Store: m.store, Clerk: m.clerk, Log: newSwitchedLog(log)}
	if w.backend != nil {
		be = w.backend(m)
	}
	if err := m.Attach(ctx, be); err != nil {
		w.t.Fatal(err)
	}
}

// close ends the mount as an unmount does.
func (m *mount) close() {
	m.t.Helper()
	if err := m.Server.Close(ctx); err != nil {
		m.t.Fatal(err)
	}
}

var (
	ctx  = context.Background()
	root = &Caller{}
)

func (m *mount) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// create makes a file and returns its inode and an O_RDWR handle.
func (m *mount) create(dir Ino, name string) (Ino, Handle) {
	m.t.Helper()
	e, h, _, err := m.Create(ctx, kernelCaller, dir, name, 0o644, syscall.O_RDWR)
	m.must(err)
	return e.Attr.Ino, h
}

func (m *mount) write(h Handle, data string, off uint64) {
	m.t.Helper()
	_, err := m.Write(ctx, h, []byte(data), off, WriteOptions{})
	m.must(err)
}

func (m *mount) read(h Handle, n int, off uint64) string {
	m.t.Helper()
	b := make([]byte, n)
	got, err := m.Read(ctx, h, b, off, ReadOptions{})
	m.must(err)
	return string(b[:got])
}

func (m *mount) names(dir Ino) map[string]Ino {
	m.t.Helper()
	h, err := m.OpenDir(ctx, root, dir)
	m.must(err)
	defer func() { _ = m.ReleaseDir(ctx, h) }()
	out := map[string]Ino{}
	m.must(m.ReadDir(ctx, h, 0, false, func(e DirEntry) bool {
		if e.Name != "." && e.Name != ".." {
			if _, twice := out[e.Name]; twice {
				m.t.Errorf("%q is listed twice", e.Name)
			}
			out[e.Name] = e.Ino
		}
		return true
	}))
	return out
}

func (m *mount) attr(ino Ino) Attr {
	m.t.Helper()
	e, err := m.GetAttr(ctx, root, ino)
	m.must(err)
	return e.Attr
}

func (m *mount) lookup(dir Ino, name string) Entry {
	m.t.Helper()
	e, err := m.Lookup(ctx, root, dir, name)
	m.must(err)
	return e
}

// want fails unless err is of the errno (0: none).
func want(t testing.TB, what string, err error, no syscall.Errno) {
	t.Helper()
	if got := errors.Errno(err); got != no {
		t.Errorf("%s: got %v (%v), want %v", what, got, err, no)
	}
}

// fsck runs the checker on the device.
func (w *world) fsck() *fsck.Report {
	w.t.Helper()
	var pooled fsck.PoolOptions
	if p := w.disk.Pool(); p != nil {
		w.checkMaps()
		pooled.Table = p.Table()
	}
	_, _, used := w.disk.Counts()
	count := uint64(used)
	rep, err := fsck.Check(ctx, w.disk.Checked(), fsck.Options{UsedBlocks: &count, Pool: pooled})
	if err != nil {
		w.t.Fatal(err)
	}
	if !rep.Clean() {
		var b strings.Builder
		_, _ = rep.WriteTo(&b)
		w.t.Errorf("fsck: %s", b.String())
	}
	return rep
}

// decorate makes the live session work through wrappers of its store and its clerk.
func (m *mount) decorate(store blockstore.Store, clerk lockserver.Clerk) {
	ss := m.cur.Load()
	if ss.prefetch.Rules().PreparesChanges { // waits for prefillInodes, which uses the old backend
		ino, err := ss.newInode(ctx)
		m.must(err)
		ss.inodes.Return(ino)
	}
	ss.be.Store, ss.be.Clerk = fstest.ThroughRead(store), clerk
}

// decorateLog makes the live session work through a wrapper of m.log.
func (m *mount) decorateLog(log wal.Log) { m.cur.Load().be.Log.(*switchedLog).to.Store(&log) }

// switchedLog is a log that a test can replace behind a session's queue.
type switchedLog struct{ to atomic.Pointer[wal.Log] }

func newSwitchedLog(log wal.Log) *switchedLog {
	l := new(switchedLog)
	l.to.Store(&log)
	return l
}

func (l *switchedLog) now() wal.Log                                 { return *l.to.Load() }
func (l *switchedLog) Admit(ctx context.Context, bytes int) error   { return l.now().Admit(ctx, bytes) }
func (l *switchedLog) Commit(op *wal.Op) (wal.Gen, error)           { return l.now().Commit(op) }
func (l *switchedLog) Expect(d time.Duration)                       { l.now().Expect(d) }
func (l *switchedLog) Flush(ctx context.Context, gen wal.Gen) error { return l.now().Flush(ctx, gen) }
func (l *switchedLog) Durable() wal.Gen                             { return l.now().Durable() }
func (l *switchedLog) LastIndex() uint64                            { return l.now().LastIndex() }

// usualKernel completes a fake Invalidator, so that the Server takes the paths of a mount.
type usualKernel struct{}

func (usualKernel) Knows(Ino) bool                     { return true }
func (usualKernel) MapsDirect() bool                   { return true }
func (usualKernel) RaiseSize(Ino, uint64)              {}
func (usualKernel) DrainReleases(context.Context, Ino) {}
