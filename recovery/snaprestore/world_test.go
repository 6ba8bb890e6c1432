package snaprestore

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/fsck"
	"dfs/fs/fsimage/logical"
	"dfs/lockserver"
	"dfs/pool/slot"
	"dfs/tests/support/expect"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

var (
	ctx  = context.Background()
	must = expect.NoError
)

// world is a cluster in memory with one mount. Its pool frees nothing, as if a snapshot held every slot.
type world struct {
	*mount
	disk      *fstest.Disk
	locks     *fstest.Locks
	snapshots *fstest.Snapshots
}

func newWorld(t *testing.T, storeBlocks, poolBlocks uint64) *world {
	disk := fstest.NewDisk(storeBlocks)
	disk.EnablePool(poolBlocks)
	return worldOn(t, disk)
}

func worldOn(t *testing.T, disk *fstest.Disk) *world {
	w := &world{disk: disk, locks: fstest.NewLocks(), snapshots: fstest.NewSnapshots(disk)}
	w.mount = w.attach(t)
	t.Cleanup(w.close)
	return w
}

func roomyWorld(t *testing.T) *world { return newWorld(t, 1<<20, 1<<22) }

type mount struct {
	*fs.Server
	t     *testing.T
	close func()
}

// cachedInodes is so low that the mounts forget files.
const cachedInodes = 16

// discarding hears of no revoke of a lock that it has discarded, as with the real clerk.
type discarding struct {
	*fs.Server
	discarded sync.Map
}

func (d *discarding) PrepareRevoke(id lockserver.LockID, to lockserver.Mode) {
	if _, isDiscarded := d.discarded.Load(id); !isDiscarded {
		d.Server.PrepareRevoke(id, to)
	}
}

func (d *discarding) Revoke(id lockserver.LockID, to lockserver.Mode) (index uint64, open bool, err error) {
	if index, isDiscarded := d.discarded.LoadAndDelete(id); isDiscarded {
		return index.(uint64), false, nil
	}
	return d.Server.Revoke(id, to)
}

// attach opens a session whose log puts each operation into a record of its own.
func (w *world) attach(t *testing.T) *mount {
	server, err := fs.New(fs.Options{OrphanInterval: -1, CacheBytes: 16 << 20, CacheInodes: cachedInodes, ReserveBatch: 16,
		NoAtime: true, Pool: w.disk.PoolClient})
	must(t, err)
	store, holder := w.disk.Open(), &discarding{Server: server}
	clerk := w.locks.NewClerk(store, holder)
	clerk.OnDiscard = func(ino, index uint64) { holder.discarded.Store(lockserver.LockID(ino), index) }
	log, err := wal.NewWriter(store, wal.Options{RecordBytesTarget: 1})
	must(t, err)
	must(t, server.Attach(ctx, fs.Backend{Store: store, Clerk: clerk, Log: log}))
	isClosed := false
	return &mount{Server: server, t: t, close: func() {
		if !isClosed {
			isClosed = true
			must(t, server.Close(ctx))
			must(t, clerk.GiveBack(ctx, lockserver.LockRename)) // the fake's Close keeps it, and a closed log cannot give it up
			must(t, clerk.Close(ctx))
			store.Fence()
			_ = log.Close()
			store.Close()
			must(t, w.disk.Defect())
		}
	}}
}

func (w *world) snapshot() blockstore.View {
	must(w.t, w.SyncAll(ctx))
	return w.snapshots.Create("")
}

// plan takes a snapshot of the present, and compares it with old.
func (w *world) plan(old blockstore.View, opt Options) (*Restorer, error) {
	opt.Store, opt.Old, opt.Now = logical.Store{Reader: w.snapshots, Pool: w.disk.Pool()}, old, w.snapshot()
	return Plan(ctx, opt)
}

func (w *world) run(r *Restorer) (Report, error) {
	job := w.attach(w.t)
	defer job.close()
	return r.Run(ctx, job.Server)
}

func (w *world) restore(old blockstore.View, opt Options) Report {
	w.t.Helper()
	r, err := w.plan(old, opt)
	must(w.t, err)
	must(w.t, r.CheckRoom(ctx, Room{}))
	report, err := w.run(r)
	must(w.t, err)
	w.check()
	return report
}

