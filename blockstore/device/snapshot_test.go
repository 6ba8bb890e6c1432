package device

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/chunkmap"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/internal/base/errors"
	"dfs/wal"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// mustSnapshot applies an entry that creates a snapshot.
func mustSnapshot(t testing.TB, d *Device) blockstore.View {
	t.Helper()
	index := d.Applied() + 1
	check(t, d.SetSnapshots(index, append(slices.Clone(d.chunks.Snapshots().Views), blockstore.View(index))))
	d.Advance(index)
	return blockstore.View(index)
}

// mustDelete applies an entry that deletes a snapshot.
func mustDelete(t testing.TB, d *Device, v blockstore.View) {
	t.Helper()
	views := slices.DeleteFunc(slices.Clone(d.chunks.Snapshots().Views), func(w blockstore.View) bool { return w == v })
	check(t, d.SetSnapshots(d.Applied()+1, views))
	d.Advance(d.Applied() + 1)
}

// readBlock returns one block of a view, or nil if it is absent.
func readBlock(t testing.TB, r blockstore.ViewReader, vdisk, block uint64) ([]byte, []BadBlock) {
	t.Helper()
	data, present := make([]byte, blockSize), []byte{0}
	bad, err := r.Read(wal.Span{VDisk: vdisk, Block: block, Count: 1}, data, present)
	if check(t, err); present[0] == 0 {
		return nil, bad
	}
	return data, bad
}

func wantBlock(t *testing.T, r blockstore.ViewReader, vdisk, block uint64, want []byte) {
	t.Helper()
	if got, bad := readBlock(t, r, vdisk, block); len(bad) > 0 || !bytes.Equal(got, want) {
		t.Errorf("block %d of vdisk %d begins %.12x, want %.12x; bad: %+v", block, vdisk, got, want, bad)
	}
}

func filled(x byte) []byte { return bytes.Repeat([]byte{x}, blockSize) }

// dataBytes returns the space that the data files take on the host.
func dataBytes(t *testing.T, d *Device) (sum uint64) {
	t.Helper()
	for _, c := range []window.Class{window.Small, window.Large} {
		for _, f := range d.hostFiles(c, "data") {
			n, err := f.Used()
			check(t, err)
			sum += n
		}
	}
	return sum
}

// TestDeletionFreesDisk overwrites a part of one chunk, all of a second, and trims a third.
func TestDeletionFreesDisk(t *testing.T) {
	const slack = 8 * blockSize // the host's extent tree
	d := mustOpen(t, t.TempDir(), nil)
	mustApply(t, d, whole(5, 256, 3*256, 1))
	v := mustSnapshot(t, d)
	mustApply(t, d, whole(5, 256, 100, 2), whole(5, 512, 256, 2), trim(5, 768, 200))
	mustCheckpoint(t, d, "")
	if n := dataBytes(t, d); n < (768+356)*blockSize {
		t.Fatalf("the data takes only %d bytes", n)
	}
	mustDelete(t, d, v)
	for more := true; more; {
		var err error
		if u := d.SnapshotUsage(); u.Held != 0 || u.Unreclaimed != 556 {
			t.Errorf("before the checkpoint the usage is %+v", u)
		}
		more, err = d.Reclaim()
		check(t, err)
	}
	if !d.CheckpointWanted() {
		t.Error("the reclaimer does not ask for a checkpoint")
	}
	wantFile := func() {
		t.Helper()
		dropCaches(t, d)
		want := slices.Concat(bytes.Repeat(filled(2), 100), bytes.Repeat(filled(1), 156), bytes.Repeat(filled(2), 256),
			make([]byte, 200*blockSize), bytes.Repeat(filled(1), 56))
		if got, bad := mustRead(t, d, 5, 256, 768); len(bad) > 0 || !bytes.Equal(got, want) {
			t.Errorf("the file differs; bad: %v", bad)
		}
	}
	wantFile()
	check(t, reclaimAll(d))
	wantFile()
	if n, u := dataBytes(t, d), d.SnapshotUsage(); n > 568*blockSize+slack || u.Unreclaimed != 0 || d.CheckpointWanted() {
		t.Errorf("568 blocks take %d bytes; usage %+v, checkpoint wanted %v", n, u, d.CheckpointWanted())
	}
}

