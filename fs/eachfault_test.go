package fs

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/lockserver"
	"dfs/tests/support/fstest"
	"dfs/tests/support/tier"
	"dfs/wal"
)

// faultKey names a context's func() error, which decides whether a call to the cluster fails. Work in the background has none.
type faultKey struct{}

func faultOf(ctx context.Context) error {
	if f, ok := ctx.Value(faultKey{}).(func() error); ok {
		return f()
	}
	return nil
}

type (
	faultyStore struct{ *fstest.Store }
	faultyClerk struct{ *fstest.Clerk } // it brings no blocks along with a lock: they are read
	faultyLog   struct{ wal.Log }
)

func (f faultyStore) Read(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64) ([]blockstore.ReadResult, uint64, error) {
	if err := faultOf(ctx); err != nil {
		return nil, 0, err
	}
	return f.Store.Read(ctx, spans, minIndex)
}

func (f faultyStore) Presence(ctx context.Context, span blockstore.ReadSpan, minIndex uint64) ([]byte, uint64, error) {
	if err := faultOf(ctx); err != nil {
		return nil, 0, err
	}
	return f.Store.Presence(ctx, span, minIndex)
}

func (f faultyStore) SkipAbsent(ctx context.Context, vdisk, block, minIndex uint64) (uint64, error) {
	if err := faultOf(ctx); err != nil {
		return 0, err
	}
	return f.Store.SkipAbsent(ctx, vdisk, block, minIndex)
}

func (f faultyStore) Reserve(ctx context.Context, n uint64) error {
	if err := faultOf(ctx); err != nil {
		return err
	}
	return f.Store.Reserve(ctx, n)
}

func (f faultyStore) TakeInodes(ctx context.Context, n uint64) (blockstore.InodeRange, error) {
	if err := faultOf(ctx); err != nil {
		return blockstore.InodeRange{}, err
	}
	return f.Store.TakeInodes(ctx, n)
}

func (f faultyClerk) Acquire(ctx context.Context, reqs ...lockserver.Request) error {
	if err := faultOf(ctx); err != nil {
		return err
	}
	return f.Clerk.Acquire(ctx, reqs...)
}

func (f faultyClerk) AcquireReading(ctx context.Context, r lockserver.Request,
	_ ...blockstore.ReadSpan) (*lockserver.Brought, error) {
	return nil, f.Acquire(ctx, r)
}

func (f faultyLog) Admit(ctx context.Context, bytes int) error {
	if err := faultOf(ctx); err != nil {
		return err
	}
	return f.Log.Admit(ctx, bytes)
}

// scene is a small tree with one of everything: two directories with their names in blocks, and in the first a directory, a sparse file with an attribute
// in blocks, a file in its inode, and a long symbolic link.
type scene struct {
	*mount
	dir, other, sparse, small, link Ino
	dirH, sparseH, smallH           Handle
}

func newScene(m *mount) scene {
	made := func(e Entry, err error) Ino { m.must(err); return e.Attr.Ino }
	s := scene{dir: made(m.Mkdir(ctx, root, RootIno, "dir", 0o755)), other: made(m.Mkdir(ctx, root, RootIno, "other", 0o755))}
	s.link = made(m.Symlink(ctx, root, s.dir, "link", strings.Repeat("t", layout.SymlinkMax)))
	made(m.Mkdir(ctx, root, s.dir, "sub", 0o755))
	fifo := made(m.Mknod(ctx, root, s.other, "fifo", syscall.S_IFIFO, 0))
	for i := range 16 {
		made(m.Link(ctx, root, fifo, s.dir, fmt.Sprintf("%0250d", i)))
		made(m.Link(ctx, root, fifo, s.other, fmt.Sprintf("%0250d", i)))
	}
	s.sparse, s.sparseH = m.create(s.dir, "sparse")
	m.write(s.sparseH, strings.Repeat("a", 10_000), 0)
	m.write(s.sparseH, "end", 21_000)
	m.must(m.SetXattr(ctx, root, s.sparse, "user.long", []byte(strings.Repeat("x", 5000)), 0))
	s.small, s.smallH = m.create(s.dir, "small")
	m.write(s.smallH, "small", 0)
	m.close()
	return s
}

// cold is the scene on m, with the files open and nothing cached.
func (s scene) cold(m *mount) scene {
	open := func(h Handle, _ OpenInfo, err error) Handle { m.must(err); return h }
	h, err := m.OpenDir(ctx, root, s.dir)
	m.must(err)
	s.mount, s.dirH = m, h
	s.sparseH, s.smallH = open(m.Open(ctx, root, s.sparse, syscall.O_RDWR)), open(m.Open(ctx, root, s.small, syscall.O_RDWR))
	for _, ino := range []Ino{RootIno, s.dir, s.sparse, s.small} {
		m.must(m.clerk.GiveBack(ctx, lockserver.LockID(ino)))
	}
	m.decorate(faultyStore{m.store}, faultyClerk{m.clerk})
	m.decorateLog(faultyLog{m.log})
	return s
}

