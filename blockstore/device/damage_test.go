package device

import (
	"bytes"
	"slices"
	"syscall"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// TestDamage flips a bit, swaps two blocks, and lets an entry of the sums rot; each is seen, told and repaired.
func TestDamage(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 16, 4, 9))
	_ = d.windows.WriteAll()
	f := vol.files[fileName(window.Large, 0, "data")]
	f.pages[0][100] ^= 1
	f.pages[2], f.pages[3] = f.pages[3], f.pages[2] // the same bytes at the wrong address: the sums are not the same
	_, bad := mustRead(t, d, 5, 16, 4)
	if len(bad) != 1 || bad[0].Block != 16 || bad[0].Suspect || bad[0].LastIndex != 1 {
		t.Fatalf("bad %+v", bad)
	}
	scrubbed, next, err := d.ScrubNext(nil, 10)
	if err != nil || len(scrubbed) != 1 || next == nil {
		t.Fatal(scrubbed, next, err)
	}
	if _, next, err = d.ScrubNext(next, 10); next != nil || err != nil {
		t.Fatal(next, err)
	}
	c, listed, err := d.ReadChunk(geom.ChunkOf(5, 16))
	if err != nil || len(listed) != 1 || len(c.Data) != 3*blockSize || c.Present[0] != 0b1110 {
		t.Fatal(listed, c.Present, err)
	}
	if _, _, err := d.ChunkHash(geom.ChunkOf(5, 16)); !errors.Is(err, errors.KindCorrupt) {
		t.Fatal("hash of a damaged chunk:", err)
	}
	data := bytes.Repeat([]byte{9}, blockSize)
	if !d.Fits(bad[0], data) || d.Fits(bad[0], bytes.Repeat([]byte{8}, blockSize)) || d.Fits(bad[0], data[1:]) || d.Fits(bad[0], nil) {
		t.Fatal("what was there fits, and nothing else")
	}
	other := bad[0]
	if other.Block++; d.Fits(other, data) {
		t.Fatal("content of another block fits")
	}
	if d.Fits(BadBlock{Addr: bad[0].Addr}, data) {
		t.Fatal("content fits a checksum that is not known")
	}
	stale := bad[0]
	stale.LastIndex = 0
	for _, old := range [][]byte{nil, bytes.Repeat([]byte{8}, blockSize)} {
		if done, err := d.Repair(stale, old, old != nil); done || err != nil {
			t.Fatal("repair over a change:", done, err)
		}
	}
	if done, err := d.Repair(stale, data, true); !done || err != nil { // only another block of the chunk has changed
		t.Fatal(done, err)
	}
	if done, err := d.Repair(bad[0], data, true); done || err != nil {
		t.Fatal("repair of a good block:", done, err)
	}
	if dst, bad := mustRead(t, d, 5, 16, 4); len(bad) != 0 || !bytes.Equal(dst, bytes.Repeat([]byte{9}, 4*blockSize)) {
		t.Fatal(bad)
	}
}

// TestMisplaced writes one block's data and sum in another's place.
func TestMisplaced(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	*d.cacheMax() = 0
	mustApply(t, d, whole(5, 16, 1, 9), whole(5, 17, 1, 8), whole(6, 0, 1, 1)) // the last one drives chunk 1 from the cache
	_ = d.windows.WriteAll()
	f, s := vol.files[fileName(window.Large, 0, "data")], vol.files[fileName(window.Large, 0, "sum")]
	f.pages[1] = f.pages[0]
	copy(s.pages[0][4:8], s.pages[0][0:4])
	_, bad := mustRead(t, d, 5, 16, 2)
	if len(bad) != 1 || bad[0].Block != 17 {
		t.Fatalf("bad %+v", bad)
	}
}