func TestSmallLayerPunchesSpare(t *testing.T) {
	d := mustOpen(t, t.TempDir(), nil)
	mustApply(t, d, whole(5, 256, 1, 1), whole(6, 256, 256, 1), trim(6, 0, 1<<20))
	mustCheckpoint(t, d, "")
	if d.spares(window.Large) != 1 {
		t.Fatal("there is no spare window")
	}
	mustSnapshot(t, d)
	mustApply(t, d, whole(5, 256, 1, 2))
	mustCheckpoint(t, d, "")
	if n := dataBytes(t, d); n > 8*blockSize {
		t.Errorf("two blocks take %d bytes", n)
	}
}

// TestFoldSparesCheckpointedSlots checks that a fold leaves the base of a partial write alone while a redo may need it.
func TestFoldSparesCheckpointedSlots(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 256, 200, 1))
	v := mustSnapshot(t, d)
	mustCheckpoint(t, d, "")
	mustApply(t, d, part(5, 256, 9, "one"))
	mustDelete(t, d, v)
	for range 3 {
		_, err := d.Reclaim()
		check(t, err)
	}
	check(t, d.Close())
	d = mustOpen(t, d.status.Dir, vol)
	wantBlock(t, d, 5, 256, filled(1))
}

// TestPrunedSlotStaysAbsent crashes after a trimmed block has left the map, but before its slot is punched.
func TestPrunedSlotStaysAbsent(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 0, 4, 1))
	v := mustSnapshot(t, d)
	mustApply(t, d, trim(5, 1, 1))
	mustDelete(t, d, v)
	_, err := d.Reclaim()
	check(t, err)
	mustCheckpoint(t, d, "")
	check(t, d.Close())
	d = mustOpen(t, d.status.Dir, vol)
	wantBlock(t, d, 5, 1, nil)
	check(t, d.SetSnapshots(d.Applied(), nil))
	check(t, reclaimAll(d))
	if vol.files[fileName(window.Small, 0, "data")].pages[1][0] != 0 {
		t.Error("the slot is not punched after the restart")
	}
}

// TestFoldWaitsForRoom checks that a full disk gets its hidden blocks back without a copy.
func TestFoldWaitsForRoom(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 0, 4, 1))
	v := mustSnapshot(t, d)
	mustApply(t, d, whole(5, 0, 2, 2))
	mustDelete(t, d, v)
	for _, c := range []struct {
		room  uint64
		depth int
	}{{0, 2}, {1 << 20, 1}} {
		vol.room = c.room
		check(t, reclaimAll(d))
		e, _, err := d.chunks.Lookup(geom.ChunkOf(5, 0))
		if check(t, err); e.Depth() != c.depth || vol.files[fileName(window.Small, 0, "data")].pages[0][0] == 1 {
			t.Errorf("with %d bytes free the stack is %+v, or its hidden block is not punched", c.room, e)
		}
		wantBlock(t, d, 5, 0, filled(2))
		wantBlock(t, d, 5, 3, filled(1))
	}
}

// TestDeletedFileInSnapshot covers more chunks than one step of the reclaimer takes.
func TestDeletedFileInSnapshot(t *testing.T) {
	const chunks = chunkmap.ReclaimPage + 100
	d := mustOpen(t, t.TempDir(), newFakeVolume(1))
	for i := range uint64(chunks) {
		mustApply(t, d, &wal.Record{Zeros: []wal.Span{{VDisk: 5, Block: i * 256, Count: 1}}})
	}
	v := mustSnapshot(t, d)
	mustApply(t, d, trim(5, 0, (chunks-1)*256))
	live, err := d.Chunks(nil, 10)
	check(t, err)
	next, err := d.SkipAbsent(5, 0)
	if check(t, err); len(live) != 1 || next != (chunks-1)*256 || d.SnapshotUsage().Exclusive[v] != chunks-1 {
		t.Errorf("live chunks %v, first block %d, usage %+v", live, next, d.SnapshotUsage())
	}
	mustDelete(t, d, v)
	check(t, reclaimAll(d))
	if stacks, err := d.Stacks(nil, math.MaxInt32); err != nil || !slices.Equal(stacks, live) {
		t.Errorf("%d stacks are left, %v", len(stacks), err)
	}
}