// describe tells all about ino and what is below it, but for times, inode numbers and the room taken.
func (m *mount) describe(ino Ino) string {
	a := m.attr(ino)
	out := fmt.Sprintf("%o %d", a.Mode, a.Nlink)
	attrs, err := m.ListXattr(ctx, root, ino)
	m.must(err)
	for _, name := range attrs {
		value, err := m.GetXattr(ctx, root, ino, name)
		m.must(err)
		out += fmt.Sprintf(" %s=%x", name, crc32.ChecksumIEEE(value))
	}
	switch a.Mode & typeMask {
	case syscall.S_IFREG:
		h, _, err := m.Open(ctx, root, ino, syscall.O_RDONLY|syscall.O_NOATIME)
		m.must(err)
		out += fmt.Sprintf(" %d %x", a.Size, crc32.ChecksumIEEE([]byte(m.read(h, int(a.Size), 0))))
		m.must(m.Release(ctx, h))
	case syscall.S_IFDIR:
		names := m.names(ino)
		out += fmt.Sprint(" ", len(names))
		for _, name := range slices.Sorted(maps.Keys(names)) {
			if name[0] != '0' {
				out += fmt.Sprintf(" %s(%s)", name, m.describe(names[name]))
			}
		}
	}
	return out
}

// sceneOp is an operation, and what it has found out.
type sceneOp func(ctx context.Context, s scene) (any, error)

func modeOf(e Entry, err error) (any, error) { return e.Attr.Mode, err }

var sceneOps = map[string]sceneOp{
	"lookup": func(ctx context.Context, s scene) (any, error) {
		return modeOf(s.Lookup(ctx, root, s.dir, "sparse"))
	},
	"checked lookup": func(ctx context.Context, s scene) (any, error) {
		return modeOf(s.Lookup(ctx, &Caller{Check: true}, s.dir, "sparse"))
	},
	"list": func(ctx context.Context, s scene) (any, error) {
		n := 0
		err := s.ReadDir(ctx, s.dirH, 0, true, func(DirEntry) bool { n++; return true })
		return n, err
	},
	"readlink": func(ctx context.Context, s scene) (any, error) {
		return s.Readlink(ctx, root, s.link)
	},
	"read": func(ctx context.Context, s scene) (any, error) {
		b := make([]byte, 30_000)
		n, err := s.Read(ctx, s.sparseH, b, 0, ReadOptions{})
		return crc32.ChecksumIEEE(b[:n]), err
	},
	"seek": func(ctx context.Context, s scene) (any, error) {
		return s.Seek(ctx, s.sparseH, 13_000, seekData)
	},
	"mkdir": func(ctx context.Context, s scene) (any, error) {
		return modeOf(s.Mkdir(ctx, root, s.dir, "new", 0o755))
	},
	"create over": func(ctx context.Context, s scene) (any, error) {
		e, _, _, err := s.Create(ctx, root, s.dir, "sparse", 0o600, syscall.O_RDWR|syscall.O_TRUNC)
		return modeOf(e, err)
	},
	"link": func(ctx context.Context, s scene) (any, error) {
		return modeOf(s.Link(ctx, root, s.small, s.other, "new"))
	},
	"unlink": func(ctx context.Context, s scene) (any, error) {
		return nil, s.Unlink(ctx, root, s.dir, "sparse")
	},
	"rename over": func(ctx context.Context, s scene) (any, error) {
		return nil, s.Rename(ctx, root, s.other, "fifo", s.dir, "small", 0)
	},
	"exchange": func(ctx context.Context, s scene) (any, error) {
		return nil, s.Rename(ctx, root, s.dir, "sub", s.other, "fifo", renameExchange)
	},
	"write": func(ctx context.Context, s scene) (any, error) {
		return s.Write(ctx, s.sparseH, make([]byte, 16_001), 5000, WriteOptions{})
	},
	"append": func(ctx context.Context, s scene) (any, error) {
		return s.Write(ctx, s.smallH, make([]byte, 5000), 0, WriteOptions{Position: AtEnd})
	},
	"truncate": func(ctx context.Context, s scene) (any, error) {
		size := uint64(5000)
		return modeOf(s.SetAttr(ctx, root, s.sparse, 0, SetAttr{Size: &size}))
	},
	"punch": func(ctx context.Context, s scene) (any, error) {
		return nil, s.Allocate(ctx, nil, s.sparseH, 100, 9000, fallocPunchHole|fallocKeepSize)
	},
	"zero": func(ctx context.Context, s scene) (any, error) {
		return nil, s.Allocate(ctx, nil, s.sparseH, 100, 13_000, fallocZeroRange)
	},
	"copy": func(ctx context.Context, s scene) (any, error) {
		return s.CopyRange(ctx, nil, s.sparseH, 0, s.smallH, 2, 9000)
	},
	"setxattr": func(ctx context.Context, s scene) (any, error) {
		return nil, s.SetXattr(ctx, root, s.sparse, "user.long", make([]byte, 9000), 0)
	},
}