// TestPartOfDamaged changes a part of a damaged block: it stays bad (suspect) until it is rewritten.
func TestPartOfDamaged(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 0, 1, 9))
	_ = d.windows.WriteAll()
	vol.files[fileName(window.Small, 0, "data")].pages[0][100] ^= 1
	part := &wal.Record{Ranges: []wal.Range{{Addr: wal.Addr{VDisk: 5}, Off: 200, Data: []byte("x")}}}
	mustApply(t, d, part, part)
	mustCheckpoint(t, d, "")
	d.Close()
	if _, bad := mustRead(t, mustOpen(t, d.status.Dir, vol), 5, 0, 1); len(bad) != 1 || !bad[0].Suspect || bad[0].LastIndex != 3 {
		t.Fatalf("bad %+v", bad)
	}
}

// TestFitsAfterPartOfRotten: a block that rotted and was then changed in parts stays bad, and what it ought to hold still fits it, in a
// replica that redid it. Nothing does where a change met the rotten bytes, nor where the redo was not over, nor after a restart.
func TestFitsAfterPartOfRotten(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	good := bytes.Repeat([]byte{9}, blockSize)
	change := func(block uint64, off uint32, text string) {
		t.Helper()
		mustApply(t, d, &wal.Record{Ranges: []wal.Range{{Addr: wal.Addr{VDisk: 5, Block: block}, Off: off, Data: []byte(text)}}})
	}
	fits := func(block uint64, data []byte) bool {
		t.Helper()
		_, bad := mustRead(t, d, 5, block, 1)
		if len(bad) != 1 || bad[0].Suspect != (block == 2) {
			t.Fatalf("block %d: bad %+v", block, bad)
		}
		return d.Fits(bad[0], data)
	}
	mustApply(t, d, whole(5, 0, 3, 9))
	_ = d.windows.WriteAll()
	for block := range 3 {
		vol.files[fileName(window.Small, 0, "data")].pages[int64(block)][100] ^= 1
	}
	change(2, 200, "early")
	d.EndRedo()
	redone := bytes.Clone(good)
	copy(redone[200:], "early")
	if fits(2, redone) {
		t.Error("content fits a block that a redo changed while it was unfit: its checksum may have been ahead of it")
	}
	change(2, 300, "late")
	if copy(redone[300:], "late"); fits(2, redone) {
		t.Error("content fits such a block after another change")
	}
	change(1, 90, "over the rotten byte")
	over := bytes.Clone(good)
	if copy(over[90:], "over the rotten byte"); fits(1, over) {
		t.Error("content fits that cannot be told")
	}
	was := bytes.Clone(good)
	for i, text := range []string{"x", "and once more", "x"} {
		change(0, uint32(200+4*i), text)
		if copy(good[200+4*i:], text); !fits(0, good) {
			t.Fatalf("after change %d the right content does not fit", i)
		}
		rotten := bytes.Clone(good)
		rotten[100] ^= 1
		if fits(0, rotten) || fits(0, was) || fits(0, good[1:]) || fits(0, nil) {
			t.Fatal("other content fits")
		}
		was = bytes.Clone(good)
	}
	change(1, 90, string(bytes.Repeat([]byte{9}, 20))) // all as it was before it rotted
	if _, bad := mustRead(t, d, 5, 1, 1); len(bad) != 0 {
		t.Errorf("a block that has come to fit its checksum: %+v", bad)
	}
	_, bad := mustRead(t, d, 5, 0, 1)
	mustCheckpoint(t, d, "")
	d.Close()
	again := mustOpen(t, d.status.Dir, vol)
	if again.Fits(bad[0], good) {
		t.Error("after a restart nothing is known of it")
	}
	if done, err := again.Repair(bad[0], good, true); !done || err != nil {
		t.Fatal(done, err)
	}
	if dst, bad := mustRead(t, again, 5, 0, 1); len(bad) != 0 || !bytes.Equal(dst, good) {
		t.Fatal(bad)
	}
}

func TestRepairAbsent(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 0, 1, 9))
	_ = d.windows.WriteAll()
	vol.files[fileName(window.Small, 0, "data")].pages[0][100] ^= 1
	_, bad := mustRead(t, d, 5, 0, 1)
	if done, err := d.Repair(bad[0], nil, false); !done || err != nil {
		t.Fatal(done, err)
	}
	if infos, err := d.Chunks(nil, 10); err != nil || len(infos) != 0 {
		t.Fatal(infos, err)
	}
	if err := d.checkInvariants(); err != nil {
		t.Fatal(err)
	}
}

