package chain

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/restore"
	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/fsck"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/wire/snapshotpb"
	"dfs/lockserver"
	"dfs/tests/support/expect"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

var (
	ctx  = context.Background()
	root = &fs.Caller{}
)

var must = expect.NoError

var wantError = expect.Error

// world is a cluster in memory, whose snapshots are copies of its disk.
type world struct {
	t       testing.TB
	id      string
	disk    *fstest.Disk
	locks   *fstest.Locks
	mounts  []*mount
	list    []blockstore.Snapshot
	copies  map[blockstore.View]*fstest.Disk
	readers map[blockstore.View]*fstest.Store
	notices []string
	recall  func() error // of the last restore's grants
}

func newWorld(t testing.TB, capacity uint64) *world {
	w := &world{t: t, id: "one", disk: fstest.NewDisk(capacity), locks: fstest.NewLocks(),
		copies: map[blockstore.View]*fstest.Disk{}, readers: map[blockstore.View]*fstest.Store{}}
	t.Cleanup(func() { must(t, w.disk.Defect()) })
	return w
}

func (w *world) cluster() backup.Cluster {
	c := backup.Cluster{ID: w.id, Reader: w, Runs: noRuns{}, CreateSnapshot: w.create, RemoveSnapshot: w.remove}
	if p := w.disk.Pool(); p != nil {
		c.Pool = p
	}
	return c
}

func (w *world) reporter() flow.Reporter {
	return flow.Reporter{Notice: func(text string) { w.notices = append(w.notices, text) }}
}

func (w *world) wantNotice(text string) {
	w.t.Helper()
	if !strings.Contains(strings.Join(w.notices, "\n"), text) {
		w.t.Fatalf("no notice with %q in %q", text, w.notices)
	}
	w.notices = nil
}

func (w *world) create(ctx context.Context, name string) error {
	if _, err := backup.FindSnapshot(w.list, name); err == nil {
		return errors.Of(errors.KindExist)
	}
	for _, m := range w.mounts {
		must(w.t, m.SyncAll(ctx))
	}
	view, disk := blockstore.View(len(w.copies)+1), w.disk.Clone()
	store := disk.Open()
	w.t.Cleanup(store.Close)
	inodes, err := store.TakeInodes(ctx, 1)
	_, _, used := disk.Counts()
	w.copies[view], w.readers[view] = disk, store
	w.list = append(w.list, blockstore.Snapshot{View: view, Name: name, Time: time.Now(), UsedBlocks: uint64(used), NextInode: inodes.First})
	return err
}

func (w *world) remove(_ context.Context, name string) error {
	w.list = slices.DeleteFunc(w.list, func(s blockstore.Snapshot) bool { return s.Name == name })
	return nil
}

func (w *world) Snapshots(context.Context) ([]blockstore.Snapshot, error) {
	return slices.Clone(w.list), nil
}

func (w *world) At(v blockstore.View) blockstore.Reader { return w.readers[v] }

var blocksOf = fstest.BlocksOf

func (w *world) Changes(_ context.Context, from, to blockstore.View, after *blockstore.ChunkID) ([]blockstore.Change, *blockstore.ChunkID, error) {
	now := w.copies[to]
	if to == blockstore.Live {
		now = w.disk
	}
	page, next := fstest.Changes(w.copies[from], now, after)
	return page, next, nil
}

func (w *world) Diff(ctx context.Context, q blockstore.DiffQuery) (blockstore.DiffPage, error) {
	return fstest.Diff(ctx, w, q)
}

type session struct {
	store *fstest.Store
	clerk *fstest.Clerk
	log   *wal.Writer
}

func (w *world) open(holder lockserver.Holder) session {
	s := session{store: w.disk.Open()}
	s.clerk = w.locks.NewClerk(s.store, holder)
	var err error
	s.log, err = wal.NewWriter(s.store, wal.Options{})
	must(w.t, err)
	w.t.Cleanup(func() {
		s.store.Fence()
		_ = s.log.Close()
		s.store.Close()
	})
	return s
}

