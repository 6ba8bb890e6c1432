package direct

import (
	"bytes"
	"context"
	"fmt"
	"math/rand"
	"reflect"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs/internal/blockcache"
	"dfs/fs/internal/contents"
	"dfs/fs/internal/mover"
	"dfs/fs/internal/stock"
	"dfs/fs/layout"
	"dfs/internal/base/progress"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// Programs write only the first usedBlocks of three pieces, so that their writes overlap often. Two of the pieces
// share a map page.
const usedBlocks, usedBytes = 4, 4 * blockSize

var (
	inodes = []uint64{layout.FirstIno, layout.FirstIno + 1}
	pieces = []uint64{filemap.PerPage - 2, filemap.PerPage - 1, filemap.PerPage}
)

// TestEveryPrefixIsAStateThatProgramsSaw mixes operations, moves and the progress of the log at random. The disk after
// each record must be what programs saw after that operation, and consistent in all its counts.
func TestEveryPrefixIsAStateThatProgramsSaw(t *testing.T) {
	const seeds, steps = 200, 120
	rewrites := 0
	for seed := range int64(seeds) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSession(t, seed)
				for range steps {
					s.step()
				}
				s.send(len(s.waiting))
				s.checkCaches()
				rewrites += s.rewrites
			})
		})
		if t.Failed() {
			return
		}
	}
	t.Logf("%d calls of Rewrite have changed the queue", rewrites)
}

// TestWorkedExample is the example of the package comment, followed by a write that no move takes.
func TestWorkedExample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSession(t, 1)
		f, piece := s.files[0], pieces[0]
		s.write(f, piece*slot.PieceBytes, 6<<10, true)
		s.chmod(f)
		s.write(f, piece*slot.PieceBytes+6<<10, 6<<10, true)
		s.move(f, piece)
		for i, want := range []struct {
			mask                     slot.Mask
			blocks, pooled, mapPages uint64
		}{
			{mask: 0b001, blocks: 3, pooled: 1, mapPages: 1},
			{mask: 0b001, blocks: 3, pooled: 1, mapPages: 1},
			{mask: 0b111, blocks: 4, pooled: 3, mapPages: 1},
		} {
			s.send(1)
			in, p := s.storedInode(f.in.Ino), s.pointer(slot.Owner{Ino: f.in.Ino, Piece: piece})
			if p.Mask != want.mask || in.Blocks != want.blocks || in.Pooled != want.pooled || in.MapPages != want.mapPages {
				t.Errorf("after operation %d the mask is %b and the inode %+v, want %+v", i+1, p.Mask, in, want)
			}
		}
		s.write(f, piece*slot.PieceBytes, 1, true)
		s.send(1)
		if len(s.books.wrote) != 1 {
			t.Errorf("the mover has heard of %+v, but only the last write has gone to the log with its data", s.books.wrote)
		}
	})
}

// session does what a file server does with a Queue, on package contents.
type session struct {
	*disk
	rand     *rand.Rand
	cache    *blockcache.Cache
	queue    *Queue
	log      *steppedLog
	books    books
	files    []*file
	waiting  []outcome // of the operations in the queue
	rewrites int
}

type file struct {
	in      layout.Inode
	data    contents.File
	written [3][usedBytes]byte // for each of pieces
	lastGen wal.Gen
}

// outcome is what programs saw after an operation, and the blocks that it has reserved.
type outcome struct {
	in       layout.Inode
	written  [3][usedBytes]byte
	gen      wal.Gen
	reserved int64
}

// steppedLog takes one operation for each value in admit, and makes it durable at once.
type steppedLog struct {
	admit chan struct{}
	gen   wal.Gen
	last  []byte // the encoded record
}

func (l *steppedLog) Admit(ctx context.Context, _ int) error { return await(ctx, l.admit) }
func (l *steppedLog) Expect(time.Duration)                   {}
func (l *steppedLog) Flush(context.Context, wal.Gen) error   { return nil }
func (l *steppedLog) Durable() wal.Gen                       { return l.gen }
func (l *steppedLog) LastIndex() uint64                      { return 0 }

func (l *steppedLog) Commit(op *wal.Op) (wal.Gen, error) {
	l.gen++
	l.last = op.AppendTo(nil)
	return l.gen, nil
}

// books is the queue's Mover and Space. It notes what it is told.
type books struct {
	Mover
	wrote     []mover.Write
	allocated int64
}

func (b *books) Wrote(w mover.Write)                            { b.wrote = append(b.wrote, w) }
func (b *books) Committed(_ wal.Gen, op *wal.Op, _ stock.Taken) { b.allocated += op.AllocDelta }

