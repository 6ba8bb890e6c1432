package raftstore

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"dfs/blockstore"
	"dfs/blockstore/device"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/base/errors"
	"dfs/wal/seglog"
)

// stopped is a cluster that has written block 0 of vdisk 1, and of which nothing runs. Its methods are about node a.
type stopped struct {
	*cluster
	covered, last uint64 // the entries of a's checkpoint, and of the last write; another lies between them
}

func newStopped(c *cluster) stopped {
	c.startAll()
	w := c.writer('x')
	w.write(1, 0, 1, 'a', 1)
	c.caughtUp(w.last)
	c.checkpoint(c.node("a"))
	covered := c.node("a").stores.SnapshotIndex()
	w.write(1, 0, 1, 'b', 0)
	w.write(1, 0, 1, 'c', 0)
	c.caughtUp(w.last)
	c.stop("a")
	c.closeAll()
	return stopped{c, covered, w.last}
}

func (s stopped) path(name string) string { return filepath.Join(s.dirOf("a"), name) }

// hasAll starts the node, which must lead and have what was written.
func (s stopped) hasAll() {
	s.t.Helper()
	n := s.start("a")
	s.leader()
	s.caughtUp(s.last)
	n.check(s.t, s.last, 1, 0, 1, 'c')
}

// asSurvivor opens the directory for a recovery, for as long as do takes.
func (s stopped) asSurvivor(do func(*Survivor) error) error {
	_, inc, err := Identity(s.dirOf("a"))
	if err != nil {
		return err
	}
	dev, err := device.Open(s.path("blocks"), device.Options{NodeID: "a", ClusterID: inc, Logger: s.logger(), NoDirect: true})
	must(s.t, err)
	defer dev.Close()
	left, err := OpenSurvivor(s.dirOf("a"), dev, s.logger())
	if err != nil {
		return err
	}
	defer left.Close()
	return do(left)
}

func recovers(s *Survivor) error { return second(s.Recover()) }

func (s stopped) changeLog(change func(*seglog.Log) error) {
	l, err := seglog.Open(s.path("raft/log"), seglog.Options{SegmentBytes: 1 << 20})
	must(s.t, err)
	must(s.t, change(l))
	must(s.t, l.Close())
}

// spoilEntry gives an entry (0: the last) a head that cannot be, under a checksum that fits.
func (s stopped) spoilEntry(index uint64) {
	s.changeLog(func(l *seglog.Log) error {
		if index == 0 {
			index = l.Last()
		}
		var rest []seglog.Entry
		for i := index; i <= l.Last(); i++ {
			b, err := l.Get(i)
			must(s.t, err)
			rest = append(rest, seglog.Entry{Index: i, Data: b})
		}
		rest[0].Data[7] = 0xff // more bytes of extensions than there are
		must(s.t, l.TruncateBack(index))
		return l.Append(rest)
	})
}

func (s stopped) changeBolt(name string, change func(*raftboltdb.BoltStore) error) {
	db, err := raftboltdb.NewBoltStore(s.path("raft/" + name))
	must(s.t, err)
	must(s.t, change(db))
	must(s.t, db.Close())
}

func (s stopped) setTerm(raw []byte) {
	s.changeBolt(raftlog.StableFile, func(db *raftboltdb.BoltStore) error { return db.Set(keyCurrentTerm, raw) })
}

// TestDamageWithinFiles: files that look whole and hold what cannot be are refused by a start and by a recovery, which leave no lock and no goroutine behind.
func TestDamageWithinFiles(t *testing.T) {
	for _, tc := range []struct {
		what string
		log  LogKind
		do   func(s stopped)
		kind errors.Kind
		text string
	}{
		{"no term", LogSeg, func(s stopped) { s.setTerm(make([]byte, 8)) }, errors.KindCorrupt, "holds no term"},
		{"the last entry", LogSeg, func(s stopped) { s.spoilEntry(0) }, errors.KindCorrupt, "makes no sense"},
		{"the entry of the checkpoint", LogSeg, func(s stopped) { s.spoilEntry(s.covered) }, errors.KindCorrupt, "makes no sense"},
		{"a hole in the log", LogBolt, func(s stopped) {
			s.changeBolt(raftlog.BoltFile, func(db *raftboltdb.BoltStore) error { return db.DeleteRange(s.last-1, s.last-1) })
		}, errors.KindIO, raftlog.BoltFile},
		{"the cluster id", LogSeg, func(s stopped) {
			must(s.t, identity.Save(s.dirOf("a"), &identity.Record{Node: "a", Cluster: "00"}))
		}, errors.KindCorrupt, "32 hex digits"},
	} {
		inVirtualTime(t, tc.what, func(t *testing.T) {
			c := newCluster(t, "a")
			c.kind = tc.log
			s := newStopped(c)
			tc.do(s)
			checkRefusals(t, []refusal{
				{"a start", openAndStart(c, "a"), tc.kind, tc.text},
				{"a recovery", s.asSurvivor(recovers), tc.kind, tc.text},
				{"another start", openAndStart(c, "a"), tc.kind, tc.text},
			})
		})
	}
}

