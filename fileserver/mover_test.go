package fileserver

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/touched"
	"dfs/fileserver/snapview"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/space"
	"dfs/pool/slot"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

// movingCluster is a fake cluster with the leader's mover, and with a file server that moves nothing by itself.
type movingCluster struct {
	t               *testing.T
	disk            *fstest.Disk
	pool            *fstest.Pool
	mover           *Mover
	files, leader   *fs.Server
	clerks          map[*fs.Server]*fstest.Clerk
	sessions, scans atomic.Int32
	reads           atomic.Int32
	held, snapshot  atomic.Uint64 // as the mover sees them
	poolFull        atomic.Bool

	mu      sync.Mutex
	changed map[blockstore.ChunkID]uint64 // by write
	touched touched.Tracker

	locksRoot atomic.Bool // at the start of each session, as Attach does
}

func withMover(t *testing.T, test func(*testing.T, *movingCluster)) {
	synctest.Test(t, func(t *testing.T) {
		const capacity = 1024
		c := &movingCluster{t: t, disk: fstest.NewDisk(capacity), changed: map[blockstore.ChunkID]uint64{}}
		locks := fstest.NewLocks()
		c.clerks = map[*fs.Server]*fstest.Clerk{}
		c.pool = c.disk.EnablePool(1 << 20)
		c.mover = NewMover(nil, c, nil, "", slog.New(slog.DiscardHandler))
		c.files = c.open(locks, fs.Options{})
		c.leader = c.open(locks, fs.Options{Pool: c.disk.PoolClient, Skips: c.mover})
		c.mover.state = func() (storeState, bool) {
			_, records, used := c.disk.Counts()
			space := blockstore.Space{CapacityBlocks: capacity, UsedBlocks: uint64(used) + c.held.Load()}
			return storeState{Space: space, lastWrite: uint64(records), snapshot: c.snapshot.Load(), at: time.Now()}, true
		}
		c.mover.space = func(ctx context.Context) (space.Pool, error) {
			if c.poolFull.Load() {
				return space.Pool{Enabled: true, Writable: true}, nil
			}
			figures, err := c.disk.PoolClient(blockstore.Session{}).ClusterSpace(ctx, false)
			return figures.Pool, err
		}
		c.mover.session = func(ctx context.Context, work func(*fs.Server) error) error {
			c.sessions.Add(1)
			if c.locksRoot.Load() {
				if _, err := c.leader.GetAttr(ctx, nil, fs.RootIno); err != nil {
					return err
				}
			}
			defer func() { _ = c.leader.SyncAll(ctx) }()
			return work(c.leader)
		}
		go c.mover.Run(t.Context())
		time.Sleep(time.Second)
		test(t, c)
		c.must(c.disk.Defect())
	})
}

func (c *movingCluster) must(err error) {
	if c.t.Helper(); err != nil {
		c.t.Fatal(err)
	}
}

func (c *movingCluster) open(locks *fstest.Locks, o fs.Options) *fs.Server {
	o.OrphanInterval, o.ReserveBatch = -1, 16
	s, err := fs.New(o)
	c.must(err)
	store := c.disk.Open()
	log, err := wal.NewWriter(store, wal.Options{})
	c.must(err)
	c.clerks[s] = locks.NewClerk(store, s)
	c.must(s.Attach(c.t.Context(), fs.Backend{Store: store, Clerk: c.clerks[s], Log: log}))
	c.t.Cleanup(func() {
		c.must(s.Close(context.Background()))
		c.must(log.Close())
		store.Close()
	})
	return s
}

func (c *movingCluster) Chunks(after *blockstore.ChunkID, _ int) ([]blockstore.ChunkInfo, error) {
	c.scans.Add(1)
	list, err := c.disk.Checked().Chunks(c.t.Context(), after, 3)
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range list {
		list[i].LastIndex = c.changed[list[i].ChunkID]
	}
	return list, err
}

func (c *movingCluster) Touched(since touched.Moment) (touched.Set, touched.Moment) {
	return c.touched.Since(since)
}

func (c *movingCluster) Presence(span wal.Span, present []byte) error {
	_, err := c.Read(span, nil, present)
	return err
}

func (c *movingCluster) Read(span wal.Span, dst, present []byte) ([]blockstore.BadBlock, error) {
	c.reads.Add(1)
	data, bitmap, err := c.disk.Checked().Read(c.t.Context(), span)
	copy(dst, data)
	copy(present, bitmap)
	return nil, err
}

// write writes whole blocks of a file in the root directory.
func (c *movingCluster) write(name string, first, count uint64) fs.Ino {
	time.Sleep(time.Millisecond) // not at the instant of a scan
	ctx := c.t.Context()
	e, h, _, err := c.files.Create(ctx, nil, fs.RootIno, name, 0o644, syscall.O_RDWR)
	c.must(err)
	_, err = c.files.Write(ctx, h, make([]byte, count*wal.BlockSize), first*wal.BlockSize, fs.WriteOptions{})
	c.must(err)
	c.must(c.files.Release(ctx, h))
	c.must(c.files.SyncAll(ctx))
	now, _ := c.mover.state()
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range count {
		c.touched.Note(uint64(e.Attr.Ino))
		c.changed[blockstore.ChunkOf(wal.Addr{VDisk: uint64(e.Attr.Ino), Block: first + i})] = now.lastWrite
	}
	return e.Attr.Ino
}

