package disk_test

import (
	"bytes"
	"runtime"
	"slices"
	"syscall"
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/base/pagemem"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/pool/stripe"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
)

// Shards of each size. The second is one row shorter than the others of its layout.
var (
	dataShard, shortShard, parityShard = slot.ShardOf(2, 1), slot.ShardOf(3, 2), slot.ShardOf(4, 5)

	someShards = []slot.Shard{dataShard, shortShard, parityShard}
)

// shardRig is one shard of the rig's segment.
type shardRig struct {
	*rig
	part  slot.Part
	coder *stripe.Coder
}

func (r *rig) shard(shard slot.Shard) shardRig {
	s := shardRig{r, slot.Part{Segment: segment, Shard: shard}, stripe.NewCoder()}
	r.ok(r.Create(r.t.Context(), s.part, firstID))
	return s
}

func (s shardRig) cut(n int, mask slot.Mask, version int) *slot.Image {
	cut := &slot.Image{Shard: s.part.Shard, Buffer: make([]byte, disk.ImageBytes)}
	s.ok(s.coder.Cut(&pooltest.Slot(ref(n), mask, version).Image, cut))
	return cut
}

func (s shardRig) store(image *slot.Image) error {
	if err := s.Write(s.t.Context(), image.Head, image.Buffer); err != nil {
		return err
	}
	return s.Sync(s.t.Context(), s.part, slot.SetOf(image.Slot))
}

// remains reads all rows of a slot, and compares those that both it and want have.
func (s shardRig) remains(want *slot.Image) (disk.Remains, error) {
	s.t.Helper()
	got := slot.Image{Buffer: bytes.Repeat([]byte{0xa5}, disk.ImageBytes)}
	found, err := s.ReadRows(s.t.Context(), s.part, want.Slot, slot.Full, got.Buffer, disk.Cancelable)
	for _, row := range (found.Rows & want.Rows()).All() {
		if !bytes.Equal(got.Row(row), want.Row(row)) {
			s.t.Fatalf("row %d of slot %d of %v has wrong bytes", row, want.Slot, s.part)
		}
	}
	return found, err
}

// has checks that the shard holds just these slots, intact.
func (s shardRig) has(images ...*slot.Image) {
	s.t.Helper()
	var infos []slot.Info
	for _, want := range images {
		found, err := s.remains(want)
		if err != nil || found != (disk.Remains{Head: want.Head, HasHead: true, Rows: want.Rows()}) {
			s.t.Fatalf("slot %d of %v has the rows %b, damaged: %v: %v", want.Slot, s.part, found.Rows, found.Damaged, err)
		}
		infos = append(infos, want.Info)
	}
	if list, err := s.Summary(s.t.Context(), s.part); !slices.Equal(list, infos) {
		s.t.Fatalf("the summary of %v is %v: %v", s.part, list, err)
	}
}

// tamper changes the shard's file behind the back of the disk.
func (s shardRig) tamper(change func(disk.File) error) {
	var file disk.File
	plain := s.machine
	s.machine = &pooltest.Wrapped{Machine: plain, Wrap: func(_ string, f disk.File) disk.File {
		file = f
		return f
	}}
	s.reopen()
	_, err := s.Held(s.t.Context(), s.part)
	s.ok(err)
	s.ok(change(file))
	s.ok(file.Sync())
	s.machine = plain
	s.reopen()
}

// offset returns where a block of a slot lies in the file. The head is block 0.
func (s shardRig) offset(n, block int) int64 {
	const summaryBlocks = 32
	return int64(summaryBlocks+n*s.part.Shard.SlotBlocks()+block) * slot.BlockSize
}

func TestAShardIsWrittenOnce(t *testing.T) {
	onBoth(t, func(r *rig) {
		for _, shard := range someShards {
			s := r.shard(shard)
			// A data shard has only the head of the last slot.
			images := []*slot.Image{s.cut(0, slot.Full, 1), s.cut(1, 1<<63|0b100110, 1), s.cut(slot.PerRun, 1, 1)}
			for range 2 {
				for _, image := range images {
					r.ok(s.store(image))
					r.fails(s.store(s.cut(image.Slot, image.Mask, 2)), errors.KindExist)
				}
				r.reopen()
				s.has(images...)
			}
			_, err := s.remains(s.cut(2, slot.Full, 1))
			r.fails(err, errors.KindNotExist)
		}
	})
}