func (w *world) check() {
	w.t.Helper()
	must(w.t, w.SyncAll(ctx))
	disk := w.disk.Clone()
	_, _, used := disk.Counts()
	opt := fsck.Options{UsedBlocks: new(uint64(used))}
	opt.Pool.Table = disk.Pool().Table()
	report, err := fsck.Check(ctx, disk.Checked(), opt)
	must(w.t, err)
	if !report.Clean() {
		w.t.Fatalf("fsck: %v", report.Problems)
	}
}

// pooledBlocks counts the blocks that have ever been written to the pool.
func (w *world) pooledBlocks() uint64 {
	must(w.t, w.SyncAll(ctx))
	table := w.disk.Pool().Table()
	return table.LiveBlocks + table.DroppedBlocks
}

func (m *mount) find(p string) (attr fs.Attr, err error) {
	e, err := m.GetAttr(ctx, nil, fs.RootIno)
	for name := range strings.FieldsFuncSeq(p, func(r rune) bool { return r == '/' }) {
		if e, err = m.Lookup(ctx, nil, e.Attr.Ino, name); err != nil {
			break
		}
	}
	return e.Attr, err
}

func (m *mount) ino(p string) fs.Ino {
	m.t.Helper()
	attr, err := m.find(p)
	must(m.t, err)
	return attr.Ino
}

func (m *mount) dirOf(p string) fs.Ino { return m.ino(path.Dir(p)) }

func (m *mount) mkdir(paths ...string) {
	m.t.Helper()
	for _, p := range paths {
		_, err := m.Mkdir(ctx, nil, m.dirOf(p), path.Base(p), 0o755)
		must(m.t, err)
	}
}

func (m *mount) open(p string) fs.Handle {
	m.t.Helper()
	_, h, _, err := m.Create(ctx, nil, m.dirOf(p), path.Base(p), 0o644, syscall.O_RDWR)
	must(m.t, err)
	return h
}

func (m *mount) write(p string, off uint64, seed byte, size int) {
	m.t.Helper()
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data) // never fails
	h := m.open(p)
	_, err := m.Write(ctx, h, data, off, fs.WriteOptions{})
	must(m.t, err)
	must(m.t, m.Release(ctx, h))
}

// put makes a file with a text.
func (m *mount) put(p, text string) {
	m.t.Helper()
	h := m.open(p)
	_, err := m.Write(ctx, h, []byte(text), 0, fs.WriteOptions{})
	must(m.t, err)
	must(m.t, m.Release(ctx, h))
}

// writePooled writes whole pieces from the start of a file.
func (m *mount) writePooled(p string, seed byte, pieces int) {
	m.t.Helper()
	m.write(p, 0, seed, pieces*slot.PieceBytes)
	m.move(p, 0, pieces)
}

// move takes some pieces to the pool.
func (m *mount) move(p string, first uint64, count int) {
	m.t.Helper()
	pieces := make([]slot.Owner, count)
	for i := range pieces {
		pieces[i] = slot.Owner{Ino: uint64(m.ino(p)), Piece: first + uint64(i)}
	}
	must(m.t, m.SyncAll(ctx)) // MovePieces skips a piece that a bulk write is moving
	must(m.t, m.MovePieces(ctx, pieces, false))
}

func (m *mount) set(p string, attr fs.SetAttr) {
	m.t.Helper()
	_, err := m.SetAttr(ctx, nil, m.ino(p), 0, attr)
	must(m.t, err)
}

func (m *mount) rename(from, to string) {
	m.t.Helper()
	must(m.t, m.Rename(ctx, nil, m.dirOf(from), path.Base(from), m.dirOf(to), path.Base(to), 0))
}

func (m *mount) names(dir fs.Ino) (names []string) {
	h, err := m.OpenDir(ctx, nil, dir)
	must(m.t, err)
	must(m.t, m.ReadDir(ctx, h, 0, false, func(e fs.DirEntry) bool {
		if e.Name != "." && e.Name != ".." {
			names = append(names, e.Name)
		}
		return true
	}))
	must(m.t, m.ReleaseDir(ctx, h))
	return names
}