// after waits, and checks the pool's live blocks and the backlog.
func (c *movingCluster) after(wait time.Duration, live, backlog uint64) {
	c.t.Helper()
	time.Sleep(wait)
	status := c.mover.Status()
	bytes, known := status.Bytes, status.Known
	if got := c.pool.Table().LiveBlocks; got != live || !known || bytes != backlog*wal.BlockSize {
		c.t.Fatalf("%d live blocks, and a backlog of %d (known: %v)", got, bytes/wal.BlockSize, known)
	}
}

func TestLeaderMovesLeftoversAndThenRests(t *testing.T) {
	withMover(t, func(t *testing.T, c *movingCluster) {
		c.pool.SetDown(true)
		c.write("small", 0, 15)
		c.write("just large", 0, 16)
		ino := c.write("large", 0, 300)
		if c.mover.Status().Known {
			t.Error("the backlog is known before a scan")
		}
		c.after(time.Minute, 0, 316)
		c.pool.SetDown(false)
		c.after(time.Minute, 316, 0)
		scans := c.scans.Load()
		if c.after(time.Hour, 316, 0); c.scans.Load() != scans || c.sessions.Load() != 1 {
			t.Errorf("%d listings while idle, and %d sessions in all", c.scans.Load()-scans, c.sessions.Load())
		}
		c.mover.Rewrite([]slot.Owner{{Ino: uint64(ino), Piece: 1}})
		if c.after(time.Minute, 316, 0); c.pool.Table().DroppedBlocks != slot.PieceBlocks {
			t.Error("the piece has kept its slot")
		}
	})
}

func TestOverwritesRestWhileTheStoreHasRoom(t *testing.T) {
	withMover(t, func(_ *testing.T, c *movingCluster) {
		c.write("f", 0, 128)
		c.after(10*time.Second, 128, 0)
		c.write("f", 0, 40)
		c.wantRewritten(overwriteRest-time.Minute, 0, 0)
		c.wantRewritten(2*time.Minute, 1, 1)
		c.write("f", 0, 40)
		c.wantRewritten(10*time.Second, 1, 1)
		c.write("pressure", 0, 700)
		c.after(10*time.Second, 828, 0)
		c.wantRewritten(0, 2, 2)
		c.write("f", 0, 64) // a move of the whole piece copies nothing that is unchanged, so it needs no rest
		c.after(10*time.Second, 828, 0)
	})
}

func TestLeaderMovesTheQuietPartOfABusyFile(t *testing.T) {
	withMover(t, func(_ *testing.T, c *movingCluster) {
		c.write("f", 0, 257)
		for start := time.Now(); time.Since(start) < overwriteRest+10*time.Second; time.Sleep(2 * time.Second) {
			c.write("f", 256, 1)
		}
		c.after(0, 256, 1)
	})
}

func TestKeepATree(t *testing.T) {
	withMover(t, func(t *testing.T, c *movingCluster) {
		ctx := t.Context()
		c.write("f", 0, 100)
		c.write("g", 0, 20)
		_, err := c.files.Symlink(ctx, nil, fs.RootIno, "link", "f")
		c.must(err)
		for name, kind := range map[string]errors.Kind{"no": errors.KindNotExist, "link": errors.KindInvalid, "f/x": errors.KindNotDir} {
			if err := keepPath(ctx, c.leader, name, true); !errors.Is(err, kind) {
				t.Errorf("%s: %v", name, err)
			}
		}
		c.after(time.Minute, 120, 0)
		c.must(keepPath(ctx, c.leader, "/", true))
		c.write("new", 0, 30)
		c.after(time.Minute, 0, 0)
		c.must(keepPath(ctx, c.leader, "/g", false))
		c.after(time.Minute, 20, 0)
	})
}

func TestViewOfPooledData(t *testing.T) {
	withMover(t, func(t *testing.T, c *movingCluster) {
		ctx, snapshots, ino := t.Context(), fstest.NewSnapshots(c.disk), c.write("f", 0, 100)
		c.after(time.Minute, 100, 0)
		views := snapview.NewPool(snapshots, snapview.Options{CacheBytes: 1 << 20, Slots: c.disk.PoolClient})
		defer views.Close()
		view := views.At(snapshots.Create("s"))
		c.must(c.files.Unlink(ctx, nil, fs.RootIno, "f"))
		c.after(time.Minute, 0, 0)
		h, _, err := view.Open(ctx, nil, ino, syscall.O_RDONLY)
		c.must(err)
		_, err = view.Read(ctx, h, make([]byte, 10), 0, fs.ReadOptions{})
		c.must(err)
		c.pool.Collect()
		if _, err := view.Read(ctx, h, make([]byte, 10), slot.PieceBytes, fs.ReadOptions{}); !errors.Is(err, errors.KindIO) {
			t.Errorf("a freed slot of an existing snapshot: %v", err)
		}
		snapshots.Remove("s")
		time.Sleep(time.Millisecond)
		if _, err := view.Read(ctx, h, make([]byte, 10), slot.PieceBytes, fs.ReadOptions{}); !errors.Is(err, errors.KindStale) {
			t.Errorf("a freed slot of a removed snapshot: %v", err)
		}
	})
}