// TestLostSums turns a sector of the checksum file to zeros: what it told of must not read as zeros, not even after
// the chunk was changed once more.
func TestLostSums(t *testing.T) {
	for _, lost := range []uint64{0, 1} { // so many blocks are absent on the other replica, too, that were present here
		vol := newFakeVolume(1)
		d := mustOpen(t, t.TempDir(), vol)
		mustApply(t, d, whole(5, 256, 20, 9), &wal.Record{Trims: []wal.Span{{VDisk: 5, Block: 266, Count: 2}}})
		mustCheckpoint(t, d, "")
		d.Close()
		clear(vol.files[fileName(window.Large, 0, "sum")].pages[0][:512]) // slots 0 to 127
		d = mustOpen(t, d.status.Dir, vol)
		d.EndRedo()
		mustApply(t, d, whole(5, 257, 1, 9))
		mustCheckpoint(t, d, "")
		d.Close()
		d = mustOpen(t, d.status.Dir, vol)
		if _, bad, err := d.ReadChunk(geom.ChunkOf(5, 256)); err != nil || len(bad) != 17 {
			t.Fatal(len(bad), err)
		}
		present := make([]byte, 32)
		if err := d.Presence(wal.Span{VDisk: 5, Block: 256, Count: 256}, present); err != nil || geom.SlotsOf(present).Count() != 18 {
			t.Fatalf("%d blocks are present, %v", geom.SlotsOf(present).Count(), err)
		}
		bad, _, err := d.ScrubNext(nil, 1)
		if err != nil {
			t.Fatal(err)
		}
		for _, b := range bad {
			is := b.Block < 276-lost && b.Block != 266 && b.Block != 267
			done, err := d.Repair(b, bytes.Repeat([]byte{9}, blockSize), is)
			if err != nil || is && !done {
				t.Fatal(b, done, err)
			}
		}
		for range 2 {
			c, bad, err := d.ReadChunk(geom.ChunkOf(5, 256))
			if err != nil || len(bad) != 0 || len(c.Data) != int(18-lost)*blockSize || c.LastIndex != 3 || bytes.Count(c.Data, []byte{9}) != len(c.Data) {
				t.Fatal(len(bad), len(c.Data), err)
			}
			mustCheckpoint(t, d, "")
			d.Close()
			d = mustOpen(t, d.status.Dir, vol)
		}
	}
}

// TestPartOfLostSum changes a part of a block whose checksum entry was lost: what was not changed must not read as zeros from then on.
func TestPartOfLostSum(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 256, 20, 9))
	mustCheckpoint(t, d, "")
	d.Close()
	clear(vol.files[fileName(window.Large, 0, "sum")].pages[0][:512])
	d = mustOpen(t, d.status.Dir, vol)
	d.EndRedo()
	at := wal.Addr{VDisk: 5, Block: 258}
	mustApply(t, d, &wal.Record{Ranges: []wal.Range{{Addr: at, Off: 100, Data: []byte{1, 1}}}})
	for _, when := range []string{"at once", "after a restart"} {
		data, bad := mustRead(t, d, at.VDisk, at.Block, 1)
		if len(bad) != 1 {
			t.Fatalf("%s the block reads as good, and begins with %d", when, data[0])
		}
		if bad[0].Suspect {
			t.Errorf("%s the block is told as what a redo made of it, which a majority (of one, maybe) may agree on", when)
		}
		mustCheckpoint(t, d, "")
		d.Close()
		d = mustOpen(t, d.status.Dir, vol)
		d.EndRedo()
	}
	_, bad := mustRead(t, d, at.VDisk, at.Block, 1)
	whole := bytes.Repeat([]byte{9}, blockSize)
	copy(whole[100:], []byte{1, 1})
	if done, err := d.Repair(bad[0], whole, true); err != nil || !done {
		t.Fatal(done, err)
	}
	if data, bad := mustRead(t, d, at.VDisk, at.Block, 1); len(bad) != 0 || !bytes.Equal(data, whole) {
		t.Fatal("after the repair", bad)
	}
}