func TestRepairInLayers(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	d.EndRedo()
	mustApply(t, d, whole(5, 0, 3, 1))
	first := mustSnapshot(t, d)
	mustApply(t, d, whole(5, 0, 2, 2))
	second := mustSnapshot(t, d)
	mustApply(t, d, whole(5, 3, 1, 3))
	mustCheckpoint(t, d, "")
	data := vol.files[fileName(window.Small, 0, "data")]
	data.dead = map[int64]bool{0: true}         // block 0 of the first snapshot
	data.put(2*blockSize+100, []byte("rotten")) // block 2, in all views
	data.put((geom.SmallBlocks+1)*blockSize, []byte("rotten"))
	mustApply(t, d, part(5, 2, 9, "one"))
	bad, _, err := d.ScrubNext(nil, 1)
	check(t, err)
	var found []string
	for _, b := range bad {
		found = append(found, fmt.Sprint(b.Block, "@", b.View))
	}
	want := []string{fmt.Sprint("0@", first), fmt.Sprint("2@", first), fmt.Sprint("1@", second), "2@0"}
	if !slices.Equal(found, want) {
		t.Fatalf("the scrub found %v, want %v", found, want)
	}
	changed := filled(1)
	copy(changed[9:], "one")
	if !d.Fits(bad[3], changed) || d.Fits(bad[3], filled(1)) || !d.Fits(bad[1], filled(1)) {
		t.Error("the checksum of a rotten block is lost in its copy to the top layer")
	}
	repair := func(b BadBlock, data []byte, want bool) {
		t.Helper()
		if done, err := d.Repair(b, data, data != nil); err != nil || done != want {
			t.Errorf("repair of %+v: done %v, error %v", b, done, err)
		}
	}
	mustApply(t, d, whole(5, 4, 1, 4))
	repair(bad[3], filled(9), false) // the chunk has changed, which matters only in the live view
	repair(bad[3], changed, true)
	repair(bad[0], filled(1), true)
	repair(bad[2], nil, true)
	wantBlock(t, d.At(first), 5, 0, filled(1))
	wantBlock(t, d.At(first), 5, 1, filled(1))
	wantBlock(t, d.At(second), 5, 1, nil)
	wantBlock(t, d, 5, 2, changed)
	mustDelete(t, d, first)
	repair(bad[1], filled(1), false)
	check(t, d.checkStacks())
}

func TestSnapshotCallsRefuse(t *testing.T) {
	d := mustOpen(t, t.TempDir(), newFakeVolume(1))
	mustApply(t, d, whole(5, 0, 2, 1))
	gone, kept := mustSnapshot(t, d), mustSnapshot(t, d)
	mustApply(t, d, whole(5, 0, 1, 2))
	mustDelete(t, d, gone)
	span, id := wal.Span{VDisk: 5, Count: 1}, geom.ChunkOf(5, 0)
	wantKind(t, second(d.At(gone).Read(span, filled(0), []byte{0})), errors.KindStale, "no snapshot")
	wantKind(t, d.At(gone).Presence(span, []byte{0}), errors.KindStale)
	wantKind(t, second(d.At(gone).SkipAbsent(5, 0)), errors.KindStale)
	_, _, err := d.Changes(gone, kept, nil, 1)
	wantKind(t, err, errors.KindStale)
	_, _, err = d.Changes(kept, kept, nil, 1)
	wantKind(t, err, errors.KindInvalid)
	_, _, err = d.ReadLayer(id, gone)
	wantKind(t, err, errors.KindStale)
	for _, views := range [][]blockstore.View{{0}, {3, 3}, {3, 2}, {99}} {
		wantKind(t, d.SetSnapshots(10, views), errors.KindInvalid, "ascending")
	}

	bottom, _, err := d.ReadLayer(id, 0)
	check(t, err)
	top, _, err := d.ReadLayer(id, bottom.Next)
	check(t, err)
	wantKind(t, d.PutLayer(top), errors.KindInvalid, "out of order")
	check(t, d.PutLayer(bottom))
	if stacks, err := d.Stacks(nil, 2); err != nil || len(stacks) != 1 || stacks[0].LastIndex != 0 {
		t.Errorf("a stack without its top is listed as %v, %v", stacks, err)
	}
	overlapping := top
	overlapping.Holes = top.Present
	wantKind(t, d.PutLayer(overlapping), errors.KindInvalid)
	check(t, d.PutLayer(top))
	wantKind(t, d.PutLayer(top), errors.KindInvalid, "out of order")
	check(t, d.ResetTo(d.Applied(), nil))
	wantBlock(t, d.At(kept), 5, 0, filled(1))
	wantBlock(t, d, 5, 0, filled(2))
}