// startAfter opens the node, does something to it, and returns what it then ends itself with; nil if raft runs.
func (s stopped) startAfter(ctx context.Context, do func(n *testNode)) error {
	n, err := s.open("a", nil)
	must(s.t, err)
	defer func() { n.Close(); n.mux.Close(); n.dev.Close() }()
	do(n)
	if err := n.Start(ctx); err != nil {
		return err
	}
	s.eventually("it runs or ends", func() bool { return len(n.fatal) > 0 || n.raft.Load() != nil })
	if len(n.fatal) > 0 {
		return <-n.fatal
	}
	return nil
}

// TestFailedStartLosesNothing: after starts that fail at one step or another, the next one has everything.
func TestFailedStartLosesNothing(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := newStopped(newCluster(t, "a"))
		snaps, aside := s.path("raft/snapshots"), s.path("aside")
		checkRefusals(t, []refusal{
			{"by another name", second(s.open("a", func(o *Options) { o.ID, o.Bootstrap = "b", nil })), errors.KindForeign, "start with that id"},
			{"with garbage in the checkpoint", second(s.open("a", func(o *Options) { o.Device = metaDevice{o.Device} })), errors.KindOf(second(blockstore.DecodeState([]byte("x")))), "index 7"},
			{"too late", s.startAfter(s.ctx(0), func(*testNode) {}), errors.KindTimeout, ""},
			{"with limits that raft refuses", s.startAfter(t.Context(), func(n *testNode) { n.limits.CommitTimeout = time.Nanosecond }), errors.KindIO, "CommitTimeout"},
			{"while the manifests go", s.startAfter(t.Context(), func(*testNode) { must(t, os.Rename(snaps, aside)) }), errors.KindIO, "cannot list the snapshots"},
		})
		must(t, os.Rename(aside, snaps))
		s.hasAll()
	})
}

// failingLog fails one of the questions for its ends.
type failingLog struct {
	raft.LogStore
	in int // 1: the next
}

func (l *failingLog) answer(index uint64, err error) (uint64, error) {
	if l.in--; l.in == 0 {
		return 0, errOdd
	}
	return index, err
}

func (l *failingLog) FirstIndex() (uint64, error) { return l.answer(l.LogStore.FirstIndex()) }
func (l *failingLog) LastIndex() (uint64, error)  { return l.answer(l.LogStore.LastIndex()) }

func logFailsIn(in int) func(*testNode) {
	return func(n *testNode) { n.stores.Log = &failingLog{n.stores.Log, in} }
}

// unreadableStable fails every read of a number.
type unreadableStable struct{ raft.StableStore }

func (unreadableStable) GetUint64([]byte) (uint64, error) {
	return 0, errors.New(errors.KindIO, "database not open")
}

// closeStable has every read of the term fail.
func closeStable(s *raftlog.Stores) { s.Stable = unreadableStable{s.Stable} }

// TestFoundingFails: a store that fails at the first start is not taken for an empty one, and the next start founds the cluster.
func TestFoundingFails(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := stopped{cluster: newCluster(t, "a")}
		checkRefusals(t, []refusal{
			{"the log's beginning", s.startAfter(t.Context(), logFailsIn(1)), errors.KindIO, errOdd.Error()},
			{"the log's end", s.startAfter(t.Context(), logFailsIn(2)), errors.KindIO, "first configuration"},
			{"the term", s.startAfter(t.Context(), func(n *testNode) { closeStable(n.stores) }), errors.KindIO, "not open"},
		})
		s.start("a")
		s.leader()
	})
}

