package raftstore

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/blockstore/device"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/tests/support/smalldisk"
	"dfs/wal"
	"dfs/wal/seglog"
)

// cut cuts the log of node a, with the logs in the directories others.
func (s stopped) cut(others ...string) (cutplan.Summary, error) {
	_, inc, err := Identity(s.dirOf("a"))
	must(s.t, err)
	dev, err := device.Open(s.path("blocks"), device.Options{NodeID: "a", ClusterID: inc, Logger: s.logger(), NoDirect: true})
	must(s.t, err)
	defer func() { must(s.t, dev.Close()) }()
	plan, err := (&Options{Dir: s.dirOf("a"), Device: dev, Logger: s.logger()}).Stopped().PlanCut(others)
	if err != nil {
		return cutplan.Summary{}, err
	}
	defer plan.Close()
	return plan.Summary(), second(plan.Commit())
}

func (s stopped) cutKeeps(index uint64, others ...string) cutplan.Summary {
	s.t.Helper()
	summary, err := s.cut(others...)
	if err != nil || summary.Kept.Index != index {
		s.t.Fatalf("the cut should keep entry %d: %+v, %v", index, summary, err)
	}
	return summary
}

// startsWith starts node a, which must lead alone and have tag in block 0 of vdisk 1.
func (s stopped) startsWith(tag byte) *testNode {
	s.t.Helper()
	n := s.start("a")
	w := s.writer('y')
	w.write(9, 0, 1, 'n', 1)
	n.check(s.t, w.last, 1, 0, 1, tag)
	return n
}

// loseEntry zeroes the 4 KiB in which an entry begins.
func (s stopped) loseEntry(node string, index uint64) {
	fragments, err := seglog.Fragments(filepath.Join(s.dirOf(node), "raft/log"))
	must(s.t, err)
	place := fragments[0][index]
	f, err := os.OpenFile(place.Path, os.O_WRONLY, 0)
	must(s.t, err)
	defer f.Close()
	must(s.t, second(f.WriteAt(make([]byte, seglog.Block), int64(place.Offset)&^(seglog.Block-1))))
}

// rewriteLastWrite changes that entry of node a under a checksum that fits, and makes it the log's end.
func (s stopped) rewriteLastWrite(change func(*raft.Log)) {
	log, err := raftlog.Open(s.kind, s.path("raft"), raftlog.Options{Seg: seglog.Options{SegmentBytes: 1 << 20}})
	must(s.t, err)
	var entry raft.Log
	must(s.t, log.GetLog(s.last, &entry))
	change(&entry)
	must(s.t, log.DeleteRange(s.last, s.last+100))
	must(s.t, log.StoreLog(&entry))
	must(s.t, log.Close())
}

func flipRecord(l *raft.Log) { l.Data[len(l.Data)-100] ^= 1 }

func checksumsBelow(t testing.TB, dir string) map[string]uint32 {
	sums := map[string]uint32{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, path))
		sums[path] = crc.Checksum(data)
		return err
	}))
	return sums
}

func TestCutFillsHolesFromOtherLogs(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := newStopped(newCluster(t, "a", "b", "c"))
		s.loseEntry("a", s.last-1)
		s.loseEntry("b", s.last-2)
		checkRefusals(t, []refusal{
			{"a start", openAndStart(s.cluster, "a"), errors.KindCorrupt, "log is damaged"},
			{"a recovery", s.asSurvivor(recovers), errors.KindCorrupt, "--cut-log"},
		})
		own, other := checksumsBelow(t, s.path("raft")), checksumsBelow(t, s.dirOf("b/raft"))
		summary, err := s.cut(s.dirOf("b"))
		if err != nil || summary.Obstacle != nil || summary.Filled[s.dirOf("b")] == 0 {
			t.Fatalf("%+v, %v", summary, err)
		}
		if !maps.Equal(own, checksumsBelow(t, summary.Aside)) || !maps.Equal(other, checksumsBelow(t, s.dirOf("b/raft"))) {
			t.Error("the cut has changed an old log")
		}
		a := s.startsWith('c')
		d := s.joins("d", a) // it gets the manifest that the cut has written
		s.caughtUp(a.Applied())
		d.check(t, a.Applied(), 1, 0, 1, 'c')
	})
}

func TestCutAtAnEntryThatCannotBeApplied(t *testing.T) {
	for name, c := range map[string]struct {
		kind   LogKind
		change func(*raft.Log)
	}{
		"a record":          {LogSeg, flipRecord},
		"in a bolt log":     {LogBolt, flipRecord},
		"a flipped version": {LogSeg, func(l *raft.Log) { l.Data[4] ^= 2 }},
		"a flipped type":    {LogSeg, func(l *raft.Log) { l.Type ^= 64 }},
		"a configuration":   {LogSeg, func(l *raft.Log) { l.Type = raft.LogConfiguration }},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			lone := newCluster(t, "a")
			lone.kind = c.kind
			s := newStopped(lone)
			s.rewriteLastWrite(c.change)
			checkRefusals(t, []refusal{{"a recovery", s.asSurvivor(recovers), errors.KindCorrupt, "--cut-log"}})
			checkRefusals(t, []refusal{{"the cause", s.cutKeeps(s.last - 1).Obstacle, errors.KindCorrupt, "cannot be applied"}})
			s.startsWith('b')
		})
	}
}

