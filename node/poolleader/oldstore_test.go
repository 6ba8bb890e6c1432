package poolleader_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/simdisk"
	"dfs/tests/support/tier"
)

// image is a copy of all members' stores, and the files that those have.
type image struct {
	dir    string
	stores map[string]*simdisk.Disk
	sizes  map[string]int
}

// takeImage is like a power cut if the nodes run.
func (s *site) takeImage() image {
	synctest.Wait()
	taken := image{dir: s.t.TempDir(), stores: map[string]*simdisk.Disk{}, sizes: maps.Clone(s.sizes)}
	s.must(os.CopyFS(taken.dir, os.DirFS(s.dir)))
	for id, store := range s.stores {
		clone, err := store.Clone(rand.New(rand.NewPCG(2, 2)))
		s.must(err)
		taken.stores[id] = clone
	}
	return taken
}

// putBack needs stopped nodes.
func (s *site) putBack(taken image) {
	s.must(cmp.Or(os.RemoveAll(s.dir), os.CopyFS(s.dir, os.DirFS(taken.dir))))
	s.stores, s.sizes = taken.stores, taken.sizes
	s.client.Close() // it would take an earlier term for that of a deposed leader
	s.dialClient()
}

func (s *site) writeFilms(prefix string, count int) {
	for n := range count {
		s.must(s.write(fmt.Sprint(prefix, n), 2*mib))
		s.idle()
	}
}

func (s *site) awaitMark(isOld bool) {
	s.t.Helper()
	s.await(fmt.Sprint("a store that is old: ", isOld), func(p report.Pool) bool {
		return !p.Settling && report.IsStoreOld(&p) == isOld && p.Safety.Recovered == isOld
	})
}

// checkReadOnly first lets the file server learn of the mark.
func (s *site) checkReadOnly() {
	s.t.Helper()
	time.Sleep(2 * time.Second)
	if _, err := s.files.Mkdir(s.t.Context(), &fs.Caller{}, fs.RootIno, "refused", 0o755); !errors.Is(err, errors.KindReadOnly) {
		s.t.Errorf("a change on an old store: %v", err)
	}
}

func (s *site) resume() {
	if _, err := s.admin().Resume(s.t.Context(), &poolpb.ResumeRequest{}); err == nil {
		s.t.Error("the call that follows a clean fsck has ended the mark")
	}
	_, err := s.admin().Resume(s.t.Context(), &poolpb.ResumeRequest{AcceptOldStore: true})
	s.must(err)
	s.awaitMark(false)
}

// runErasingSoon is run with disks that wait a second, from their next start on.
func runErasingSoon(t *testing.T, diskMiB []int, test func(*site, map[string]*simdisk.Disk)) {
	tier.Slow(t)
	run(t, diskMiB, func(s *site, disks map[string]*simdisk.Disk) {
		s.eraseAfter = time.Second
		test(s, disks)
	})
}

func outlastErasures() { time.Sleep(15 * time.Second) }

// holder returns the writer of an open grant.
func (s *site) holder() blockstore.WriterID {
	var grants []table.Grant
	s.nodes[s.leader()].Replica().View(func(state *blockstore.State, _ uint64) { grants = state.Pool().Clone().Grants })
	if len(grants) == 0 {
		s.t.Fatal("no grant is open")
	}
	return blockstore.WriterID(grants[0].Writer)
}

// The image has an open grant, which the right store fills, and which the old one frees before the disks report.
func TestAnOldStoreErasesNothingOfNewerFiles(t *testing.T) {
	runErasingSoon(t, []int{60, 60}, func(s *site, disks map[string]*simdisk.Disk) {
		members := []string{"a", "b", "c", "d", "e"}
		s.writeFilms("older", 2)
		old := s.takeImage()
		s.writeFilms("newer", 4)

		s.must(s.files.Close(s.t.Context()))
		s.stop(members...)
		right := s.takeImage()
		s.putBack(old)
		for _, id := range members[2:] {
			s.start(id, nil)
		}
		_, err := s.nodes[s.leader()].Replica().Propose(s.t.Context(),
			blockstore.Command{Kind: blockstore.CmdFenceWriter, Writer: s.holder()})
		s.must(err)
		s.start("a", disks["a"])
		s.start("b", disks["b"])
		s.files = s.mount()
		s.awaitMark(true)
		s.checkReadOnly()
		outlastErasures()
		s.verify()

		s.restartAll(disks, func() { s.putBack(right) })
		s.verify()
		s.awaitMark(true) // the disks have the old store's mark
		s.resume()
		outlastErasures()
		if p := s.idle(); diskOf(p, "a").UsedBytes > 13*mib {
			s.t.Errorf("the disks keep the other store's files: %+v", p)
		}
		s.verify()
	})
}