func newSession(t *testing.T, seed int64) *session {
	s := &session{disk: newDisk(t), rand: rand.New(rand.NewSource(seed)), log: &steppedLog{admit: make(chan struct{})}}
	startNoMove := func(func(context.Context)) {} // the test chooses the moment of each
	s.queue = New(t.Context(), Options{Log: s.log, Mover: &s.books, Space: &s.books, Link: progress.FixedLink{},
		Go: startNoMove, FailCheck: s.FailCheck, HasFailedCheck: func() bool { return false }})
	s.cache = blockcache.New(1024, s.queue.Durable)
	t.Cleanup(s.cache.Close)
	for _, ino := range inodes {
		f := &file{in: layout.Inode{Ino: ino, Mode: syscall.S_IFREG, Nlink: 1, Size: filemap.FileBytesMin}}
		f.data.Init(s, s.cache, ino)
		f.data.Loaded(&f.in)
		s.blocks[layout.InodeAddr(ino)] = f.in.Encode()
		s.files = append(s.files, f)
	}
	return s
}

func (s *session) must(err error) {
	if err != nil {
		s.t.Helper()
		s.t.Fatal(err)
	}
}

// Flush implements contents.Session.
func (s *session) Flush(_ context.Context, _ uint64, gen wal.Gen) error {
	for len(s.waiting) > 0 && s.waiting[0].gen <= gen {
		s.send(1)
	}
	return nil
}

func (s *session) step() {
	f := s.files[s.rand.Intn(5)/4]
	piece := pieces[s.rand.Intn(len(pieces))]
	off, size := s.rand.Intn(usedBytes), 1+s.rand.Intn(usedBytes)
	if wholeBlocks := s.rand.Intn(2) == 0; wholeBlocks {
		off, size = off/blockSize*blockSize, (size+blockSize-1)/blockSize*blockSize
	}
	at := piece*slot.PieceBytes + uint64(off)
	size = min(size, usedBytes-off)
	switch choice := s.rand.Intn(40); {
	case choice < 18:
		s.write(f, at, size, true)
	case choice < 19:
		s.write(f, at, size, false)
	case choice < 29:
		s.move(f, piece)
	case choice < 32:
		s.send(s.rand.Intn(len(s.waiting) + 1))
	case choice < 34:
		s.allocate(f, at, size, unix.FALLOC_FL_KEEP_SIZE)
	case choice < 36:
		s.allocate(f, at, size, unix.FALLOC_FL_KEEP_SIZE|unix.FALLOC_FL_PUNCH_HOLE)
	case choice < 38:
		s.truncate(f, at)
	case choice < 39:
		s.chmod(f)
	default:
		s.keepBriefly(f)
	}
}

// from returns the used bytes of a piece from the file offset at on.
func (f *file) from(at uint64) []byte {
	return f.written[at/slot.PieceBytes-pieces[0]][at%slot.PieceBytes:]
}

func (s *session) write(f *file, at uint64, size int, streams bool) {
	data := f.from(at)[:size]
	s.rand.Read(data)
	var w Write
	if streams {
		p, err := f.data.Pointer(s.t.Context(), at/slot.PieceBytes)
		s.must(err)
		w = Write{Streams: true, Movable: mover.Write{Ino: f.in.Ino, Off: at, End: at + uint64(size)}, Pointer: p}
	}
	s.commit(f, w, func(e contents.Edit, _ *layout.Inode) error { return e.Write(data, at, false) })
}

func (s *session) allocate(f *file, at uint64, size int, mode uint32) {
	if mode&unix.FALLOC_FL_PUNCH_HOLE != 0 {
		clear(f.from(at)[:size])
	}
	s.commit(f, Write{}, func(e contents.Edit, _ *layout.Inode) error {
		_, err := e.Allocate(at, at+uint64(size), mode, true)
		return err
	})
}

func (s *session) truncate(f *file, size uint64) {
	clear(f.from(size))
	clear(f.written[size/slot.PieceBytes-pieces[0]+1:])
	s.commit(f, Write{}, func(e contents.Edit, _ *layout.Inode) error {
		_, err := e.Truncate(size)
		return err
	})
}

func (s *session) chmod(f *file) {
	s.commit(f, Write{}, func(_ contents.Edit, in *layout.Inode) error {
		in.Mode = syscall.S_IFREG | uint32(s.rand.Intn(0o777))
		return nil
	})
}

// keepBriefly sets and clears FlagKeep. In between the file must gain no pooled block.
func (s *session) keepBriefly(f *file) {
	for range 2 {
		s.commit(f, Write{}, func(_ contents.Edit, in *layout.Inode) error {
			in.Flags ^= layout.FlagKeep
			return nil
		})
	}
}