func TestCutPrefersASoundCopyOfAnEntry(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := newStopped(newCluster(t, "a", "b"))
		s.rewriteLastWrite(flipRecord)
		must(t, second(s.cut(s.dirOf("b"))))
		s.startsWith('c')
	})
}

func TestCutReplacesLostStores(t *testing.T) {
	for path, tag := range map[string]byte{"raft/stable.db": 'c', "raft/snapshots": 'c', "raft": 0} {
		inVirtualTime(t, path, func(t *testing.T) {
			s := newStopped(newCluster(t, "a"))
			must(t, os.RemoveAll(s.path(path)))
			if tag == 0 {
				s.cutKeeps(s.covered)
				s.startsWith('a')
				return
			}
			s.cutKeeps(s.last)
			s.startsWith(tag)
		})
	}
}

func TestCutHandsNothingOutAgain(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := stopped{cluster: newCluster(t, "a")}
		s.start("a")
		w := s.writer('x')
		w.must(s.propose(blockstore.Command{Kind: blockstore.CmdActivateFeatures, Writer: w.ses.Writer,
			Value: uint64(blockstore.SupportedFeatures)}))
		w.write(1, 0, 1, 'a', 1)
		old := s.propose(blockstore.CreateSnapshotCommand("old", time.Now()))
		w.must(old)
		var taken blockstore.Result
		for op := range uint64(40) { // more numbers than a cut skips unseen
			taken = s.propose(blockstore.Command{Kind: blockstore.CmdTakeInodes, Writer: w.ses.Writer, Token: w.ses.Token,
				Op: 2 + op, Count: blockstore.TakeInodesMax})
		}
		w.must(s.propose(blockstore.CreateSnapshotCommand("new", time.Now())))
		w.must(s.propose(blockstore.DeleteSnapshotCommand(blockstore.View(old.Index))))
		w.write(2, 0, 100, 'b', 100)
		s.stop("a")
		s.loseEntry("a", old.Index+1)

		summary := s.cutKeeps(old.Index)
		loss := summary.Loss
		named := slices.Concat(loss.Sessions, loss.CreatedSnapshots, loss.RemovedSnapshots)
		if summary.Newest.Index < w.last || loss.Writes != 1 || !slices.Equal(named, []string{"x", "new", "old"}) {
			t.Errorf("the cut says: %+v", summary)
		}
		n := s.start("a")
		if next := s.propose(blockstore.CreateSnapshotCommand("next", time.Now())); next.Index <= summary.Newest.Index+40 {
			t.Errorf("index %d follows a log that had reached %d", next.Index, summary.Newest.Index)
		}
		chunks, err := n.dev.Chunks(nil, 10)
		must(t, err)
		n.View(func(state *blockstore.State, _ uint64) {
			if state.NextInode() < taken.Inodes.First+taken.Inodes.Count {
				t.Errorf("inode %d is next, but a lost entry took %+v", state.NextInode(), taken.Inodes)
			}
			if list := state.Snapshots(); len(list) != 3 || list[1].Name != summary.Snapshot {
				t.Errorf("the cut has promised the snapshot %q, but there are %+v", summary.Snapshot, list)
			}
			if state.Used() != 1 || len(chunks) != 1 || state.WriterCount() != 1 {
				t.Errorf("%d blocks in %d chunks, and %d writers; want one each", state.Used(), len(chunks), state.WriterCount())
			}
		})
	})
}

// No log shows the lost entries, so the new cluster uses their indexes again. An image from the double-write area must not
// pass for newer than that cluster's checkpoints.
func TestCutForgetsTheImagesOfLostEntries(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := stopped{cluster: newCluster(t, "a")}
		n := s.start("a")
		w := s.writer('x')
		w.write(1, 0, 1, 'a', 1)
		s.checkpoint(n)
		for range 100 {
			w.part(1, 0, "lost")
		}
		_, _, err := n.dev.Checkpoint(nil) // saves the image, and never ends
		must(t, err)
		s.stop("a")
		must(t, os.RemoveAll(s.path("raft")))
		must(t, second(s.cut()))

		n = s.start("a")
		next := s.writer('y')
		next.write(1, 0, 1, 'b', 0)
		s.checkpoint(n)
		if covered, _ := n.dev.Meta(); covered >= w.last {
			t.Fatalf("checkpoint %d is not below the lost entry %d", covered, w.last)
		}
		s.stop("a")
		s.rot("a", 0, 'b')

		n = s.start("a")
		s.caughtUp(next.last)
		_, _, err = n.ReadLocal(s.ctx(time.Minute), []wal.Span{{VDisk: 1, Count: 1}}, next.last)
		if !errors.Is(err, errors.KindCorrupt) {
			t.Errorf("the read of a rotten block without a good copy ends with: %v", err)
		}
	})
}

