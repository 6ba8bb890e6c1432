package storage_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"dfs/internal/wire/poolpb"
	"dfs/pool/slot"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
)

const (
	normal  = poolpb.Speed_SPEED_NORMAL
	lagging = poolpb.Speed_SPEED_LAGGING
	slow    = poolpb.Speed_SPEED_SLOW
)

var (
	crawling = pooltest.Speed{BytesPerSecond: 1 << 20}
	hardDisk = pooltest.Speed{BytesPerSecond: 30 << 20, Seek: 12 * time.Millisecond}
)

// speedRig is a node on a drive, with a granted segment whose first slot is written.
type speedRig struct {
	rig
	*node
	drive   *pooltest.Drive
	segment slot.SegmentID
	written int // slots

	mu       sync.Mutex
	verdicts []poolpb.Speed // that the leader has heard, without repetitions
}

func runOnDrive(t *testing.T, speed pooltest.Speed, test func(*speedRig)) {
	run(t, func(r rig) {
		s, stored := &speedRig{rig: r, drive: new(pooltest.Drive)}, newDisk()
		s.node = r.nodeOn("a", s.drive.Under(simdisk.Mounts{"/d": stored}), "/d")
		s.disk = stored
		s.segment = r.grant(64, s.node, r.node("b"))
		s.write(1)
		s.drive.Set(speed)
		r.EditReplies(func(*poolpb.ReportResponse) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.verdicts = slices.Compact(append(s.verdicts, s.Reports()[0].Speed))
		})
		settle()
		test(s)
	})
}

// write writes whole slots, and syncs them once.
func (s *speedRig) write(slots int) {
	_, err := s.Copies(s.Context(), s.segment.Whole(), 0)
	s.ok(err)
	for n := range slots {
		s.ok(s.Write(s.Context(), s.id, pooltest.Slot(ref(s.segment, s.written+n), slot.Full, 1)))
	}
	s.ok(s.Sync(s.Context(), s.id, s.segment.Whole(), slot.Range(s.written, s.written+slots)))
	s.written += slots
}

// besideReaders runs work while some readers read the first slot again and again.
func (s *speedRig) besideReaders(readers int, work func()) {
	ctx, cancel := context.WithCancel(s.Context())
	var wg sync.WaitGroup
	for range readers {
		wg.Go(func() {
			for ctx.Err() == nil {
				data := pooltest.Slot(ref(s.segment, 0), slot.Full, 1)
				if err := s.Service.Read(s.Context(), s.id, data, false); err != nil {
					s.Error(err)
				}
				time.Sleep(20 * time.Millisecond)
			}
		})
	}
	work()
	cancel()
	wg.Wait()
}

// heard waits, and checks the verdicts that the leader has heard since the start.
func (s *speedRig) heard(after time.Duration, want ...poolpb.Speed) {
	s.Helper()
	time.Sleep(after)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.verdicts, want) {
		s.Errorf("the leader has heard %v, want %v", s.verdicts, want)
	}
}

func TestASlowDiskIsReportedOnceAndRecoversWithoutData(t *testing.T) {
	runOnDrive(t, crawling, func(s *speedRig) {
		var writer sync.WaitGroup
		writer.Go(func() { s.write(16) })
		s.heard(time.Second, normal, lagging)
		writer.Wait()
		s.heard(10*time.Second, normal, lagging, slow)
		before := s.Reports()[0]
		if before.WriteBytesPerSecond != 1<<20 {
			s.Errorf("the disk is said to write %d bytes a second", before.WriteBytesPerSecond)
		}
		s.drive.Set(pooltest.Speed{BytesPerSecond: 8 << 20}) // would not become slow, but is too close to that
		s.heard(5*time.Minute, normal, lagging, slow)
		s.drive.Set(hardDisk)
		s.heard(6*time.Minute, normal, lagging, slow, normal)
		if now := s.Reports()[0]; now.UsedBytes+now.FreeBytes != before.UsedBytes+before.FreeBytes {
			s.Errorf("the tests have changed the disk's size from %v to %v", before, now)
		}

		s.drive.Set(crawling)
		s.write(16)
		s.heard(10*time.Second, normal, lagging, slow, normal, lagging, slow)
		s.drive.Set(hardDisk)
		s.heard(time.Minute, normal, lagging, slow, normal, lagging, slow) // a relapse is tested late
	})
}

func TestABusyHardDiskIsNotSlow(t *testing.T) {
	runOnDrive(t, hardDisk, func(s *speedRig) {
		s.besideReaders(16, func() {
			for _, slots := range []int{1, 1, 1, 1, 1, 1, 1, 1, 16} {
				s.write(slots)
			}
		})
		s.heard(time.Minute, normal)
	})
}

func TestReadsFromTheCacheDoNotHideASlowDisk(t *testing.T) {
	runOnDrive(t, pooltest.Speed{BytesPerSecond: 1 << 20, CachedReads: true}, func(s *speedRig) {
		s.besideReaders(1, func() { s.write(16) })
		s.heard(10*time.Second, normal, lagging, slow)
	})
}

func TestADiskThatSpinsUpIsNotSlow(t *testing.T) {
	runOnDrive(t, hardDisk, func(s *speedRig) {
		s.write(1) // loads the copy, so that the stall meets a sync and not a read
		s.drive.Stall(20 * time.Second)
		s.write(1)
		s.heard(5*time.Second, normal, lagging, normal)
	})
}

func TestASpeedTestLeavesTheLastRoomAlone(t *testing.T) {
	runOnDrive(t, crawling, func(s *speedRig) {
		s.disk.SetRoom(16 << 20 / slot.BlockSize)
		s.write(8)
		settle()
		before := s.disk.Accesses()
		s.heard(time.Minute, normal, lagging)
		if got := s.disk.Accesses() - before; got != 0 {
			s.Errorf("%d accesses", got)
		}
	})
}