// forkSegment lets a store and its old image create the same segment, on other disks. It returns the right store. The
// old one runs, and the disks c and d have not reported to it.
func (s *site) forkSegment(disks map[string]*simdisk.Disk) (right image) {
	var old image
	s.restartAll(disks, func() { old = s.takeImage() })
	s.stop("a", "b")
	s.awaitDisk("a", report.Offline)
	s.awaitDisk("b", report.Offline) // or failed writes would use up the first segments
	s.writeFilms("newer", 1)

	s.must(s.files.Close(s.t.Context()))
	s.stop("c", "d", "e")
	right = s.takeImage()
	s.putBack(old)
	for _, id := range []string{"a", "b", "e"} {
		s.start(id, disks[id])
	}
	s.files = s.mount()
	s.awaitDisk("c", report.Offline)
	// A write that begins before the leader has settled may skip the segment IDs that both stores must share.
	s.awaitMark(false)
	s.writeFilms("later", 1)
	s.awaitMark(false)
	return right
}

// No stamp or segment of the old store is ahead of the right one, so only the disks' mark files tell the right store.
func TestTheRightStoreLearnsOfAnOldOneThatWroteLittle(t *testing.T) {
	runErasingSoon(t, []int{30, 30, 30, 30}, func(s *site, disks map[string]*simdisk.Disk) {
		right := s.forkSegment(disks)
		s.start("c", disks["c"])
		s.start("d", disks["d"])
		s.awaitMark(true)
		s.await("all disks to hear of the mark", func(p report.Pool) bool {
			return diskOf(p, "a").EraseProblem != "" && diskOf(p, "b").EraseProblem != ""
		})
		s.stop("d")
		s.restartAll(disks, func() { s.putBack(right) })
		s.awaitMark(true)
		time.Sleep(time.Minute) // healing looks for another copy
		s.start("d", disks["d"])
		s.stop("c")
		s.verify()
	})
}

func TestALateDiskProvesTheStoreOld(t *testing.T) {
	runErasingSoon(t, []int{30, 30, 30, 30}, func(s *site, disks map[string]*simdisk.Disk) {
		right := s.forkSegment(disks)
		time.Sleep(20 * time.Second) // the session's entries take the log past the late disks' stamps
		s.writeFilms("latest", 1)
		writer := s.holder()
		s.start("c", disks["c"])
		s.start("d", disks["d"])
		s.awaitMark(true)
		s.checkReadOnly()
		if s.files.Clerk().Session().Writer != writer {
			s.t.Error("the mark has cost the writer its session")
		}
		outlastErasures()
		s.verify()

		s.restartAll(disks, func() { s.putBack(right) })
		s.awaitMark(true)
		s.verify()

		// The old store's copies must not pass for the right store's, and must not stand in the way of healing for ever.
		s.stop("d")
		isHealed := func(p report.Pool) bool {
			return diskOf(p, "d").State == report.Offline && p.Safety.DegradedSegments == 0
		}
		time.Sleep(time.Minute)
		if p := s.awaitDisk("d", report.Offline); isHealed(p) {
			s.t.Errorf("a disk with the other store's segment counts as a copy: %+v", p)
		}
		s.resume()
		s.await("healing", isHealed)
		s.stop("c")
		s.verify()
	})
}

func TestTheOwnerGoesOnWithAnOldStore(t *testing.T) {
	runErasingSoon(t, []int{30, 30}, func(s *site, disks map[string]*simdisk.Disk) {
		s.writeFilms("older", 1)
		var old image
		s.restartAll(disks, func() { old = s.takeImage() })
		s.writeFilms("newer", 3)
		s.restartAll(disks, func() { s.putBack(old) })
		s.awaitMark(true)
		s.restartAll(disks, func() {})
		s.awaitMark(true)
		s.resume()
		outlastErasures()
		if p := s.idle(); diskOf(p, "a").UsedBytes > 2*mib+slot.PieceBytes {
			s.t.Errorf("the disks keep the newer files: %+v", p)
		}
		s.restartAll(disks, func() {})
		s.writeFilms("later", 1)
		s.awaitMark(false)
		s.verify()
	})
}
