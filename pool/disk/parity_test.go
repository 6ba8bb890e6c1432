package disk_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/simdisk"
)

func (s shardRig) compare(image *slot.Image, want disk.Comparison) {
	s.t.Helper()
	if got, err := s.CompareParity(s.t.Context(), image.Head, image.Buffer); got != want || err != nil {
		s.t.Fatalf("the comparison of slot %d returns %d, want %d: %v", image.Slot, got, want, err)
	}
}

func (s shardRig) hasUncompared(slots ...int) {
	s.t.Helper()
	if got, err := s.Uncompared(s.t.Context(), s.part); got != slot.SetOf(slots...) || err != nil {
		s.t.Fatalf("the uncompared slots are %08b, want %v: %v", []byte(got), slots, err)
	}
}

// poll lets the disk close its idle copies.
func (s shardRig) poll() {
	time.Sleep(time.Minute)
	s.ok(s.Poll(s.t.Context()))
	time.Sleep(time.Minute)
}

func TestOnlyWrongParityOfTheSameBlocksIsReplaced(t *testing.T) {
	simulated(t, func(r *rig, _ *simdisk.Disk, _ *meter) {
		s := r.shard(parityShard)
		right, wrong := s.cut(0, slot.Full, 1), s.cut(0, slot.Full, 1)
		wrong.Row(3)[17]++
		wrong.SetParitySums(wrong.Row)
		s.ok(s.store(wrong))
		s.compare(s.cut(0, slot.Full, 2), disk.ParitySkipped)
		s.compare(s.cut(1, slot.Full, 1), disk.ParitySkipped)
		s.has(wrong)
		s.compare(right, disk.ParityReplaced)
		s.ok(s.Sync(s.t.Context(), s.part, slot.SetOf(0)))
		s.has(right)
		s.hasUncompared(0)
	})
}

func TestASlotStaysComparedUntilItIsWrittenAgain(t *testing.T) {
	simulated(t, func(r *rig, d *simdisk.Disk, m *meter) {
		s := r.shard(parityShard)
		first, second := s.cut(0, slot.Full, 1), s.cut(1, slot.Full, 1)
		s.ok(s.store(first))
		s.ok(s.store(second))
		s.compare(first, disk.ParityRight)
		s.poll()
		s.reopen()
		s.has(first, second)
		s.hasUncompared(1)

		before := m.written.Load()
		s.compare(first, disk.ParityRight)
		s.poll()
		if written := m.written.Load() - before; written > 0 {
			t.Errorf("a second comparison has written %d bytes", written)
		}

		d.RotBlock(first.Row(3))
		_, _, err := s.Verify(s.t.Context(), s.part, slot.SetOf(0))
		s.ok(err)
		s.ok(s.store(first))
		s.hasUncompared(0, 1)
	})
}

// A scrub verifies a slot, and then compares it. After a crash, one of the two steps must find what is still wrong.
func TestACrashWhileParityIsReplacedHidesNothing(t *testing.T) {
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) {
			d := simdisk.New(simdisk.NewPower(rand.New(rand.NewPCG(seed, 0))))
			s := newRig(t, simdisk.Mounts{"/d": d}, "/d").shard(parityShard)
			right, wrong := s.cut(0, 1, 1), s.cut(0, 1, 1)
			wrong.Row(0)[17]++
			wrong.SetParitySums(wrong.Row)
			s.ok(s.store(wrong))
			s.compare(right, disk.ParityReplaced)
			s.crash(d, simdisk.Torn)

			damaged, _, err := s.Verify(s.t.Context(), s.part, slot.SetOf(0))
			s.ok(err)
			if damaged == "" {
				s.hasUncompared(0)
				_, err = s.CompareParity(t.Context(), right.Head, right.Buffer)
				s.ok(err)
			}
			s.ok(s.store(right))
			s.has(right)
		})
	}
}