func TestThePartsOfASegmentAreSeparate(t *testing.T) {
	onBoth(t, func(r *rig) {
		ctx, newer := r.t.Context(), slot.Stamp{Index: 20}
		a, b := r.shard(dataShard), r.shard(slot.ShardOf(2, 0))
		r.ok(r.put(0, slot.Full, 1))
		r.ok(a.store(a.cut(0, slot.Full, 1)))
		r.ok(b.store(b.cut(0, slot.Full, 1)))
		r.ok(r.Create(ctx, slot.Part{Segment: segment, Shard: parityShard}, newer))
		r.ok(r.Discard(ctx, a.part, newer))
		r.reopen()
		r.ok(r.read(0, slot.Full, 1))
		r.ok(r.Discard(ctx, segment.Whole(), newer))
		r.reopen()
		b.has(b.cut(0, slot.Full, 1))
		if copies := r.Copies(); len(copies) != 2 || copies[b.part] != firstID {
			r.t.Errorf("the disk has %v", copies)
		}
	})
}

func TestAPunchSparesTheNeighboursInAShard(t *testing.T) {
	onBoth(t, func(r *rig) {
		for _, shard := range someShards {
			s := r.shard(shard)
			for n := range 5 {
				r.ok(s.store(s.cut(n, slot.Full, 1)))
			}
			before := r.Status().UsedBytes
			r.ok(r.Punch(r.t.Context(), s.part, slot.SetOf(1, 3)))
			if freed, want := int(before-r.Status().UsedBytes)/slot.BlockSize, 2*shard.SlotBlocks(); freed < want-2 {
				r.t.Errorf("%v has freed %d blocks of %d", s.part, freed, want)
			}
			r.reopen()
			r.fails(s.store(s.cut(1, slot.Full, 1)), errors.KindStale)
			s.has(s.cut(0, slot.Full, 1), s.cut(2, slot.Full, 1), s.cut(4, slot.Full, 1))
		}
	})
}

func TestRunsOfShards(t *testing.T) {
	onBoth(t, func(r *rig) {
		for _, shard := range someShards {
			s, size := r.shard(shard), shard.SlotBlocks()*slot.BlockSize
			in, out := pagemem.NewMappings(1).Get(), pagemem.NewMappings(1).Get()
			var heads []slot.Head
			var images []*slot.Image
			for i := range slot.PerRun {
				images = append(images, s.cut(1+i, slot.Full, 1))
				heads = append(heads, images[i].Head)
				copy(in.Bytes[i*size:], images[i].Buffer[:size])
			}
			next := s.cut(1+slot.PerRun, slot.Full, 1)
			r.ok(s.store(next))
			r.ok(r.WriteRun(r.t.Context(), heads, in))
			r.ok(r.Sync(r.t.Context(), s.part, slot.Range(1, 1+slot.PerRun)))
			r.reopen()
			got, err := r.ReadRun(r.t.Context(), s.part, 1, out)
			if !slices.Equal(got, heads) || !bytes.Equal(out.Bytes[:slot.PerRun*size], in.Bytes[:slot.PerRun*size]) {
				r.t.Errorf("the run of %v differs: %v", s.part, err)
			}
			s.has(append(images, next)...)
			runtime.KeepAlive([]any{in, out})
		}
	})
}

func TestARottenHeadCostsNoRows(t *testing.T) {
	for name, test := range map[string]struct {
		head      []byte
		zerosOnly bool
	}{
		"damaged":                     {head: []byte("rot")},
		"erased":                      {head: make([]byte, slot.BlockSize)},
		"damaged, with rows of zeros": {head: []byte("rot"), zerosOnly: true},
	} {
		s := newRig(t, newMounts(), "/d").shard(dataShard)
		image := s.cut(0, slot.Full, 1)
		if test.zerosOnly {
			clear(image.Buffer)
			for _, row := range image.Rows().All() {
				image.Sums[dataShard.Block(row)] = image.Sum(dataShard.Block(row), image.Row(row))
			}
		}
		s.ok(s.store(image))
		s.tamper(func(f disk.File) error { return f.WriteAt(test.head, s.offset(0, 0)) })
		if found, err := s.remains(image); found != (disk.Remains{Rows: image.Rows(), Damaged: true}) {
			t.Errorf("%s: the rows %b remain: %v", name, found.Rows, err)
		}
		if bad, _, err := s.Verify(t.Context(), s.part, slot.SetOf(0)); bad != slot.SetOf(0) {
			t.Errorf("%s: the damage was not found: %v", name, err)
		}
		s.ok(s.store(image))
		s.has(image)
	}
}