// restoreHolder is the holder of a restore's session.
type restoreHolder struct {
	lockserver.IdleHolder
	session
}

func (h *restoreHolder) Revoke(lockserver.LockID, lockserver.Mode) (uint64, bool, error) {
	err := h.log.Flush(ctx, 0)
	return h.log.LastIndex(), false, err
}

func (w *world) target() (_ restore.Target, end func()) {
	h := &restoreHolder{}
	h.session = w.open(h)
	fence := func(context.Context) error {
		for _, m := range w.mounts {
			m.clerk.End(errors.Of(errors.KindSessionEnded))
		}
		w.mounts = nil
		return nil
	}
	return restore.Target{Store: h.store, Clerk: h.clerk, Log: h.log, Reader: w, FenceOthers: fence,
		Pool: w.disk.PoolClient(h.clerk.Session()), OnRecall: func(f func() error) { w.recall = f }}, func() { h.clerk.End(nil) }
}

func (w *world) restore(source Source, keys ...string) error {
	target, end := w.target()
	defer end()
	_, err := restore.Run(ctx, target, Decoded(source, newDecoder(w.t, keys...)), w.reporter())
	return err
}

func newDecoder(t testing.TB, keys ...string) *archive.Decoder {
	identities, err := archive.ReadIdentities(keys)
	must(t, err)
	d, err := archive.NewDecoder(identities)
	must(t, err)
	return d
}

// noRuns keeps no record of runs.
type noRuns struct{}

func (noRuns) Last(context.Context, string) (*snapshotpb.BackupRun, error) { return nil, nil }
func (noRuns) Record(context.Context, *snapshotpb.BackupRun) error         { return nil }

// nextInChain takes a snapshot for the next backup in dir. base is the newest complete backup, or zero.
func (w *world) nextInChain(dir string) (name string, number int, base archive.Header) {
	w.t.Helper()
	must(w.t, os.MkdirAll(dir, 0o700))
	entries := expect.Value(List(dir)).Entries
	for _, e := range entries {
		if !e.Incomplete {
			base = e.Header
		}
	}
	name = fmt.Sprint("backup", len(w.copies)+1)
	must(w.t, w.create(ctx, name))
	return name, len(entries) + 1, base
}

// backup adds a backup of a new snapshot to the chain in dir.
func (w *world) backup(dir string, o Options) backup.Result {
	w.t.Helper()
	name, number, base := w.nextInChain(dir)
	o.Snapshot, o.Reporter = name, w.reporter()
	var out bytes.Buffer
	result, err := ToStream(ctx, w.cluster(), &out, base.Name, o)
	must(w.t, err)
	result.Number, result.Path = number, fileOf(dir, number, completeSuffix)
	must(w.t, os.WriteFile(result.Path, out.Bytes(), 0o600))
	return result
}

func chainAt(t testing.TB, dir, at string) []*Entry {
	t.Helper()
	l, err := List(dir)
	must(t, err)
	e, err := l.Find(at)
	must(t, err)
	chain, err := e.Chain()
	must(t, err)
	return chain
}

func (w *world) check() *fsck.Report {
	w.t.Helper()
	_, _, used := w.disk.Counts()
	o := fsck.Options{UsedBlocks: new(uint64(used))}
	if p := w.disk.Pool(); p != nil {
		o.Pool.Table = p.Table()
	}
	report, err := fsck.Check(ctx, w.disk.Checked(), o)
	must(w.t, err)
	if !report.Clean() {
		w.t.Fatalf("fsck: %v", report.Problems)
	}
	return report
}