// TestLostSumsAndCopy: a chunk that lost checksum entries and is then copied whole from another replica is in doubt no more.
func TestLostSumsAndCopy(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 256, 20, 9))
	mustCheckpoint(t, d, "")
	in, _, err := d.ReadChunk(geom.ChunkOf(5, 256))
	if err != nil {
		t.Fatal(err)
	}
	d.Close()
	clear(vol.files[fileName(window.Large, 0, "sum")].pages[0][:512])
	d = mustOpen(t, d.status.Dir, vol)
	d.EndRedo()
	if _, bad, err := d.ReadChunk(in.ChunkID); err != nil || len(bad) != 20 {
		t.Fatal(len(bad), err)
	}
	in.LastIndex = 2
	if err := d.PutChunk(in); err != nil {
		t.Fatal(err)
	}
	if err := d.ResetTo(2, nil); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		c, bad, err := d.ReadChunk(in.ChunkID)
		if err != nil || len(bad) != 0 || !bytes.Equal(c.Data, in.Data) {
			t.Fatalf("%d bad blocks, %d bytes, %v", len(bad), len(c.Data), err)
		}
		d.Close()
		d = mustOpen(t, d.status.Dir, vol)
	}
}

// TestNoSpace fills the host's disk: told as such, and final.
func TestNoSpace(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 0, 1, 9))
	vol.ops, vol.fail, vol.err = 0, 1, syscall.ENOSPC
	wantKind(t, d.Apply(2, whole(5, 1, 2, 9)), errors.KindNoSpace, "log entry 2")
	wantKind(t, d.Apply(3, &wal.Record{}), errors.KindNoSpace)
	if d.Applied() != 1 {
		t.Fatal(d.Applied())
	}
}

// TestPunchIsSynced loses power after a checkpoint whose only change of the data file was a hole.
func TestPunchIsSynced(t *testing.T) {
	for seed := range uint64(8) {
		vol := newFakeVolume(seed)
		d := mustOpen(t, t.TempDir(), vol)
		mustApply(t, d, whole(1, 0, 4, 1))
		mustCheckpoint(t, d, "")
		mustApply(t, d, &wal.Record{Zeros: []wal.Span{{VDisk: 1, Block: 1, Count: 2}}})
		mustCheckpoint(t, d, "")
		d.Close()
		vol.powerLoss()
		if _, bad := mustRead(t, mustOpen(t, d.status.Dir, vol), 1, 0, 4); len(bad) > 0 {
			t.Fatal(bad)
		}
	}
}

// TestZeroOverLeftovers: a block whose sum was lost in a crash but not its data is absent and not empty on the disk. A
// Zero must empty it.
func TestZeroOverLeftovers(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(1, 0, 1, 1))
	mustCheckpoint(t, d, "")
	d.Close()
	vol.files[fileName(window.Small, 0, "data")].put(blockSize, []byte("left over"))
	d = mustOpen(t, d.status.Dir, vol)
	mustApply(t, d, &wal.Record{Zeros: []wal.Span{{VDisk: 1, Block: 1, Count: 1}}})
	if _, bad := mustRead(t, d, 1, 0, 2); len(bad) > 0 {
		t.Fatal(bad)
	}
}

