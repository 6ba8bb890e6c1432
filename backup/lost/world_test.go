package lost_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/backupset"
	"dfs/backup/lost"
	"dfs/backup/repo"
	"dfs/backup/repo/save"
	"dfs/backup/target"
	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/fsck"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/partial"
	"dfs/internal/wire/snapshotpb"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/expect"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

const piece = slot.PieceBytes

var (
	ctx  = context.Background()
	root = &fs.Caller{}
	must = expect.NoError

	lastView atomic.Uint64 // shared, so that the snapshots of a fork come after those of its origin
)

// world is a cluster in memory with a pool, a mount, and a target of backups.
type world struct {
	*testing.T
	id    string
	disk  *fstest.Disk
	locks *fstest.Locks
	files *fs.Server
	clerk *fstest.Clerk // of files

	dir          string // the target
	isRepository bool
	recipients   archive.Recipients
	keys         []string
	notices      []string

	// onRead, if set, is called before file contents from a backup are used.
	onRead func(backup int, e archive.Extent) error
}

func newWorld(t *testing.T) *world {
	disk := fstest.NewDisk(1 << 16)
	disk.EnablePool(1 << 16)
	return start(&world{T: t, id: "one", disk: disk, dir: t.TempDir()})
}

func start(w *world) *world {
	w.locks = fstest.NewLocks()
	w.files, w.clerk = w.openSession()
	w.Cleanup(func() { must(w, w.disk.Defect()) })
	return w
}

// inBothFormats runs a test with a chain, and with a repository.
func inBothFormats(t *testing.T, test func(*world)) {
	t.Run("chain", func(t *testing.T) { test(newWorld(t)) })
	t.Run("repository", func(t *testing.T) {
		w := newWorld(t)
		w.isRepository = true
		test(w)
	})
}

// fork returns a cluster with another id that has the same files and the same target, as a restore makes it.
func (w *world) fork(id string) *world {
	must(w, w.files.SyncAll(ctx))
	return start(&world{T: w.T, id: id, disk: w.disk.Clone(), dir: w.dir, isRepository: w.isRepository})
}

func (w *world) mount() *fs.Server {
	server, _ := w.openSession()
	return server
}

// remount empties the mount's cache, and ends the moves that its writes have caused.
func (w *world) remount() {
	must(w, w.files.Close(ctx))
	must(w, w.clerk.Close(ctx))
	w.files, w.clerk = w.openSession()
}

func (w *world) openSession() (*fs.Server, *fstest.Clerk) {
	server, err := fs.New(fs.Options{OrphanInterval: -1, CacheBytes: 8 << 20, ReserveBatch: 64, NoAtime: true,
		Pool: w.disk.PoolClient})
	must(w, err)
	store := w.disk.Open()
	log, err := wal.NewWriter(store, wal.Options{})
	must(w, err)
	clerk := w.locks.NewClerk(store, server)
	w.Cleanup(func() {
		_ = server.Close(ctx)
		store.Fence()
		_ = log.Close()
		store.Close()
	})
	must(w, server.Attach(ctx, fs.Backend{Store: store, Clerk: clerk, Log: log}))
	return server, clerk
}

func (w *world) stat(p string) fs.Attr {
	w.Helper()
	ino := fs.RootIno
	for name := range strings.FieldsFuncSeq(p, func(r rune) bool { return r == '/' }) {
		e, err := w.files.Lookup(ctx, root, ino, name)
		must(w, err)
		ino = e.Attr.Ino
	}
	e, err := w.files.GetAttr(ctx, root, ino)
	must(w, err)
	return e.Attr
}

func (w *world) parent(p string) fs.Ino { return w.stat(path.Dir(p)).Ino }

func (w *world) mkdir(p string) {
	_, err := w.files.Mkdir(ctx, root, w.parent(p), path.Base(p), 0o755)
	must(w, err)
}

func (w *world) rename(from, to string) {
	must(w, w.files.Rename(ctx, root, w.parent(from), path.Base(from), w.parent(to), path.Base(to), 0))
}