func (m *mount) removeAll(p string) {
	m.t.Helper()
	attr, err := m.find(p)
	must(m.t, err)
	if attr.Mode&syscall.S_IFMT != syscall.S_IFDIR {
		must(m.t, m.Unlink(ctx, nil, m.dirOf(p), path.Base(p)))
		return
	}
	for _, name := range m.names(attr.Ino) {
		m.removeAll(path.Join(p, name))
	}
	must(m.t, m.Rmdir(ctx, nil, m.dirOf(p), path.Base(p)))
}

// state is all that a restore brings back of one path, and its inode.
type state struct {
	text  string
	mtime time.Time
	isDir bool
	ino   fs.Ino
}

// equals leaves out a directory's mtime, which returns only with all its names.
func (s state) equals(o state) bool { return s.text == o.text && (s.isDir || s.mtime.Equal(o.mtime)) }

type tree map[string]state

func (m *mount) tree() tree {
	t := tree{}
	m.describe(t, "/")
	return t
}

func (m *mount) describe(t tree, p string) {
	a, err := m.find(p)
	must(m.t, err)
	s := state{text: fmt.Sprintf("%o %d:%d %d", a.Mode, a.UID, a.GID, a.Rdev), mtime: a.Mtime, ino: a.Ino}
	xattrs, err := m.ListXattr(ctx, nil, a.Ino)
	must(m.t, err)
	for _, name := range slices.Sorted(slices.Values(xattrs)) {
		value, err := m.GetXattr(ctx, nil, a.Ino, name)
		must(m.t, err)
		s.text += fmt.Sprintf(" %s=%d:%x", name, len(value), crc32.ChecksumIEEE(value))
	}
	switch a.Mode & syscall.S_IFMT {
	case syscall.S_IFDIR:
		s.isDir = true
		for _, name := range m.names(a.Ino) {
			m.describe(t, path.Join(p, name))
		}
	case syscall.S_IFLNK:
		target, err := m.Readlink(ctx, nil, a.Ino)
		must(m.t, err)
		s.text += fmt.Sprintf(" -> %x", crc32.ChecksumIEEE([]byte(target)))
	case syscall.S_IFREG:
		s.text += fmt.Sprintf(" %d bytes %x", a.Size, m.sum(a))
	}
	t[p] = s
}

// sum hashes the blocks of a file that are not zeros, with their places.
func (m *mount) sum(a fs.Attr) (sum uint32) {
	h, _, err := m.Open(ctx, nil, a.Ino, syscall.O_RDONLY)
	must(m.t, err)
	defer func() { must(m.t, m.Release(ctx, h)) }()
	const seekData = 3
	data, zeros := make([]byte, slot.PieceBytes), crc32.ChecksumIEEE(make([]byte, slot.PieceBytes))
	for off := uint64(0); off < a.Size; off += slot.PieceBytes {
		if off, err = m.Seek(ctx, h, off, seekData); err != nil {
			break // only a hole is left
		}
		off -= off % slot.PieceBytes
		n, err := m.Read(ctx, h, data, off, fs.ReadOptions{})
		must(m.t, err)
		clear(data[n:])
		sum += (crc32.ChecksumIEEE(data) ^ zeros) * uint32(2*off/slot.PieceBytes+1)
	}
	return sum
}

func isBelow(p, top string) bool { return top == "/" || p == top || strings.HasPrefix(p, top+"/") }

// below returns the part of a tree from top down.
func (t tree) below(top string) tree {
	part := maps.Clone(t)
	maps.DeleteFunc(part, func(p string, _ state) bool { return !isBelow(p, top) })
	return part
}

func (t tree) paths() []string { return slices.Sorted(maps.Keys(t)) }

// wantTree also compares the mtimes of directories.
func wantTree(t *testing.T, got, want tree) {
	t.Helper()
	if !slices.Equal(got.paths(), want.paths()) {
		t.Fatalf("the paths are %q, want %q", got.paths(), want.paths())
	}
	for p, s := range want {
		if got[p].text != s.text || !got[p].mtime.Equal(s.mtime) {
			t.Fatalf("%s is %v, want %v", p, got[p], s)
		}
	}
}
