package backlog

import (
	"log/slog"
	"math"
	"slices"
	"syscall"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/device"
	"dfs/blockstore/touched"
	"dfs/fs/layout"
	"dfs/pool/slot"
	"dfs/wal"
)

const smallFiles = 5 * pageChunks

// countingDevice has many small files, and counts the chunks that it lists.
type countingDevice struct {
	*device.Device
	t      *testing.T
	index  uint64
	listed int
}

func newCountingDevice(t *testing.T) *countingDevice {
	opened, err := device.Open(t.TempDir(),
		device.Options{NodeID: "a", ClusterID: "c", Create: true, Logger: slog.New(slog.DiscardHandler)})
	d := &countingDevice{Device: opened, t: t}
	d.must(err)
	t.Cleanup(func() { d.must(d.Close()) })
	for i := range uint64(smallFiles) {
		d.allocate(2+i, 1)
	}
	return d
}

func (d *countingDevice) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *countingDevice) Chunks(after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, error) {
	page, err := d.Device.Chunks(after, limit)
	d.listed += len(page)
	return page, err
}

func (d *countingDevice) apply(record wal.Record) {
	d.index++
	d.must(d.Apply(d.index, &record))
}

func (d *countingDevice) allocate(ino, blocks uint64) {
	d.apply(wal.Record{Zeros: []wal.Span{{VDisk: ino, Count: blocks}}})
}

func (d *countingDevice) putLargeInode(ino uint64, isKept bool) {
	in := layout.Inode{Ino: ino, Mode: syscall.S_IFREG, Nlink: 1, Size: slot.PieceBytes, Blocks: slot.PieceBlocks}
	if isKept {
		in.Flags = layout.FlagKeep
	}
	d.apply(wal.Record{Ranges: []wal.Range{{Addr: layout.InodeAddr(ino), Data: in.Encode()}}})
}

func (d *countingDevice) wantDue(s *Scanner, files ...uint64) {
	d.t.Helper()
	d.listed = 0
	var due []uint64
	_, err := s.Scan(d.t.Context(), d, Policy{Rested: math.MaxUint64}, func(o slot.Owner) error {
		due = append(due, o.Ino)
		return nil
	})
	if err != nil || !slices.Equal(due, files) {
		d.t.Fatalf("the files %v are due, want %v; error: %v", due, files, err)
	}
}

func TestAScanSkipsUnchangedSmallFiles(t *testing.T) {
	const grown, kept = 3 * touched.GroupSize, 8*touched.GroupSize - 1 // the first and the last of their groups
	d := newCountingDevice(t)
	d.allocate(kept, slot.PieceBlocks)
	d.putLargeInode(kept, true)
	var s Scanner
	d.wantDue(&s)
	d.allocate(grown, slot.PieceBlocks)
	d.putLargeInode(grown, false)
	d.wantDue(&s, grown)
	d.putLargeInode(kept, false)
	d.wantDue(&s, grown, kept)
	if d.listed > 2*pageChunks {
		t.Errorf("a scan for two large files has listed %d chunks", d.listed)
	}
}

func TestASweepSkipsUnchangedFiles(t *testing.T) {
	d := newCountingDevice(t)
	var w Sweep
	for _, want := range []int{smallFiles, pageChunks} {
		d.allocate(touched.GroupSize, 2)
		d.listed = 0
		if _, err := w.Step(t.Context(), d, d.index); err != nil || d.listed != want {
			t.Errorf("a pass has listed %d chunks, want %d; error: %v", d.listed, want, err)
		}
	}
}