// TestInventedSum lets a checksum entry of an absent block become one: the block stays absent, and
// nothing of the chunk is in doubt, also after a restart.
func TestInventedSum(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 256, 20, 9))
	mustCheckpoint(t, d, "")
	d.Close()
	vol.files[fileName(window.Large, 0, "sum")].pages[0][30*window.SumSize] = 0x55
	d = mustOpen(t, d.status.Dir, vol)
	d.EndRedo()
	span, present := wal.Span{VDisk: 5, Block: 256, Count: 256}, make([]byte, 32)
	if bad, _, err := d.ScrubNext(nil, 10); err != nil || len(bad) > 0 {
		t.Fatalf("%d bad blocks, %v", len(bad), err)
	}
	if err := d.Presence(span, present); err != nil || geom.SlotsOf(present).Count() != 20 {
		t.Fatalf("%d blocks are present, %v", geom.SlotsOf(present).Count(), err)
	}
	mustCheckpoint(t, d, "")
	d.Close()
	d = mustOpen(t, d.status.Dir, vol)
	wantBlock(t, d, 5, 256+30, nil)
	mustApply(t, d, whole(5, 256+30, 1, 7))
	mustCheckpoint(t, d, "")
	if err := d.checkInvariants(); err != nil {
		t.Fatal("after the block was written:", err)
	}
}

// TestDoubtOutlastsABlockFromAhead: of a chunk that lost checksums another replica tells a block that it has by a later log entry. The
// other lost one is still told as bad.
func TestDoubtOutlastsABlockFromAhead(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 256+4, 1, 9), whole(5, 256+9, 1, 9))
	mustCheckpoint(t, d, "")
	d.Close()
	clear(vol.files[fileName(window.Large, 0, "sum")].pages[0][:512])
	d = mustOpen(t, d.status.Dir, vol)
	d.EndRedo()
	_, bad := mustRead(t, d, 5, 256, 16)
	if len(bad) != 2 {
		t.Fatalf("%d blocks are told as bad", len(bad))
	}
	if done, err := d.Repair(bad[0], bytes.Repeat([]byte{4}, blockSize), true); !done || err != nil {
		t.Fatal(done, err)
	}
	if _, bad := mustRead(t, d, 5, 256, 16); len(bad) != 1 || bad[0].Block != 256+9 {
		t.Error("after the repair of one:", bad)
	}
}

// TestLostSumsRedone: the redo changes the very chunk that lost checksum entries. What it does not write whole or trim is bad, and nothing
// else is.
func TestLostSumsRedone(t *testing.T) {
	part := func(block uint64) *wal.Record {
		return &wal.Record{Ranges: []wal.Range{{Addr: wal.Addr{VDisk: 5, Block: block}, Off: 100, Data: []byte{1, 1}}}}
	}
	trim := func(block, count uint64) *wal.Record {
		return &wal.Record{Trims: []wal.Span{{VDisk: 5, Block: block, Count: count}}}
	}
	for _, tc := range []struct {
		what string
		redo []*wal.Record
		good []uint64 // of the 20 blocks that were lost
	}{
		{"another block", []*wal.Record{whole(5, 300, 1, 9)}, nil},
		{"parts of lost blocks", []*wal.Record{part(258), part(258), part(259), whole(5, 259, 1, 9)}, []uint64{259}},
		{"a trim of lost blocks", []*wal.Record{trim(256, 2)}, []uint64{256, 257}},
		{"a part of a trimmed block", []*wal.Record{whole(5, 256, 1, 9), trim(256, 1), part(256)}, []uint64{256}},
		{"zeros", []*wal.Record{part(256), {Zeros: []wal.Span{{VDisk: 5, Block: 256, Count: 2}}}}, []uint64{256, 257}},
		{"a trim up to the end", []*wal.Record{trim(272, 240)}, []uint64{272, 273, 274, 275}},
		{"many new blocks", []*wal.Record{whole(5, 384, 128, 9)}, nil},
	} {
		for _, before := range []bool{false, true} { // the disk has what is redone
			vol := newFakeVolume(1)
			d := mustOpen(t, t.TempDir(), vol)
			mustApply(t, d, whole(5, 256, 20, 9))
			mustCheckpoint(t, d, "")
			if before {
				mustApply(t, d, tc.redo...)
				_ = d.windows.WriteAll()
			}
			d.Close()
			delete(vol.files, doubleName(0)) // an image may be good for a lost block
			delete(vol.files, doubleName(1))
			clear(vol.files[fileName(window.Large, 0, "sum")].pages[0][:512])
			d = mustOpen(t, d.status.Dir, vol)
			mustApply(t, d, tc.redo...)
			for _, when := range []string{"in the redo", "after a checkpoint and a crash in the redo", "later"} {
				_, bad := mustRead(t, d, 5, 256, 256)
				at := map[uint64]bool{}
				for _, b := range bad {
					at[b.Block] = true
				}
				for b := uint64(256); b < 512; b++ {
					if want := b < 276 && !slices.Contains(tc.good, b); at[b] != want {
						t.Errorf("%s (on the disk before: %v), %s: block %d is bad: %v", tc.what, before, when, b, at[b])
					}
				}
				if err := d.checkInvariants(); err != nil {
					t.Error(err)
				}
				mustCheckpoint(t, d, "")
				d.Close()
				d = mustOpen(t, d.status.Dir, vol)
				if when != "in the redo" {
					d.EndRedo()
				}
			}
		}
	}
}