func (w *world) set(p string, attr fs.SetAttr) {
	_, err := w.files.SetAttr(ctx, root, w.stat(p).Ino, 0, attr)
	must(w, err)
}

func (w *world) write(p string, offset uint64, data []byte) {
	w.Helper()
	_, h, _, err := w.files.Create(ctx, root, w.parent(p), path.Base(p), 0o644, syscall.O_RDWR)
	must(w, err)
	_, err = w.files.Write(ctx, h, data, offset, fs.WriteOptions{})
	must(w, err)
	must(w, w.files.Release(ctx, h))
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}

// create fills a file with random bytes.
func (w *world) create(p string, size int) []byte {
	data := random(size)
	w.write(p, 0, data)
	return data
}

// tryRead uses a new mount, which has nothing cached.
func (w *world) tryRead(p string, offset, length uint64) ([]byte, error) {
	files := w.mount()
	h, _, err := files.Open(ctx, root, w.stat(p).Ino, syscall.O_RDONLY)
	must(w, err)
	data := make([]byte, length)
	n, err := files.Read(ctx, h, data, offset, fs.ReadOptions{})
	must(w, files.Release(ctx, h))
	return data[:n], err
}

func (w *world) wantAt(p string, offset uint64, want []byte) {
	w.Helper()
	if got, err := w.tryRead(p, offset, uint64(len(want))); err != nil || !bytes.Equal(got, want) {
		w.Fatalf("%s differs: %v", p, err)
	}
}

func (w *world) wantFile(p string, want []byte) {
	w.Helper()
	if size := w.stat(p).Size; size != uint64(len(want)) {
		w.Fatalf("%s has %d bytes, want %d", p, size, len(want))
	}
	w.wantAt(p, 0, want)
}

func (w *world) names(dir string) (names []string) {
	h, err := w.files.OpenDir(ctx, root, w.stat(dir).Ino)
	must(w, err)
	must(w, w.files.ReadDir(ctx, h, 0, false, func(e fs.DirEntry) bool {
		names = append(names, e.Name)
		return true
	}))
	must(w, w.files.ReleaseDir(ctx, h))
	return slices.Sorted(slices.Values(names[2:]))
}

// lose moves pieces of a file to the pool, and destroys them there.
func (w *world) lose(p string, pieces ...uint64) {
	w.Helper()
	for _, n := range pieces {
		w.disk.Pool().Lose(w.pooled(p, n))
	}
}

// pooled moves a piece to the pool. No cache has it afterwards, from which a move could write it again.
func (w *world) pooled(p string, n uint64) slot.Ref {
	w.Helper()
	owner := slot.Owner{Ino: uint64(w.stat(p).Ino), Piece: n}
	w.remount()
	must(w, w.files.MovePieces(ctx, []slot.Owner{owner}, false))
	w.remount()
	pointer := expect.Value(filemap.Get(w.disk.Block(filemap.PageOf(owner).Addr), owner))
	if pointer.Mask == 0 {
		w.Fatalf("piece %d of %s stays in the store", n, p)
	}
	return pointer.Ref
}

// disks is the pool as a check sees it.
type disks struct{ *fstest.Pool }

func (d disks) Locate(_ context.Context, id slot.SegmentID) (*table.Segment, []pool.Location, error) {
	segment := d.Table().Segment(id)
	return segment, make([]pool.Location, len(segment.Copies)), nil
}

func (d disks) Probe(ctx context.Context, _ []pool.Location, blocks slot.Info) (slot.Mask, error) {
	buffers := slices.Collect(slices.Chunk(make([]byte, blocks.Mask.Count()*slot.BlockSize), slot.BlockSize))
	if d.Get(ctx, []slot.Data{{Info: blocks, Blocks: buffers}}, pool.GetOptions{}) != nil {
		return blocks.Mask, nil
	}
	return 0, nil
}

