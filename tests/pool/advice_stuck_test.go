package pool

import (
	"cmp"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/internal/net/cluster"
	"dfs/node/maintenance"
	"dfs/pool/filemap"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
	"dfs/wal"
)

const filmBytes = 2 * mib

// The film is too small to be rebalanced, so a disk stays empty until a drain or a loss needs it.
func TestFollowingTheAdviceOnStuckWork(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.LoopDevices)
	s := newSite(t, testcluster.Options{Plain: true, NoPool: true})
	s.Nodes[0].AddDisk(s.NewDisk(128 * mib))
	s.Nodes[1].AddDisk(s.NewDisk(128 * mib))
	s.Run("pool", "enable", "--copies", "2")
	s.writePooled("film", filmBytes)
	s.WaitIdle()

	s.costs(filmBytes*13/10, s.followAdviceOnADrainToAHangingDisk)
	s.costs(filmBytes*13/10, s.followAdviceOnADamagedSnapshot)
	s.costs(0, s.followAdviceOnAStoppedCollector)
	s.verify("after all repairs")
	s.Check()
}

// followAdviceOnADrainToAHangingDisk moves the second node's copy to the third node.
func (s *site) followAdviceOnADrainToAHangingDisk() {
	leaving, spare := s.Nodes[1].Disks[0], s.NewExt4Disk(adviceDiskBytes)
	s.Nodes[2].AddDisk(spare)
	s.WaitIdle()
	resume := spare.Hang()
	s.Run("disk", "drain", s.id(leaving))
	hanging := s.advice(admin.FaultDisk)
	expect.Match(s.t, "hangs", hanging.Cause)
	s.paste(hanging, "dfs disk forget")
	expect.Match(s.t, "dfs disk add DIR", s.advice(admin.WarnDrain).Next)
	resume() // pulling a disk ends its requests
	spare.Replace(harness.Ext4, adviceDiskBytes)
	s.paste(hanging, "dfs disk add")
	s.WaitDiskState(leaving, report.Drained)
	s.Run("disk", "forget", s.id(leaving))
}

// followAdviceOnADamagedSnapshot lets a punched block rot, and then loses the other copy.
func (s *site) followAdviceOnADamagedSnapshot() {
	film, err := os.OpenFile(s.mount.Path("film"), os.O_RDWR, 0)
	must(s.t, err)
	for at := int64(0); at < filmBytes; at += slot.PieceBytes { // Rot strikes 64 KiB into some slot
		must(s.t, unix.Fallocate(int(film.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, at+48<<10, 32<<10))
	}
	must(s.t, cmp.Or(film.Sync(), film.Close()))
	s.want = harness.Hashes(s.t, s.mount.Dir)
	s.Run("snapshot", "create", "monday")
	if s.Nodes[0].Disks[0].Rot() == 0 {
		s.t.Fatal("no copy was damaged")
	}
	s.Nodes[2].Disks[0].Fail()
	s.paste(s.advice(admin.FaultDisk), "dfs disk forget")
	s.Nodes[1].AddDisk(s.NewDisk(128 * mib))
	s.WaitPool("the snapshot to block healing", func(p report.Pool) bool { return p.Work.BlockingSnapshot != "" })
	s.paste(s.advice(admin.FaultCopies), "dfs snapshot rm")
}

func (s *site) followAdviceOnAStoppedCollector() {
	s.dropFirstSlot("film")
	advice := s.advice(admin.FaultCollector)
	out, _ := s.tryPaste(advice, "dfs fsck") // exits with 1
	expect.Match(s.t, `bad pointer.*/film`, out)
	expect.Match(s.t, "replace each file that it names by a copy", advice.Next)
	content, err := os.ReadFile(s.mount.Path("film"))
	must(s.t, err)
	must(s.t, os.WriteFile(s.mount.Path("copy"), content, 0o600))
	must(s.t, os.Rename(s.mount.Path("copy"), s.mount.Path("film")))
	s.mount.Sync()
	s.paste(advice, "dfs pool resume")
}

// dropFirstSlot acts as a defective file server, which drops a slot but keeps the file's pointer to it.
func (s *site) dropFirstSlot(name string) {
	var stat unix.Stat_t
	must(s.t, unix.Stat(s.mount.Path(name), &stat))
	connections, err := cluster.Dial(strings.Split(s.Addresses(), ","), cluster.Options{})
	must(s.t, err)
	defer connections.Close()
	session, err := maintenance.Open(s.t.Context(), connections, "a defective file server", nil)
	must(s.t, err)
	defer session.Close()

	s.WaitIdle()
	s.WaitApplied()
	piece := slot.Owner{Ino: stat.Ino}
	pages, _, err := session.Store.Read(s.t.Context(), []blockstore.ReadSpan{filemap.PageOf(piece).Span()}, 1)
	must(s.t, err)
	pointer, err := filemap.Get(pages[0].Data, piece)
	must(s.t, err)
	var events table.Events
	events.Drop(pointer.Ref, pointer.Stored)
	var op wal.Op
	op.Sections.Append(wal.SectionPool, events)
	generation, err := session.Log.Commit(&op)
	must(s.t, err)
	must(s.t, session.Log.Flush(s.t.Context(), generation))
}