// commit adds one operation to the queue.
func (s *session) commit(f *file, w Write, change func(contents.Edit, *layout.Inode) error) {
	var changes contents.Changes
	defer changes.Reset(s.cache)
	in := f.in
	in.Change++
	s.must(change(changes.Edit(s.t.Context(), &f.data, &in), &in))
	op := Operation{Write: w, Files: []File{{Effect: changes.Effect(&f.data), Old: f.in, New: in}}}
	changes.Assemble(&op.Op)
	op.Ranges = append(op.Ranges, layout.DiffRanges(layout.InodeAddr(in.Ino), f.in.Encode(), in.Encode())...)
	op.AllocDelta = contents.StoreDelta(&f.in, &in)
	reserved := max(0, op.AllocDelta)
	if w.Streams && changes.FreesPage() {
		reserved++
	}
	gen, err := s.queue.Add(op)
	s.must(err)
	s.waiting = append(s.waiting, outcome{in: in, written: f.written, gen: gen, reserved: reserved})
	s.show(f, &changes, in, gen)
}

// show updates the caches.
func (s *session) show(f *file, changes *contents.Changes, in layout.Inode, gen wal.Gen) {
	changes.Apply(s.cache, gen)
	f.data.Committed(&f.in, &in)
	f.in = in
	f.lastGen = gen
}

// move puts a piece into a new slot. If no waiting write can adopt the slot, an operation of its own does.
func (s *session) move(f *file, piece uint64) {
	ctx := s.t.Context()
	m, err := f.data.BeginMove(ctx, &f.in, piece, false)
	s.must(err)
	if m == nil {
		return
	}
	defer m.Close()
	_, err = m.ReadPooled(ctx)
	s.must(err)
	m.Ref = slot.Ref{Segment: 1, Slot: len(s.slots)}
	s.put(m.Data)

	var changes contents.Changes
	defer changes.Reset(s.cache)
	in := f.in
	s.must(changes.Edit(ctx, &f.data, &in).Adopt(m))
	if s.queue.Rewrite(m.Info, in.MapPages > f.in.MapPages) {
		s.rewrites++
		s.show(f, &changes, in, f.lastGen)
		return
	}
	s.commit(f, Write{}, func(e contents.Edit, _ *layout.Inode) error { return e.Adopt(m) })
}

// send lets so many operations reach the log, and checks the disk after each.
func (s *session) send(count int) {
	for range count {
		want := s.waiting[0]
		s.waiting = s.waiting[1:]
		s.queue.Bypass(want.in.Ino)
		s.log.admit <- struct{}{}
		synctest.Wait()
		record, err := wal.DecodeRecord(s.log.last)
		s.must(err)
		if record.AllocDelta > want.reserved {
			s.t.Fatalf("the record allocates %d blocks, but has reserved %d", record.AllocDelta, want.reserved)
		}
		s.apply(record)
		if used := int64(len(s.blocks) - len(inodes)); s.books.allocated != used {
			s.t.Fatalf("%d blocks are settled, but %d are in use", s.books.allocated, used)
		}
		s.checkTable()
		s.checkFile(&want)
	}
}

func (s *session) storedInode(ino uint64) *layout.Inode {
	in, err := layout.DecodeInode(ino, s.read(layout.InodeAddr(ino)))
	s.must(err)
	return in
}

// visible removes from an inode what only says where the data is.
func visible(in layout.Inode) layout.Inode {
	in.Blocks -= in.MapPages
	in.Pooled, in.MapPages = 0, 0
	in.Flags &^= layout.FlagMapped
	return in
}

func (s *session) checkFile(want *outcome) {
	in := s.storedInode(want.in.Ino)
	s.checkCounts(in)
	if !reflect.DeepEqual(visible(*in), visible(want.in)) {
		s.t.Fatalf("the inode is %+v, but programs saw %+v", *in, want.in)
	}
	if in.Flags&layout.FlagKeep != 0 && in.Pooled != want.in.Pooled {
		s.t.Fatalf("a file with FlagKeep has %d pooled blocks instead of %d", in.Pooled, want.in.Pooled)
	}
	for i, piece := range pieces {
		owner := slot.Owner{Ino: in.Ino, Piece: piece}
		p := s.pointer(owner)
		for block := range usedBlocks {
			if !bytes.Equal(s.fileBlock(owner, p, block), want.written[i][block*blockSize:][:blockSize]) {
				s.t.Fatalf("block %d of %+v is not what programs saw; the pointer is %+v", block, owner, p)
			}
		}
	}
}

// checkCaches checks that the whole queue has led to the state that contents.Edit.Adopt gave the caches.
func (s *session) checkCaches() {
	for _, f := range s.files {
		if in := s.storedInode(f.in.Ino); !reflect.DeepEqual(*in, f.in) {
			s.t.Fatalf("the stored inode is %+v, the cached one %+v", *in, f.in)
		}
		for _, piece := range pieces {
			cached, err := f.data.Pointer(s.t.Context(), piece)
			s.must(err)
			if stored := s.pointer(slot.Owner{Ino: f.in.Ino, Piece: piece}); stored != cached {
				s.t.Fatalf("the stored pointer of piece %d is %+v, the cached one %+v", piece, stored, cached)
			}
		}
	}
}