// wantBlocks fails unless the disk is clean and equals want, apart from the orphan lists.
func (w *world) wantBlocks(want *fstest.Disk) {
	w.t.Helper()
	w.check()
	a, b := blocksOf(want), blocksOf(w.disk)
	for _, m := range []map[wal.Addr][]byte{a, b} {
		maps.DeleteFunc(m, func(a wal.Addr, _ []byte) bool { return layout.KindOfVDisk(a.VDisk) == layout.VDiskOrphans })
	}
	if !maps.EqualFunc(a, b, bytes.Equal) {
		w.t.Fatalf("the restored store has %d blocks that differ from the snapshot's %d", len(b), len(a))
	}
}

type mount struct {
	*fs.Server
	session
	t testing.TB
}

func (w *world) tryMount() (*mount, error) {
	server, err := fs.New(fs.Options{OrphanInterval: -1, CacheBytes: 16 << 20, ReserveBatch: 64, QuorumWait: 10 * time.Second,
		Pool: w.disk.PoolClient})
	must(w.t, err)
	m := &mount{Server: server, session: w.open(server), t: w.t}
	w.t.Cleanup(func() { _ = server.Close(ctx) })
	if err := server.Attach(ctx, fs.Backend{Store: m.store, Clerk: m.clerk, Log: m.log}); err != nil {
		if m.clerk.Held(lockserver.LockID(layout.RootIno)) != lockserver.None {
			w.t.Error("a refused mount keeps the root's lock, so the restore would wait for its lease")
		}
		m.clerk.End(err)
		return nil, err
	}
	w.mounts = append(w.mounts, m)
	return m, nil
}

func (w *world) mount() *mount {
	w.t.Helper()
	m, err := w.tryMount()
	must(w.t, err)
	return m
}

func (m *mount) ino(p string) fs.Ino {
	m.t.Helper()
	ino := fs.RootIno
	for name := range strings.FieldsFuncSeq(p, func(r rune) bool { return r == '/' }) {
		e, err := m.Lookup(ctx, root, ino, name)
		must(m.t, err)
		ino = e.Attr.Ino
	}
	return ino
}

func (m *mount) parent(p string) (fs.Ino, string) { return m.ino(path.Dir("/" + p)), path.Base(p) }

func (m *mount) mkdir(p string) {
	m.t.Helper()
	dir, name := m.parent(p)
	_, err := m.Mkdir(ctx, root, dir, name, 0o755)
	must(m.t, err)
}

func (m *mount) openFile(p string) fs.Handle {
	m.t.Helper()
	dir, name := m.parent(p)
	_, h, _, err := m.Create(ctx, root, dir, name, 0o644, syscall.O_RDWR)
	must(m.t, err)
	return h
}

func (m *mount) write(p string, offset uint64, data []byte) {
	m.t.Helper()
	h := m.openFile(p)
	_, err := m.Write(ctx, h, data, offset, fs.WriteOptions{})
	must(m.t, err)
	must(m.t, m.Release(ctx, h))
}

func (m *mount) allocate(p string, offset, length uint64, mode uint32) {
	m.t.Helper()
	h := m.openFile(p)
	must(m.t, m.Allocate(ctx, nil, h, offset, length, mode))
	must(m.t, m.Release(ctx, h))
}

func (m *mount) set(p string, attr fs.SetAttr) {
	m.t.Helper()
	_, err := m.SetAttr(ctx, root, m.ino(p), 0, attr)
	must(m.t, err)
}

func (m *mount) unlink(p string) {
	m.t.Helper()
	dir, name := m.parent(p)
	must(m.t, m.Unlink(ctx, root, dir, name))
}

func (m *mount) read(p string) []byte {
	m.t.Helper()
	e, err := m.GetAttr(ctx, root, m.ino(p))
	must(m.t, err)
	h, data := m.openFile(p), make([]byte, e.Attr.Size)
	for done := 0; done < len(data); {
		n, err := m.Read(ctx, h, data[done:min(len(data), done+1<<20)], uint64(done), fs.ReadOptions{})
		must(m.t, err)
		done += n
	}
	must(m.t, m.Release(ctx, h))
	return data
}

func random(seed byte, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b) // never fails
	return b
}