func TestCutRefusals(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s, foreign := newStopped(newCluster(t, "a", "b")), newStopped(newCluster(t, "a"))
		before := checksumsBelow(t, s.path("raft"))
		s.start("b")
		checkRefusals(t, []refusal{
			{"a running member", second(s.cut(s.dirOf("b"))), errors.KindBusy, "stop node b"},
			{"another cluster", second(s.cut(foreign.dirOf("a"))), errors.KindForeign, "belongs to cluster"},
			{"no data directory", second(s.cut(t.TempDir())), errors.KindNotExist, "not the data directory"},
		})
		s.stop("b")
		must(t, os.RemoveAll(filepath.Join(s.dirOf("b"), "raft")))
		mark, err := replsync.EncodeMark(&replsync.Mark{Copying: true})
		must(t, err)
		must(t, os.WriteFile(s.path(replsync.MarkFile), mark, 0o600))
		foreign.rewriteLastWrite(func(l *raft.Log) {
			l.Data = (&blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: 1 << 60}).Encode()
		})
		checkRefusals(t, []refusal{
			{"a copy without its log", second(s.cut(s.dirOf("b"))), errors.KindInvalid, "has no log"},
			{"an unfinished copy", second(s.cut()), errors.KindCorrupt, "was copying"},
			{"a newer entry", second(foreign.cut()), errors.KindTooNew, "newer dfs"},
		})
		if !maps.Equal(before, checksumsBelow(t, s.path("raft"))) {
			t.Error("a refused cut has changed the log")
		}
	})
}

// Each case undoes the last steps of a cut, which leaves what a kill before those steps would.
func TestInterruptedCut(t *testing.T) {
	for name, c := range map[string]struct {
		undone int
		again  bool
	}{
		"between the renames, and started":   {undone: 1},
		"between the renames, and cut again": {undone: 1, again: true},
		"after the switch, and started":      {undone: 2},
		"after the switch, and cut again":    {undone: 2, again: true},
		"before the switch":                  {undone: 3, again: true},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			s := newStopped(newCluster(t, "a"))
			s.rewriteLastWrite(flipRecord)
			oldLog := checksumsBelow(t, s.path("raft"))
			oldRecord, err := identity.Read(s.dirOf("a"))
			must(t, err)
			aside := s.cutKeeps(s.last - 1).Aside
			record, err := identity.Read(s.dirOf("a"))
			must(t, err)
			stage := s.path("cut-" + record.Cluster)
			must(t, os.Mkdir(stage, 0o700))
			undo := []func() error{
				func() error { return os.Rename(s.path("raft"), filepath.Join(stage, "raft")) },
				func() error { return os.Rename(aside, s.path("raft")) },
				func() error { return identity.Save(s.dirOf("a"), oldRecord) },
			}
			for _, step := range undo[:c.undone] {
				must(t, step())
			}
			if c.undone == len(undo) {
				s.cutKeeps(s.last - 1)
			} else if c.again {
				checkRefusals(t, []refusal{{"the second cut", second(s.cut()), errors.KindInvalid, "now finished"}})
			}
			s.startsWith('b')
			if _, err := os.Stat(stage); err == nil || !maps.Equal(oldLog, checksumsBelow(t, aside)) {
				t.Error("the stage is left, or the old log is not aside")
			}
		})
	}
}

// The disk gains a little room after each failure, so that one write after the other finds it full.
func TestCutOnAFullDisk(t *testing.T) {
	dir := smalldisk.New(t, "32m")
	virtually(t, func(t *testing.T) {
		s := newStopped(newCluster(t, "a"))
		smalldisk.Run(t, "cp", "-r", "--sparse=always", s.dirOf("a"), dir)
		s.dir = dir
		s.rewriteLastWrite(flipRecord)
		before := checksumsBelow(t, s.path("raft"))
		const step, steps = 8 << 10, 512
		room := filepath.Join(dir, "room")
		must(t, os.WriteFile(room, bytes.Repeat([]byte{1}, step*steps), 0o600))
		smalldisk.Fill(t, dir)
		failures := int64(0)
		for _, err := s.cut(); err != nil; _, err = s.cut() {
			checkRefusals(t, []refusal{{"the cut", err, errors.KindOf(err), "run the command again"}})
			if !maps.Equal(before, checksumsBelow(t, s.path("raft"))) {
				t.Fatalf("a failed cut has changed the log: %v", err)
			}
			failures++
			must(t, os.Truncate(room, step*(steps-failures)))
		}
		if failures == 0 {
			t.Error("the disk was not full")
		}
		must(t, os.Remove(room))
		n := s.start("a")
		s.caughtUp(s.last + 1)
		n.check(t, s.last, 1, 0, 1, 'b')
	})
}