// badSector is a file of which one block cannot be read.
type badSector struct {
	disk.File
	at *int64
}

func (f badSector) ReadAt(p []byte, off int64) error {
	if off <= *f.at && *f.at < off+int64(len(p)) {
		return syscall.EIO
	}
	return f.File.ReadAt(p, off)
}

func TestABadSectorCostsOneBlockOfAShard(t *testing.T) {
	at := int64(-1)
	wrap := func(_ string, f disk.File) disk.File { return badSector{f, &at} }
	s := newRig(t, &pooltest.Wrapped{Machine: newMounts(), Wrap: wrap}, "/d").shard(parityShard)
	image := s.cut(1, slot.Full, 1)
	s.ok(s.store(image))
	for block, want := range map[int]disk.Remains{
		0: {Rows: image.Rows(), Damaged: true},
		6: {Head: image.Head, HasHead: true, Rows: image.Rows() &^ (1 << 5), Damaged: true},
	} {
		at = s.offset(1, block)
		if found, err := s.remains(image); found != want {
			t.Errorf("without block %d, the rows %b remain, with a head: %v: %v", block, found.Rows, found.HasHead, err)
		}
	}
}

func TestARottenRecordCostsOnlyItsSlotsOfAShard(t *testing.T) {
	const size, slots = 128 << 10, 8
	for record := int64(1); record <= 4; record++ {
		rotten := map[int64]bool{}
		wrap := func(_ string, f disk.File) disk.File { return records{f, size, rotten} }
		s := newRig(t, &pooltest.Wrapped{Machine: newMounts(), Wrap: wrap}, "/d").shard(shortShard)
		for n := range slots {
			s.ok(s.store(s.cut(n, slot.Full, 1)))
		}
		s.reopen()
		rotten[record] = true
		var inRecord []int
		for n := range slots {
			if s.offset(n, 0) < (record+1)*size && s.offset(n+1, 0) > record*size {
				inRecord = append(inRecord, n)
			}
		}
		s.ok(s.Punch(t.Context(), s.part, slot.SetOf(inRecord[0])))
		if held, err := s.Held(t.Context(), s.part); held != slot.Range(0, slots).Minus(slot.SetOf(inRecord...)) {
			t.Errorf("record %d has the slots %v, and the shard holds %08b: %v", record, inRecord, []byte(held), err)
		}
	}
}

func TestACrashKeepsTheIntactSlotsOfAShard(t *testing.T) {
	for _, shard := range someShards {
		simulated(t, func(r *rig, d *simdisk.Disk, _ *meter) {
			s := r.shard(shard)
			torn, intact := s.cut(1, slot.Full, 1), []*slot.Image{s.cut(0, slot.Full, 1), s.cut(2, 0b110, 1), s.cut(3, 1, 1)}
			for _, image := range intact {
				r.ok(s.store(image))
			}
			r.ok(r.Write(r.t.Context(), torn.Head, torn.Buffer))
			d.RotBlock(torn.Row(shard.SlotBlocks() - 2))
			r.crash(d, simdisk.Nothing) // the summary has no entries yet
			s.has(intact...)
			r.ok(s.store(torn))
			s.has(slices.Insert(intact, 1, torn)...)
		})
	}
}

func TestRepunchHolesKeepsEveryRowOfAShard(t *testing.T) {
	for _, shard := range someShards {
		s := newRig(t, disk.OS{}, t.TempDir()).shard(shard)
		images := []*slot.Image{s.cut(0, slot.Full, 1), s.cut(2, 1<<62|0b110, 1), s.cut(3, 1, 1)}
		listing := disk.Listing{Held: slot.SetOf(0, 2, 3), Free: slot.SetOf(1), Next: 4}
		var blocks uint64
		for _, image := range images {
			s.ok(s.store(image))
			blocks += uint64(1 + image.Rows().Count())
		}
		s.ok(s.Punch(t.Context(), s.part, listing.Free))
		s.tamper(func(f disk.File) error { // as a copy without --sparse does
			all := make([]byte, s.offset(6, 0))
			s.ok(f.ReadAt(all, 0))
			return f.WriteAt(all, 0)
		})
		s.ok(s.RepunchHoles(t.Context(), s.part, listing, func(int) {}))
		if used := s.Status().UsedBytes / slot.BlockSize; used > blocks+3 {
			t.Errorf("%v takes %d blocks for %d", s.part, used, blocks)
		}
		s.reopen()
		s.has(images...)
	}
}
