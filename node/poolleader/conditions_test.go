package poolleader_test

import (
	"fmt"
	"testing"
	"time"

	"dfs/pool/report"
	"dfs/tests/support/simdisk"
)

func TestANearlyFullPoolKeepsItsSizeWhileFilesComeAndGo(t *testing.T) {
	run(t, []int{16, 12, 8}, func(s *site, _ map[string]*simdisk.Disk) {
		const kept, rounds = 5, 12
		size := s.idle().AvailableBytes
		// Removals may leave the room on one disk, but no disk's own size changes.
		sizes := map[string]uint64{}
		steady := func(p report.Pool) bool {
			for _, n := range p.Nodes {
				sizes[n.ID] = max(sizes[n.ID], n.Disks[0].SizeBytes)
				if n.Disks[0].SizeBytes < sizes[n.ID]-mib/2 {
					s.t.Fatalf("a disk of %d bytes has shrunk: %+v", sizes[n.ID], n)
				}
			}
			return p.Idle
		}
		for i := range rounds + kept {
			if i >= kept {
				s.remove(fmt.Sprint(i - kept))
			}
			if i < rounds {
				s.must(s.write(fmt.Sprint(i), 3*mib))
			}
			if p := s.await("an idle pool", steady); p.Segments > 40 {
				s.t.Fatalf("round %d: %+v", i, p)
			}
		}
		s.await("empty disks", func(p report.Pool) bool {
			return p.Segments == 0 && p.AvailableBytes == size && diskOf(p, "a").UsedBytes == 0
		})
	})
}

func TestHealingGetsRoomBeforeNewData(t *testing.T) {
	run(t, []int{12, 12, 12}, func(s *site, _ map[string]*simdisk.Disk) {
		for i := range 16 {
			s.must(s.write(fmt.Sprint(i), mib))
		}
		s.idle()
		s.stop("c")
		s.await("blocked healing", func(p report.Pool) bool { return p.Work.Blocked != "" })
		time.Sleep(10 * time.Second)
		for i := range 3 {
			s.remove(fmt.Sprint(i))
		}
		s.lags.Store(true) // so that a status falls between each plan and its commit
		for began := time.Now(); time.Since(began) < 15*time.Second; time.Sleep(nodeLag * 3 / 4) {
			if p := s.await("a status", func(report.Pool) bool { return true }); p.AvailableBytes > 0 {
				s.t.Fatalf("new data may take room: %+v", p)
			}
		}
		s.lags.Store(false)
		for i := range 6 {
			s.remove(fmt.Sprint(3 + i))
		}
		s.await("room after healing", func(p report.Pool) bool { return p.Idle && p.AvailableBytes > 3*mib })
		s.verify()
	})
}

func TestRoomIsRightOnAFileSystemThatCountsLate(t *testing.T) {
	const diskMiB, fileMiB = 16, 5
	for name, accounting := range map[string]simdisk.Accounting{"plain": simdisk.ZFS, "lz4": simdisk.CompressingZFS} {
		t.Run(name, func(t *testing.T) {
			runOn(t, accounting, []int{diskMiB, diskMiB}, func(s *site, _ map[string]*simdisk.Disk) {
				empty := s.idle().AvailableBytes
				hasRoomFor := func(files uint64) {
					time.Sleep(accounting.Lag + 3*time.Second)
					p := s.idle()
					d := diskOf(p, "a")
					want := empty - max(files*fileMiB*mib, d.UsedBytes) // whole records may take more than the files
					isRight := p.AvailableBytes+mib > want && p.AvailableBytes < want+mib && d.SizeBytes > (diskMiB-1)*mib
					if !isRight || d.State != report.OK {
						s.t.Fatalf("with %d files, %d bytes are available, want %d: %+v", files, p.AvailableBytes, want, d)
					}
				}
				s.must(s.write("first", fileMiB*mib))
				s.must(s.write("second", fileMiB*mib))
				s.idle()
				hasRoomFor(2)
				s.remove("first")
				s.idle()
				hasRoomFor(1)
				s.must(s.write("third", fileMiB*mib))
				s.idle()
				hasRoomFor(2)
				s.verify()
			})
		})
	}
}