// check looks at a copy, because a mount may move pieces meanwhile.
func (w *world) check() *fsck.Report {
	must(w, w.files.SyncAll(ctx))
	disk := w.disk.Clone()
	report, err := fsck.Check(ctx, disk.Checked(),
		fsck.Options{Pool: fsck.PoolOptions{Table: disk.Pool().Table(), Disks: disks{disk.Pool()}}})
	must(w, err)
	return report
}

func (w *world) wantNoLosses() {
	w.Helper()
	w.disk.Pool().Collect()
	if report := w.check(); !report.Clean() || len(report.Losses) > 0 {
		w.Fatalf("problems %v, losses %v", report.Problems, report.Losses)
	}
}

func (w *world) view() zeroed.View { return zeroed.In(ctx, w.image()) }

func (w *world) image() fsimage.Image {
	blocks := w.disk.Checked()
	image := fsimage.OfSpans(func(ctx context.Context, span wal.Span) ([]byte, error) {
		data, _, err := blocks.Read(ctx, span)
		return data, err
	})
	image.Presence = blocks.Presence
	return image
}

func (w *world) zeroedFiles() zeroed.List {
	return expect.Value(w.view().Load(expect.Value(w.view().Find())))
}

// repair does what dfs fsck --repair does to lost data.
func (w *world) repair() {
	report, list := w.check(), w.zeroedFiles()
	for _, loss := range report.Losses {
		list.Add(expect.Value(w.view().Inode(loss.Ino)), loss.Blocks)
	}
	must(w, w.files.SaveZeroed(ctx, list))
	for _, r := range report.Repairs {
		_, err := w.files.Repair(ctx, r)
		must(w, err)
	}
}

// snapshot is a copy of the disk as the source of one full backup.
type snapshot struct {
	disk  *fstest.Disk
	store *fstest.Store
	list  []blockstore.Snapshot
}

func (s snapshot) Snapshots(context.Context) ([]blockstore.Snapshot, error) { return s.list, nil }
func (s snapshot) At(blockstore.View) blockstore.Reader                     { return s.store }

func (snapshot) Last(context.Context, string) (*snapshotpb.BackupRun, error) { return nil, nil }
func (snapshot) Record(context.Context, *snapshotpb.BackupRun) error         { return nil }

func (s snapshot) Changes(_ context.Context, _, _ blockstore.View, after *blockstore.ChunkID,
) ([]blockstore.Change, *blockstore.ChunkID, error) {
	chunks := map[blockstore.ChunkID]blockstore.Change{}
	s.disk.Each(func(a wal.Addr, _ []byte) {
		id := blockstore.ChunkOf(a)
		if after != nil && id.Compare(*after) <= 0 {
			return
		}
		if _, ok := chunks[id]; !ok {
			chunks[id] = blockstore.Change{ChunkID: id, Written: make([]byte, 32), Trimmed: make([]byte, 32)}
		}
		i := a.Block - id.Span().Block
		chunks[id].Written[i/8] |= 1 << (i % 8)
	})
	byChunk := func(a, b blockstore.Change) int { return a.Compare(b.ChunkID) }
	return slices.SortedFunc(maps.Values(chunks), byChunk), nil, nil
}

func (s snapshot) Diff(ctx context.Context, q blockstore.DiffQuery) (blockstore.DiffPage, error) {
	return fstest.Diff(ctx, s, q)
}

func (w *world) address() target.Address { return expect.Value(target.Parse(w.dir)) }

func (w *world) backUp() {
	w.Helper()
	must(w, w.files.SyncAll(ctx))
	s := snapshot{disk: w.disk.Clone()}
	s.store = s.disk.Open()
	defer s.store.Close()
	_, _, used := w.disk.Counts()
	s.list = []blockstore.Snapshot{{View: blockstore.View(lastView.Add(1)), Name: "night", Time: w.stat("/").Ctime,
		UsedBlocks: uint64(used), NextInode: expect.Value(s.store.TakeInodes(ctx, 1)).First}}
	source := backup.Cluster{ID: w.id, Reader: s, Pool: s.disk.Pool(), Runs: s}
	if !w.isRepository {
		w.addToChain(source)
		return
	}
	if !repo.At(w.address()) {
		_, err := repo.Init(ctx, expect.Value(target.Open(ctx, w.address(), target.Options{})), w.address(), w.recipients)
		must(w, err)
	}
	r := expect.Value(repo.Dial(ctx, w.address(), target.Options{}))
	_, err := save.Run(ctx, source, r, save.Options{Snapshot: "night", Full: true, AllowForeign: true})
	must(w, err)
}

