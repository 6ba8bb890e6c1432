package salvage

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/device"
	"dfs/fs/layout"
	"dfs/pool/disk"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/stripe"
	"dfs/tests/support/expect"
	"dfs/wal"
	"dfs/wal/seglog"
)

var must = expect.NoError

const (
	segment = slot.SegmentID(1)
	// checkpointIndex is the log index of a fixture's store, whose log is empty.
	checkpointIndex = 10
	width           = 2
)

var modified = layout.Time{Sec: 1_600_000_000, Nsec: 123_456_789}

// fixture builds a store, and three pool disks with two data shards and their parity.
type fixture struct {
	t      *testing.T
	dir    string
	blocks map[wal.Addr][]byte
	inodes []*layout.Inode
	root   *layout.Inode
	slots  []*slot.Image
	state  *blockstore.State
	want   map[string]string // the contents of the regular files, by path
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, dir: t.TempDir(), blocks: map[wal.Addr][]byte{}, want: map[string]string{},
		state: blockstore.NewState()}
	f.blocks[layout.SuperAddr()] = (&layout.Super{RootMade: true}).Encode()
	f.root = f.newInode(syscall.S_IFDIR | 0o755)
	f.root.Ino = layout.RootIno
	f.root.NewDir(layout.RootIno, 1)
	return f
}

func (f *fixture) path(names ...string) string { return filepath.Join(f.dir, filepath.Join(names...)) }

// vdisk is the layout.Blocks of one inode.
type vdisk struct {
	*fixture
	ino uint64
}

func (v vdisk) Put(block uint64, data []byte) { v.blocks[layout.DataAddr(v.ino, block)] = data }
func (v vdisk) Free(block uint64)             { delete(v.blocks, layout.DataAddr(v.ino, block)) }

func (v vdisk) Get(block uint64) ([]byte, error) {
	return append(v.blocks[layout.DataAddr(v.ino, block)], make([]byte, wal.BlockSize)...)[:wal.BlockSize], nil
}

func (f *fixture) newInode(mode uint32) *layout.Inode {
	in := &layout.Inode{Ino: layout.FirstIno + uint64(len(f.inodes)), Mode: mode, Nlink: 1,
		UID: uint32(os.Getuid()), GID: uint32(os.Getgid()), Atime: modified, Mtime: modified}
	f.inodes = append(f.inodes, in)
	return in
}

// link adds the last name of a path to dir.
func (f *fixture) link(dir *layout.Inode, path string, in *layout.Inode) {
	must(f.t, layout.OpenDir(dir, vdisk{f, dir.Ino}).Insert(filepath.Base(path), in.Ino, in.Mode&syscall.S_IFMT))
}

func (f *fixture) mkdir(parent *layout.Inode, name string) *layout.Inode {
	in := f.newInode(syscall.S_IFDIR | 0o750)
	in.NewDir(parent.Ino, in.Ino)
	f.link(parent, name, in)
	return in
}

// content returns bytes that depend on the seed alone.
func content(seed string, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(seed))).Read(b)
	return b
}

func (f *fixture) newFile(dir *layout.Inode, path string, data []byte) *layout.Inode {
	in := f.newInode(syscall.S_IFREG | 0o640)
	in.Size = uint64(len(data))
	f.link(dir, path, in)
	f.want[path] = string(data)
	return in
}

func padded(block []byte) []byte {
	return append(slices.Clone(block), make([]byte, wal.BlockSize-len(block))...)
}

// stored adds a file whose data is in the store.
func (f *fixture) stored(dir *layout.Inode, path string, size int) *layout.Inode {
	data := content(path, size)
	in := f.newFile(dir, path, data)
	if size < 1000 {
		in.Flags, in.Inline = layout.FlagInline, data
		return in
	}
	for block := range slices.Chunk(data, wal.BlockSize) {
		vdisk{f, in.Ino}.Put(in.Blocks, padded(block))
		in.Blocks++
	}
	return in
}

// pooled adds a file whose data is in the pool.
func (f *fixture) pooled(dir *layout.Inode, path string, data []byte) *layout.Inode {
	in, page := f.newFile(dir, path, data), make([]byte, wal.BlockSize)
	for n, piece := range slices.Collect(slices.Chunk(data, slot.PieceBytes)) {
		s := f.addSlot(slot.Owner{Ino: in.Ino, Piece: uint64(n)}, piece)
		filemap.Set(page, s.Owner, filemap.Pointer{Ref: s.Ref, Stored: s.Mask.Count(), Mask: s.Mask})
		in.Pooled += uint64(s.Mask.Count())
	}
	in.Flags, in.MapPages, in.Blocks = layout.FlagMapped, 1, in.Pooled+1
	vdisk{f, in.Ino}.Put(filemap.Base, page)
	return in
}

func (f *fixture) addSlot(owner slot.Owner, data []byte) *slot.Image {
	s := &slot.Image{Buffer: make([]byte, disk.ImageBytes)}
	s.Info = slot.Info{Segment: segment, Slot: len(f.slots), Owner: owner,
		Mask: slot.Run(0, (len(data)+slot.BlockSize-1)/slot.BlockSize)}
	copy(s.Buffer[slot.BlockSize:], data)
	for _, block := range s.Mask.All() {
		s.Sums[block] = s.Sum(block, s.Row(block))
	}
	f.slots = append(f.slots, s)
	return s
}

