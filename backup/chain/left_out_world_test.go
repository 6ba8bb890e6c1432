package chain

import (
	"bytes"
	"context"
	stderrors "errors"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/backup/repo/load"
	"dfs/backup/repo/save"
	"dfs/backup/restore"
	"dfs/backup/target"
	"dfs/fs"
	"dfs/fs/fsimage"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/leaveout"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/tests/support/expect"
	"dfs/tests/support/targettest"
	"dfs/wal"
)

// The tests of --leave-out need a file server, a pool and a restore, which only this package's world has together.

// home is a world with a mount and a repository.
type home struct {
	*world
	files  *mount
	stored *targettest.Memory
	repo   *repo.Repository
	reads  *poolReads // of the last run
}

func newHome(w *world, dirs ...string) *home {
	h := &home{world: w, files: w.mount(), stored: &targettest.Memory{}}
	h.repo = expect.Value(repo.Init(ctx, h.stored, target.Address{Scheme: target.S3}, archive.Recipients{}))
	for _, dir := range dirs {
		h.files.mkdir(dir)
	}
	return h
}

// poolReads notes the files whose slots are read.
type poolReads struct {
	pool.Reader
	mu   sync.Mutex
	inos map[uint64]bool
}

func (p *poolReads) Get(ctx context.Context, reads []slot.Data, o pool.GetOptions) error {
	p.mu.Lock()
	for _, read := range reads {
		p.inos[read.Ino] = true
	}
	p.mu.Unlock()
	return p.Reader.Get(ctx, reads, o)
}

// trySave has small packs and tiny index parts.
func (h *home) trySave(o save.Options) (save.Result, error) {
	source := h.cluster()
	h.reads = &poolReads{Reader: source.Pool, inos: map[uint64]bool{}}
	if source.Pool != nil {
		source.Pool = h.reads
	}
	o.PackBytes, o.PartEntries, o.Reporter = 64<<10, 4, h.reporter()
	return save.Run(ctx, source, h.repo, o)
}

func (h *home) save(folders ...string) save.Result {
	h.t.Helper()
	result, err := h.trySave(save.Options{LeaveOut: folders, LeaveNothingOut: len(folders) == 0})
	must(h.t, err)
	return result
}

// failSave makes a run that can store only so many packs.
func (h *home) failSave(packs int, folders ...string) error {
	var mu sync.Mutex
	h.repo.Target = targettest.Hooked{Target: h.stored, Hook: func(method, name string, call func() error) error {
		mu.Lock()
		defer mu.Unlock()
		if method == "Put" && strings.HasPrefix(name, format.KindPack.Dir()) {
			if packs--; packs < 0 {
				return errors.Of(errors.KindNoSpace)
			}
		}
		return call()
	}}
	defer func() { h.repo.Target = h.stored }()
	_, err := h.trySave(save.Options{LeaveOut: folders, LeaveNothingOut: len(folders) == 0})
	return err
}

func (h *home) newest() *format.Root { return expect.Value(h.repo.Find(ctx, "")) }

func (h *home) reader() *load.Reader { return load.NewReader(h.repo, newDecoder(h.t)) }

func (h *home) storedBytes() (total int64) {
	for _, size := range expect.Value(h.repo.List(ctx, format.KindPack, format.KindIndex)).Sizes {
		total += size
	}
	return total
}

// contents reads a file of a backup.
func (h *home) contents(reader *load.Reader, root *format.Root, p string) ([]byte, error) {
	blocks := reader.Image(root)
	image := fsimage.OfExtents(blocks)
	in := expect.Value(image.Resolve(ctx, expect.Value(image.Root(ctx, nil)), p)).Last().Inode
	if fsimage.IsInline(in) {
		return in.Inline, nil
	}
	read, err := blocks.Read(ctx, wal.Span{VDisk: in.Ino, Count: fsimage.BlocksFor(in.Size)})
	if err != nil {
		return nil, err
	}
	return read.Data[:in.Size], nil
}

// tree has the contents of each file by its path. They are nil if the backup leaves the file out.
type tree map[string][]byte

func (h *home) wantBackup(root *format.Root, want tree) {
	h.t.Helper()
	reader := h.reader()
	for p, data := range want {
		got, err := h.contents(reader, root, p)
		if data == nil && !stderrors.Is(err, leaveout.Err) {
			h.t.Fatalf("%s is not left out of %s: %v", p, root.Header.Name, err)
		}
		if data != nil && (err != nil || !bytes.Equal(got, data)) {
			h.t.Fatalf("%s differs in %s: %v", p, root.Header.Name, err)
		}
	}
}

func (h *home) restoreInto(into *world, root *format.Root) restore.Result {
	h.t.Helper()
	session, end := into.target()
	defer end()
	restoration := expect.Value(h.reader().Restoration(ctx, root))
	result, err := restore.Run(ctx, session, restoration.Source, into.reporter())
	must(h.t, err)
	must(h.t, restoration.ReportLosses(ctx, into.reporter()))
	return result
}

// wantRestore requires a sound file system with exactly the kept files, and a notice for each other path.
func (h *home) wantRestore(into *world, root *format.Root, want tree) {
	h.t.Helper()
	h.restoreInto(into, root)
	into.check()
	notices := slices.Clone(into.notices)
	files := into.mount()
	for _, p := range slices.Sorted(maps.Keys(want)) {
		dir, name := files.parent(p)
		_, err := files.Lookup(ctx, &fs.Caller{}, dir, name)
		if want[p] != nil {
			if err != nil || !bytes.Equal(files.read(p), want[p]) {
				h.t.Fatalf("%s differs after the restore: %v", p, err)
			}
			continue
		}
		at := slices.IndexFunc(notices, func(text string) bool { return strings.HasPrefix(text, `"`+p+`" is not restored`) })
		if !errors.Is(err, errors.KindNotExist) || at < 0 {
			h.t.Fatalf("%s is left out, but looking it up gives %v, and the notices are %q", p, err, notices)
		}
		notices = slices.Delete(notices, at, at+1)
	}
	if len(notices) > 0 {
		h.t.Fatalf("further notices: %q", notices)
	}
}

func (m *mount) rename(from, to string) {
	m.t.Helper()
	must(m.t, m.Rename(ctx, root, m.ino(path.Dir(from)), path.Base(from), m.ino(path.Dir(to)), path.Base(to), 0))
}

func (m *mount) link(from, to string) {
	m.t.Helper()
	_, err := m.Link(ctx, root, m.ino(from), m.ino(path.Dir(to)), path.Base(to))
	must(m.t, err)
}

// toPool moves the first pieces of a file, or gives them new slots.
func (m *mount) toPool(p string, rewrite bool) {
	m.t.Helper()
	pieces := make([]slot.Owner, 8)
	for i := range pieces {
		pieces[i] = slot.Owner{Ino: uint64(m.ino(p)), Piece: uint64(i)}
	}
	must(m.t, m.SyncAll(ctx))
	must(m.t, m.MovePieces(ctx, pieces, rewrite))
}

func inBothLayouts(t *testing.T, test func(*testing.T, *world)) {
	t.Run("store", func(t *testing.T) { test(t, newWorld(t, roomy)) })
	t.Run("pool", func(t *testing.T) { test(t, pooledWorld(t, roomy)) })
}