// TestEachFault fails each call to the cluster that an operation makes on a cold cache, one after another. If the call gets no answer, the operation does
// without it, or fails with EIO, has changed nothing, and can be done again. If the session ends there, it is done in the next one.
func TestEachFault(t *testing.T) {
	tier.Slow(t)
	first := newWorld(t, 1<<20)
	s := newScene(first.mount(Options{}))
	before := first.mount(Options{}).describe(RootIno)
	for name, op := range sceneOps {
		t.Run(name, func(t *testing.T) {
			sound := faultRun{op: op, before: before}
			whole, calls := sound.on(t, first.disk, s)
			for at := range calls {
				for _, ends := range []bool{false, true} {
					t.Run(fmt.Sprintf("call=%d,ends=%v", at+1, ends), func(t *testing.T) {
						if got, _ := (faultRun{op, before, at + 1, ends}).on(t, first.disk, s); got != whole {
							t.Errorf("got  %s\nwant %s", got, whole)
						}
					})
				}
			}
		})
	}
}

// faultRun is an operation with one fault.
type faultRun struct {
	op     sceneOp
	before string // the tree
	at     int32  // the call that fails; 0: none
	ends   bool   // the session ends with it
}

// on does the operation on a copy of disk. It returns its answer with the tree afterwards, and how many calls it has made.
func (r faultRun) on(t *testing.T, disk *fstest.Disk, s scene) (outcome string, made int32) {
	var calls atomic.Int32
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		w.disk = disk.Clone()
		m := w.mount(Options{CacheBlocks: 64})
		s = s.cold(m)
		faulty := context.WithValue(ctx, faultKey{}, func() error {
			switch {
			case calls.Add(1) != r.at:
				return nil
			case r.ends:
				m.clerk.End(errors.Of(errors.KindSessionEnded))
				w.attach(m)
				synctest.Wait()
				return errors.Of(errors.KindUnavailable)
			}
			return errors.Of(errors.KindTimeout)
		})
		defer time.Sleep(time.Second) // an old session is buried
		answer, err := r.op(faulty, s)
		if err != nil && r.at > 0 && !r.ends {
			want(t, "without an answer", err, syscall.EIO)
			if got := m.describe(RootIno); got != r.before {
				t.Errorf("it failed and left\n%s, was\n%s", got, r.before)
			}
			answer, err = r.op(ctx, s)
		}
		m.must(err)
		tree := m.describe(RootIno)
		outcome = fmt.Sprint(answer, " ", tree)
		m.must(m.SyncAll(ctx))
		synctest.Wait()
		other := w.mount(Options{CacheBlocks: 64})
		m.checkIdle(other)
		if got := other.describe(RootIno); got != tree {
			t.Errorf("another mount sees\n%s, this one\n%s", got, tree)
		}
		w.fsck()
	})
	return outcome, calls.Load()
}

// checkIdle fails if m, which does nothing and is flushed, has lost reserved space, or holds on to a frame, an inode, or a lock that other asks for.
func (m *mount) checkIdle(other *mount) {
	ss := m.cur.Load()
	sp, err := m.store.Space(ctx)
	m.must(err)
	if int64(sp.ReservedBlocks) != ss.space.Blocks.Stock() {
		m.t.Errorf("%d blocks are reserved, the session knows of %d", sp.ReservedBlocks, ss.space.Blocks.Stock())
	}
	ss.cache.CheckInvariants()
	if pinned := ss.cache.Pinned(); len(pinned) > 0 {
		m.t.Errorf("blocks %v are still in use", pinned)
	}
	ids := []lockserver.LockID{lockserver.LockRename}
	for ino, n := range ss.nodes.byIno {
		if open, _ := m.handles.count(ino); n.refs > open || !n.lk.free(true) {
			m.t.Errorf("inode %d is still in use", ino)
		}
		ids = append(ids, n.id())
	}
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, id := range ids {
		m.must(other.clerk.Acquire(short, lockserver.Request{ID: id, Mode: lockserver.Exclusive}))
		other.clerk.Unpin(id)
	}
}