// save writes the store and the disks, and returns the options that name them all.
func (f *fixture) save() Options {
	f.saveStore()
	opt := Options{Store: f.path("store"), Dest: f.path("dest")}
	for index := range width + 1 {
		opt.Disks = append(opt.Disks, f.saveDisk(fmt.Sprint("disk", index), diskSpec{shard: slot.ShardOf(width, index)}))
	}
	return opt
}

func (f *fixture) openDevice() *device.Device {
	return expect.Value(device.Open(f.path("store", "blocks"),
		device.Options{NodeID: "a", ClusterID: "c", Create: true, Logger: slog.New(slog.DiscardHandler)}))
}

func (f *fixture) saveStore() {
	for _, in := range f.inodes {
		f.blocks[layout.InodeAddr(in.Ino)] = in.Encode()
	}
	var record wal.Record
	for at, data := range f.blocks {
		record.Ranges = append(record.Ranges, wal.Range{Addr: at, Data: data})
	}
	d := f.openDevice()
	must(f.t, d.Apply(checkpointIndex, &record))
	_, finish, err := d.Checkpoint(f.state.Encode())
	must(f.t, err)
	must(f.t, finish())
	must(f.t, d.Close())
	f.saveLog()
}

// saveLog writes an empty log. A missing one would count as a loss.
func (f *fixture) saveLog() {
	dir := f.path("store", "raft", "log")
	must(f.t, os.RemoveAll(dir))
	log := expect.Value(seglog.Open(dir, seglog.Options{SegmentBytes: 1 << 20}))
	must(f.t, log.Close())
}

// diskSpec describes a pool disk. The store has no node.json, so its cluster is "".
type diskSpec struct {
	cluster string
	shard   slot.Shard
	id      slot.Stamp // default: the first entry
}

func (f *fixture) saveDisk(name string, spec diskSpec) (dir string) {
	dir, ctx := f.path(name), f.t.Context()
	must(f.t, os.Mkdir(dir, 0o700))
	d, part := expect.Value(disk.Open(ctx, disk.OS{}, dir, "")), slot.Part{Segment: segment, Shard: spec.shard}
	defer d.Close()
	must(f.t, d.Format(ctx, spec.cluster))
	spec.id.Index = max(spec.id.Index, 1)
	must(f.t, d.Create(ctx, part, spec.id))
	coder := stripe.NewCoder()
	for _, whole := range f.slots {
		s := &slot.Image{Shard: spec.shard, Buffer: make([]byte, disk.ImageBytes)}
		must(f.t, coder.Cut(whole, s))
		must(f.t, d.Write(ctx, s.Head, s.Buffer))
	}
	must(f.t, d.Sync(ctx, part, slot.Range(0, len(f.slots))))
	return dir
}

// rot flips a bit in each place below dir that has these bytes.
func (f *fixture) rot(dir string, mark []byte) {
	f.t.Helper()
	found := false
	eachFile(f.t, dir, func(path string) {
		file := expect.Value(os.OpenFile(path, os.O_RDWR, 0))
		defer func() { must(f.t, file.Close()) }()
		head := make([]byte, 4<<20) // the block files are sparse, and far longer
		n, _ := file.ReadAt(head, 0)
		if at := strings.Index(string(head[:n]), string(mark)); at >= 0 {
			expect.Value(file.WriteAt([]byte{mark[len(mark)-1] ^ 1}, int64(at+len(mark)-1)))
			found = true
		}
	})
	if !found {
		f.t.Fatalf("%s lacks the bytes that are to rot", dir)
	}
}

// blockOf returns the beginning of a file's block.
func (f *fixture) blockOf(path string, block int) []byte {
	return []byte(f.want[path][block*wal.BlockSize:][:32])
}

func eachFile(t *testing.T, dir string, visit func(path string)) {
	t.Helper()
	must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			visit(path)
		}
		return err
	}))
}

// checkFiles compares all regular files below dir.
func checkFiles(t *testing.T, dir string, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	eachFile(t, dir, func(path string) { got[strings.TrimPrefix(path, dir+"/")] = expect.ReadFile(t, path) })
	if gotNames, names := slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)); !slices.Equal(gotNames, names) {
		t.Fatalf("%s has %q, want %q", dir, gotNames, names)
	}
	for path := range want {
		if got[path] != want[path] {
			t.Errorf("%s has other contents: %d bytes, want %d", path, len(got[path]), len(want[path]))
		}
	}
}

// run must finish, with these losses in the form "STATE PATH".
func run(t *testing.T, opt Options, losses ...string) *Report {
	t.Helper()
	r, err := Run(t.Context(), opt)
	must(t, err)
	var got []string
	for _, l := range r.NotWhole {
		got = append(got, string(l.State)+" "+l.Path)
	}
	if !r.Finished || !slices.Equal(got, losses) {
		t.Fatalf("want the losses %q: %+v", losses, r)
	}
	return r
}

// withHoles returns data with zeros in some blocks.
func withHoles(data string, blocks ...int) string {
	b := []byte(data)
	for _, block := range blocks {
		clear(b[block*wal.BlockSize : min(len(b), (block+1)*wal.BlockSize)])
	}
	return string(b)
}
