package repo_test

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/backup/repo/load"
	"dfs/backup/repo/prune"
	"dfs/backup/repo/save"
	"dfs/backup/repo/verify"
	"dfs/backup/restore"
	"dfs/backup/target"
	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/selfcheck"
	"dfs/internal/wire/snapshotpb"
	"dfs/tests/support/expect"
	"dfs/tests/support/fstest"
	"dfs/tests/support/targettest"
	"dfs/wal"
)

var ctx = context.Background()

var must = expect.NoError

var wantError = expect.Error

// blocks is the content of a store. A block is never changed in place.
type blocks map[wal.Addr][]byte

var zeros = make([]byte, wal.BlockSize)

type blockReader struct {
	blockstore.Reader
	blocks blocks
}

func (r blockReader) Read(_ context.Context, spans []wal.Span, _ uint64,
) (out []blockstore.ReadResult, _ uint64, _ error) {
	for _, s := range spans {
		result := blockstore.ReadResult{Data: make([]byte, s.Count*wal.BlockSize), Present: make([]byte, (s.Count+7)/8)}
		for i := range s.Count {
			if copy(result.Data[i*wal.BlockSize:], r.blocks[wal.Addr{VDisk: s.VDisk, Block: s.Block + i}]) > 0 {
				result.Present[i/8] |= 1 << (i % 8)
			}
		}
		out = append(out, result)
	}
	return out, 0, nil
}

func (r blockReader) ReadInto(ctx context.Context, spans []wal.Span, minIndex uint64, blocks [][]byte) error {
	return blockstore.ReadFunc(r.Read).ReadInto(ctx, spans, minIndex, blocks)
}

// cluster has snapshots in memory.
type cluster struct {
	mu    sync.Mutex
	live  blocks
	views []blocks // also those of removed snapshots; view 0 is empty
	list  []blockstore.Snapshot
	id    string
	runs  map[string]*snapshotpb.BackupRun // by place
	taken time.Time                        // of new snapshots; zero: now

	fsck     func(context.Context, string, archive.LeftOut) (string, error)
	failures []selfcheck.Failure
}

func (c *cluster) create(_ context.Context, name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, err := backup.FindSnapshot(c.list, name); err == nil {
		return errors.Of(errors.KindExist)
	}
	c.list = append(c.list, blockstore.Snapshot{View: blockstore.View(len(c.views)), Name: name,
		Time: cmp.Or(c.taken, time.Now())})
	c.views = append(c.views, maps.Clone(c.live))
	return nil
}

func (c *cluster) remove(_ context.Context, name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = slices.DeleteFunc(c.list, func(s blockstore.Snapshot) bool { return s.Name == name })
	return nil
}

func (c *cluster) Snapshots(context.Context) ([]blockstore.Snapshot, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.list), nil
}

func (c *cluster) view(v blockstore.View) blocks {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.views[v]
}

func (c *cluster) At(v blockstore.View) blockstore.Reader { return blockReader{blocks: c.view(v)} }

func (c *cluster) Changes(_ context.Context, from, to blockstore.View, after *blockstore.ChunkID,
) ([]blockstore.Change, *blockstore.ChunkID, error) {
	old, now, chunks := c.view(from), c.view(to), map[blockstore.ChunkID]blockstore.Change{}
	for _, a := range slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(now)) {
		id := blockstore.ChunkOf(a)
		if bytes.Equal(old[a], now[a]) || after != nil && id.Compare(*after) <= 0 {
			continue
		}
		if _, ok := chunks[id]; !ok {
			chunks[id] = blockstore.Change{ChunkID: id, Written: make([]byte, 32), Trimmed: make([]byte, 32)}
		}
		bitmap, i := chunks[id].Written, a.Block-id.Span().Block
		if now[a] == nil {
			bitmap = chunks[id].Trimmed
		}
		bitmap[i/8] |= 1 << (i % 8)
	}
	byChunk := func(a, b blockstore.Change) int { return a.Compare(b.ChunkID) }
	return slices.SortedFunc(maps.Values(chunks), byChunk), nil, nil
}

func (c *cluster) Diff(ctx context.Context, q blockstore.DiffQuery) (blockstore.DiffPage, error) {
	return fstest.Diff(ctx, c, q)
}

func (c *cluster) Last(_ context.Context, place string) (*snapshotpb.BackupRun, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.runs[place], nil
}

func (c *cluster) Record(_ context.Context, run *snapshotpb.BackupRun) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.runs[run.GetPlace()] = run
	return nil
}

func (c *cluster) reportFailure(_ context.Context, f selfcheck.Failure) error {
	c.failures = append(c.failures, f)
	return nil
}

// world is a cluster and its repository.
type world struct {
	testing.TB
	*cluster
	stored  *targettest.Memory
	repo    *repo.Repository
	options save.Options
	decoder *archive.Decoder
	random  *rand.Rand
	entropy int // random bytes in a block
}

// newWorld has a pack for each frame, and tiny index parts.
func newWorld(t testing.TB) *world {
	w := &world{TB: t, stored: &targettest.Memory{}, random: rand.New(rand.NewPCG(1, 2)), entropy: 16,
		cluster: &cluster{live: blocks{layout.SuperAddr(): (&layout.Super{}).Encode()}, views: []blocks{nil}},
		options: save.Options{PackBytes: 1 << 10, PartEntries: 4}}
	w.id, w.runs = "one", map[string]*snapshotpb.BackupRun{}
	var err error
	w.repo, err = repo.Init(ctx, w.stored, target.Address{Scheme: target.S3}, archive.Recipients{})
	must(t, err)
	w.decoder, err = archive.NewDecoder(nil)
	must(t, err)
	return w
}