// TestRecoveryFails: a recovery that fails changes nothing, and a start that fails behind one that succeeded can be repeated.
func TestRecoveryFails(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := newStopped(newCluster(t, "a", "b"))
		must(t, s.asSurvivor(func(left *Survivor) error {
			readLog := func(failsIn int) error {
				left.stores.Log = &failingLog{left.stores.Log, failsIn}
				return left.readLog()
			}
			closeStable(left.stores)
			checkRefusals(t, []refusal{
				{"without the log's beginning", readLog(2), errors.KindIO, errOdd.Error()},
				{"without the log's end", readLog(3), errors.KindIO, errOdd.Error()},
				{"a look without the term", left.stores.CheckState(), errors.KindIO, "term"},
				{"the switch without the term", recovers(left), errors.KindIO, raftlog.StableFile},
			})
			must(t, os.Rename(s.path("raft/snapshots"), s.path("aside")))
			checkRefusals(t, []refusal{{"without the manifests", left.readLog(), errors.KindIO, "cannot list the snapshots"}})
			return os.Rename(s.path("aside"), s.path("raft/snapshots"))
		}))
		if id, err := identity.Read(s.dirOf("a")); err != nil || id.Recovered != nil {
			t.Fatalf("the identity after that: %+v, %v", id, err)
		}
		must(t, s.asSurvivor(recovers))
		checkRefusals(t, []refusal{{"the start", s.startAfter(t.Context(), logFailsIn(2)), errors.KindIO, "recovered cluster's configuration"}})
		s.hasAll()
	})
}

// TestPathIsNoPattern: the path of a data directory may hold any character.
func TestPathIsNoPattern(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.dir = filepath.Join(c.dir, "disk[1]")
		s := newStopped(c)
		unfinished := s.path("raft/snapshots/1-2-3.tmp")
		must(t, os.Mkdir(unfinished, 0o700))
		s.hasAll()
		if _, err := os.Stat(unfinished); err == nil {
			t.Error("an unfinished manifest stays")
		}
	})
}

// TestRecoveredTwice: a log that has lost entries since the recovery does not start. Recovered again it does, also beside a node of the old cluster.
func TestRecoveredTwice(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := newStopped(newCluster(t, "a", "b"))
		must(t, s.asSurvivor(recovers))
		s.changeLog(func(l *seglog.Log) error { return l.TruncateBack(s.last) })
		checkRefusals(t, []refusal{{"the start", openAndStart(s.cluster, "a"), errors.KindCorrupt, "recover it again"}})
		must(t, s.asSurvivor(recovers))
		s.start("b")
		a := s.start("a")
		runsOn(t, a)
		a.check(t, s.last, 1, 0, 1, 'b')
	})
}

// TestLastCopyIsKept: what is advised for a damaged node needs a cluster that runs. Who recovers has none.
func TestLastCopyIsKept(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := newStopped(newCluster(t, "a"))
		must(t, os.Remove(s.path("raft/"+raftlog.StableFile)))
		checkRefusals(t, []refusal{{"a recovery", s.asSurvivor(recovers), errors.KindCorrupt, "do not empty"}})
	})
}

// TestRottenEntry: an entry in a full segment is not checked before raft reads it, at its start or to have it applied. It would panic then.
func TestRottenEntry(t *testing.T) {
	for what, part := range map[string][]byte{"a configuration": []byte(addrOf("a") + "#"), "a write": fill(0, 'a')} {
		inVirtualTime(t, what, func(t *testing.T) {
			s := stopped{cluster: newCluster(t, "a")}
			s.start("a")
			w := s.writer('x')
			for vdisk := range uint64(3) {
				w.write(1+vdisk, 0, 100, 'a', 100)
			}
			s.stop("a")
			segments, err := filepath.Glob(s.path("raft/log/seg-*"))
			must(t, err)
			b, err := os.ReadFile(segments[0])
			must(t, err)
			b[bytes.Index(b, part)+len(part)-1]++
			must(t, os.WriteFile(segments[0], b, 0o600))
			checkRefusals(t, []refusal{{"its end", <-s.start("a").fatal, errors.KindCorrupt, "fetch it anew"}})
		})
	}
}

// keyCurrentTerm is where raft keeps the term in its stable store.
var keyCurrentTerm = []byte("CurrentTerm")