// TestReadsBesideReclaim reads snapshots while other goroutines write, delete, fold and make checkpoints.
func TestReadsBesideReclaim(t *testing.T) {
	const blocks = 48
	type sample struct {
		view blockstore.View
		data []byte
	}
	d := mustOpen(t, t.TempDir(), newFakeVolume(1))
	var samples [3]atomic.Pointer[sample]
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var g errgroup.Group
	ticks := [2]chan int{make(chan int), make(chan int)}
	repeat := func(ticks chan int, work func(n int) error) {
		g.Go(func() (err error) {
			for {
				select {
				case n := <-ticks:
					if err == nil {
						err = work(n)
					}
				case <-ctx.Done():
					return err
				}
			}
		})
	}
	repeat(ticks[0], func(int) error { return second(d.Reclaim()) })
	repeat(ticks[1], func(n int) error {
		s, got := samples[n%3].Load(), make([]byte, blocks*blockSize)
		if s == nil {
			return nil
		}
		bad, err := d.At(s.view).Read(wal.Span{VDisk: 5, Count: blocks}, got, make([]byte, blocks/8))
		if errors.Is(err, errors.KindStale) || err == nil && len(bad) == 0 && bytes.Equal(got, s.data) {
			return nil
		}
		return fmt.Errorf("snapshot %d differs: bad %v, error %w", s.view, bad, err)
	})
	live := make([]byte, blocks*blockSize)
	for n := range 400 {
		ticks[0] <- n
		ticks[1] <- n
		at := n * 7 % (blocks - 3)
		mustApply(t, d, whole(5, uint64(at), 3, byte(n)))
		copy(live[at*blockSize:], bytes.Repeat([]byte{byte(n)}, 3*blockSize))
		if n%5 == 0 {
			if old := samples[n%3].Swap(&sample{mustSnapshot(t, d), bytes.Clone(live)}); old != nil {
				mustDelete(t, d, old.view)
			}
		}
		if d.CheckpointWanted() {
			mustCheckpoint(t, d, "")
		}
	}
	stop()
	check(t, g.Wait())
	if got, bad := mustRead(t, d, 5, 0, blocks); len(bad) > 0 || !bytes.Equal(got, live) {
		t.Errorf("the live view differs; bad %v", bad)
	}
}

// TestInventedSumIsInNoSnapshot flips a bit in the checksum of an absent block, before the device's first snapshot.
func TestInventedSumIsInNoSnapshot(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 256, 20, 9))
	mustCheckpoint(t, d, "")
	check(t, d.Close())
	vol.files[fileName(window.Large, 0, "sum")].pages[0][30*window.SumSize] = 1
	d = mustOpen(t, d.status.Dir, vol)
	d.EndRedo()
	mustApply(t, d, whole(5, 256, 1, 8))

	changes, _, err := d.Changes(0, mustSnapshot(t, d), nil, 10)
	check(t, err)
	if len(changes) != 1 || geom.SlotsOf(changes[0].Written) != geom.SlotRange(0, 20) {
		t.Fatalf("the snapshot lists %x, want the 20 blocks that were written", changes)
	}
}