func (w world) fork(t testing.TB) *world {
	w.TB, w.stored, w.repo, w.random = t, w.stored.Clone(), new(*w.repo), rand.New(rand.NewPCG(3, 4))
	w.cluster = &cluster{live: maps.Clone(w.live), views: slices.Clone(w.views), list: slices.Clone(w.list),
		id: w.id, runs: maps.Clone(w.runs)}
	w.repo.Target = w.stored
	return &w
}

// hooked returns another process in the same world. Its calls reach the hook one at a time.
func (w world) hooked(hook func(method, name string, call func() error) error) *world {
	var mu sync.Mutex
	w.repo = new(*w.repo)
	w.repo.Target = targettest.Hooked{Target: w.stored, Hook: func(method, name string, call func() error) error {
		mu.Lock()
		defer mu.Unlock()
		return hook(method, name, call)
	}}
	return &w
}

// directoryIno is the only inode that is no regular file.
const directoryIno = 3

func (w *world) write(ino, first, count uint64) {
	in := layout.Inode{Ino: ino, Mode: syscall.S_IFREG, Nlink: 1, Change: w.random.Uint64()}
	if ino == directoryIno {
		in.Mode = syscall.S_IFDIR
		in.NewDir(layout.RootIno, 1)
	}
	w.live[layout.InodeAddr(ino)] = in.Encode()
	for i := range count {
		block := make([]byte, wal.BlockSize)
		for k := range w.entropy {
			block[k] = byte(w.random.Uint32())
		}
		w.live[layout.DataAddr(ino, first+i)] = block
	}
}

func (w *world) source() backup.Cluster {
	return backup.Cluster{ID: w.id, Reader: w.cluster, Runs: w.cluster, CreateSnapshot: w.create, RemoveSnapshot: w.remove,
		Fsck: w.fsck, ReportFailure: w.reportFailure}
}

func (w *world) tryBackup() (save.Result, error) {
	return save.Run(ctx, w.source(), w.repo, w.options)
}

func (w *world) backup() save.Result {
	w.Helper()
	result, err := w.tryBackup()
	must(w, err)
	return result
}

func (w *world) prune(keep int) error {
	_, err := prune.Run(ctx, w.repo, prune.Options{Keep: prune.Retention{Last: keep}})
	return err
}

func (w *world) verify(fraction float64) verify.Result {
	w.Helper()
	result, err := verify.Run(ctx, w.repo, verify.Options{Fraction: fraction})
	must(w, err)
	return result
}

func (w *world) newest() *format.Root {
	w.Helper()
	root, err := w.repo.Find(ctx, "")
	must(w, err)
	return root
}

// restore returns the blocks that do not come back as they were, and the error that the command would end with.
func (w *world) restore(root *format.Root) (wrong blocks, _ error) {
	r, err := load.NewReader(w.repo, w.decoder).Restoration(ctx, root)
	if err != nil {
		return nil, err
	}
	wrong = maps.Clone(w.view(root.Header.Snapshot.View))
	if err := r.Source(func(b restore.Backup) error {
		return b.Frames(ctx, func(f restore.Frame) error {
			extents, err := f(ctx)
			for _, e := range extents {
				wrong.cancel(e)
			}
			return err
		})
	}); err != nil {
		return nil, err
	}
	return wrong, r.ReportLosses(ctx, w.options.Reporter)
}

// cancel removes the blocks that equal those of e, and adds the others.
func (b blocks) cancel(e archive.Extent) {
	for i := range e.Count {
		one := e.Slice(i, 1)
		if e.Kind == archive.Zero {
			one.Data = zeros
		}
		if bytes.Equal(b[one.First()], one.Data) {
			delete(b, one.First())
		} else {
			b[one.First()] = nil
		}
	}
}

// wantWhole restores every backup, of which there must be so many at least.
func (w *world) wantWhole(least int) {
	w.Helper()
	v, err := w.repo.List(ctx, format.KindRoot)
	must(w, err)
	names := v.Names(format.KindRoot)
	if len(names) < least {
		w.Fatalf("only these backups are left: %v", names)
	}
	for _, n := range names {
		root, err := w.repo.Root(ctx, n)
		must(w, err)
		if wrong, err := w.restore(root); len(wrong) > 0 || err != nil {
			w.Fatalf("backup %d has %d wrong blocks: %v", n.Number, len(wrong), err)
		}
	}
}

// wantRecovery requires that a run and a prune leave the current state, and nothing else.
func (w *world) wantRecovery() save.Result {
	w.Helper()
	w.stored.Age(repo.LockExpiry)
	result := w.backup()
	must(w, w.prune(1))
	w.wantWhole(1)
	root, want := w.newest(), 2+2+2+1+1 // config, manifest, root, filler, findings
	for s := range root.Objects() {
		want += len(s.Copies())
	}
	if damaged := w.verify(1).Damaged; len(damaged) > 0 || len(w.stored.Names("")) != want || len(w.list) != 1 ||
		!maps.EqualFunc(w.live, w.view(root.Header.Snapshot.View), bytes.Equal) {
		w.Fatalf("damaged: %v; snapshots: %v; want %d objects: %v", damaged, w.list, want, w.stored.Names(""))
	}
	return result
}