func (w *world) notice(text string) { w.notices = append(w.notices, text) }

func (w *world) backups() []lost.Backup {
	observer := backupset.Observer{Notice: w.notice}
	var set backupset.Set = backupset.Chain{Path: w.dir, Observer: observer}
	if w.isRepository {
		set = expect.Value(backupset.OpenRepository(ctx, w.address(), target.Options{}, observer))
	}
	decoder := expect.Value(archive.NewDecoder(expect.Value(archive.ReadIdentities(w.keys))))
	backups, err := set.ForLostFiles(ctx, decoder)
	must(w, err)
	for i, b := range backups {
		backups[i].Open = func(ctx context.Context) (lost.Blocks, error) {
			blocks, err := b.Open(ctx)
			return w.observed(b.Number, blocks), err
		}
	}
	return backups
}

// observed calls onRead for the contents of files. Directories and inodes are read in single blocks.
func (w *world) observed(number int, blocks lost.Blocks) lost.Blocks {
	image := blocks.Image
	blocks.Image = func(ctx context.Context, span wal.Span, f func(archive.Extent) error) error {
		return image(ctx, span, func(e archive.Extent) error {
			if w.onRead != nil && span.Count > 1 {
				if err := w.onRead(number, e); err != nil {
					return err
				}
			}
			return f(e)
		})
	}
	return blocks
}

// target checks the cluster, and opens the session of a run.
func (w *world) target() lost.Target {
	report := w.check()
	return lost.Target{ClusterID: w.id, Losses: report.Losses, Repairs: report.Repairs, Zeroed: w.zeroedFiles(),
		Links: expect.Value(partial.Links(ctx, w.image(), w.zeroedFiles())),
		Files: w.mount(), Lock: func(context.Context) error { return nil }}
}

func (w *world) run(into lost.Target, dryRun bool) ([]lost.File, error) {
	files, err := lost.Run(ctx, into, w.backups(),
		lost.Options{DryRun: dryRun, Notice: w.notice, Progress: func(lost.Progress) {}})
	if err != nil {
		must(w, into.Files.SyncAll(ctx))
	}
	return files, err
}

// wantOne requires that a run has had this outcome for its only file. backup is 0 for none.
func (w *world) wantOne(files []lost.File, err error, outcome lost.Outcome, backup int) lost.File {
	w.Helper()
	if err != nil || len(files) != 1 || files[0].Outcome != outcome || files[0].Backup != backup {
		w.Fatalf("got %+v, %v; want %s from backup %d", files, err, outcome, backup)
	}
	return files[0]
}

func (w *world) restore(outcome lost.Outcome, backup int) lost.File {
	w.Helper()
	files, err := w.run(w.target(), false)
	return w.wantOne(files, err, outcome, backup)
}

func (w *world) wantStillLost(p string, n uint64) {
	w.Helper()
	if _, err := w.tryRead(p, n*piece, piece); !errors.Is(err, zeroed.ErrPoolLacksData) {
		w.Fatalf("reading piece %d of %s: %v", n, p, err)
	}
}

// overwrite changes a block past all file servers.
func (w *world) overwrite(a wal.Addr, block []byte) {
	store := w.disk.Open()
	defer store.Close()
	log := expect.Value(wal.NewWriter(store, wal.Options{}))
	_, err := log.Commit(&wal.Op{Ranges: []wal.Range{{Addr: a, Data: block}}})
	must(w, err)
	must(w, log.Flush(ctx, 0))
	must(w, log.Close())
}