// TestPutLostBlocks: what another replica has lost is bad here, also after a change of a part and after a restart, until it is repaired or written whole. What
// the block held before stays on the disk: it may be the last good copy.
func TestPutLostBlocks(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	in := blockstore.ChunkData{Present: []byte{0b10010, 0}, Lost: []byte{0b01101, 0}, Data: append(bytes.Repeat([]byte{1}, blockSize), bytes.Repeat([]byte{4}, blockSize)...)}
	in.VDisk, in.LastIndex = 5, 1
	mustApply(t, d, whole(5, 0, 4, 7))
	wrong := in
	wrong.Lost = in.Lost[1:]
	wantKind(t, d.PutChunk(wrong), errors.KindInvalid, "lost")
	if err := d.PutChunk(in); err != nil {
		t.Fatal(err)
	}
	var had [blockSize]byte
	if there, err := d.Peek(wal.Addr{VDisk: 5, Block: 3}, had[:]); !there || err != nil || had[0] != 7 {
		t.Errorf("before it was lost, the block held %d: %v %v", had[0], there, err)
	}
	none := blockstore.ChunkData{ChunkInfo: in.ChunkInfo, Present: make([]byte, 2), Lost: []byte{1, 0}}
	if none.VDisk = 6; d.PutChunk(none) != nil {
		t.Fatal("a chunk of nothing but a lost block")
	}
	if err := d.ResetTo(1, nil); err != nil {
		t.Fatal(err)
	}
	d.EndRedo()
	mustApply(t, d, whole(5, 2, 1, 9), &wal.Record{Ranges: []wal.Range{{Addr: wal.Addr{VDisk: 5}, Off: 100, Data: []byte{1, 1}}}})
	for range 2 {
		if _, bad := mustRead(t, d, 6, 0, 2); len(bad) != 1 {
			t.Errorf("of vdisk 6: %v", bad)
		}
		data, bad := mustRead(t, d, 5, 0, 5)
		if len(bad) != 2 || bad[0].Block != 0 || bad[0].Suspect || bad[1].Block != 3 || data[blockSize] != 1 || data[2*blockSize] != 9 || data[4*blockSize] != 4 {
			t.Fatalf("bad %+v", bad)
		}
		mustCheckpoint(t, d, "")
		d.Close()
		d = mustOpen(t, d.status.Dir, vol)
		d.EndRedo()
	}
	_, bad := mustRead(t, d, 5, 3, 1)
	if done, err := d.Repair(bad[0], bytes.Repeat([]byte{3}, blockSize), true); !done || err != nil {
		t.Fatal(done, err)
	}
	if data, bad := mustRead(t, d, 5, 3, 1); len(bad) != 0 || data[0] != 3 {
		t.Fatal("after the repair", bad)
	}
}

// TestRottenBelowTheCache: what the scrub finds on the disk is repaired there, although the host's cache still has the block as it was.
func TestRottenBelowTheCache(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 0, 3, 9))
	_ = d.windows.WriteAll()
	vol.files[fileName(window.Small, 0, "data")].rotten = map[int64]bool{1: true}
	bad, _, err := d.ScrubNext(nil, 10)
	if err != nil || len(bad) != 1 || bad[0].Block != 1 {
		t.Fatal(bad, err)
	}
	if done, err := d.Repair(bad[0], bytes.Repeat([]byte{9}, blockSize), true); !done || err != nil {
		t.Error("not repaired:", done, err)
	}
	if bad, _, err := d.ScrubNext(nil, 10); err != nil || len(bad) != 0 {
		t.Error("after the repair the disk has", bad, err)
	}
}

// TestUnreadableSums: a page of checksums that the disk cannot read costs the blocks of its chunks, not the node. They are repaired, or written whole.
func TestUnreadableSums(t *testing.T) {
	part := &wal.Record{Ranges: []wal.Range{{Addr: wal.Addr{VDisk: 5, Block: 257}, Off: 100, Data: []byte{9}}}}
	for what, before := range map[string][]*wal.Record{
		"at a start":                        nil,
		"behind a free window":              {{Trims: []wal.Span{{VDisk: 5, Block: 768, Count: 20}}}},
		"with images of parts":              {part},
		"while the checksums are in memory": {part},
	} {
		vol := newFakeVolume(1)
		d := mustOpen(t, t.TempDir(), vol)
		mustApply(t, d, whole(5, 256, 20, 9), whole(5, 768, 20, 9), whole(5, 512, 20, 9))
		mustCheckpoint(t, d, "")
		mustApply(t, d, before...)
		mustCheckpoint(t, d, "")
		if what == "while the checksums are in memory" {
			vol.files[fileName(window.Large, 0, "sum")].dead = map[int64]bool{0: true}
			mustApply(t, d, part)
			mustCheckpoint(t, d, "")
		}
		d.Close()
		vol.files[fileName(window.Large, 0, "sum")].dead = map[int64]bool{0: true}
		d = mustOpen(t, d.status.Dir, vol)
		mustApply(t, d, whole(5, 256, 1, 8))
		d.EndRedo()
		for _, block := range []uint64{256, 512} {
			_, bad := mustRead(t, d, 5, block, 20)
			for _, b := range bad {
				if done, err := d.Repair(b, bytes.Repeat([]byte{9}, blockSize), true); !done || err != nil {
					t.Fatal(done, err)
				}
			}
			if data, left := mustRead(t, d, 5, block, 20); len(left) != 0 || data[blockSize] != 9 || len(bad) != 20-int(512-block)/256 {
				t.Errorf("%s: from block %d on %d were bad, %d after the repair", what, block, len(bad), len(left))
			}
		}
		mustCheckpoint(t, d, "")
		d.Close()
	}
}

// TestSumsReadLater: checksums that cannot be read for a moment are not lost for good.
func TestSumsReadLater(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 256, 20, 9))
	mustCheckpoint(t, d, "")
	d.Close()
	d = mustOpen(t, d.status.Dir, vol)
	vol.files[fileName(window.Large, 0, "sum")].dead = map[int64]bool{0: true}
	if _, bad := mustRead(t, d, 5, 256, 20); len(bad) != 20 {
		t.Errorf("%d blocks are bad while their checksums cannot be read", len(bad))
	}
	d.Close()
	vol.files[fileName(window.Large, 0, "sum")].dead = nil
	if _, bad := mustRead(t, mustOpen(t, d.status.Dir, vol), 5, 256, 20); len(bad) != 0 {
		t.Errorf("%d blocks are bad after that", len(bad))
	}
}

// TestUnreadableInTheRedo: what a redo makes of a block that cannot be read is nobody's to agree on.
func TestUnreadableInTheRedo(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 256, 2, 9))
	mustCheckpoint(t, d, "")
	d.Close()
	vol.files[fileName(window.Large, 0, "data")].dead = map[int64]bool{0: true}
	d = mustOpen(t, d.status.Dir, vol)
	mustApply(t, d, &wal.Record{Ranges: []wal.Range{{Addr: wal.Addr{VDisk: 5, Block: 256}, Off: 100, Data: []byte{1, 1}}}})
	if _, bad := mustRead(t, d, 5, 256, 1); len(bad) != 1 || bad[0].Suspect {
		t.Errorf("bad %+v", bad)
	}
}
