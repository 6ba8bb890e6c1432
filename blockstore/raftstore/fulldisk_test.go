package raftstore

import (
	stderrors "errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/base/errors"
	"dfs/tests/support/simdisk"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/tier"
)

// A follower's disk fills: while a record is applied, while the log is appended to, while a spare segment is filled with zeros,
// during a checkpoint, wherever the given number of pages ends. The replica stops and says why, or goes on where nothing is lost
// by that (a spare segment); the group goes on; once there is room again the replica starts and has everything.
func TestFullDisk(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, spare := range []int{0, 1, 3, 6, 12, 25, 40} {
		inVirtualTime(t, fmt.Sprint(spare), func(t *testing.T) {
			c := newCluster(t, "a", "b", "c")
			p := newPower(uint64(spare))
			c.disks = map[string]*simdisk.Disk{"a": simdisk.New(p), "b": simdisk.New(p), "c": simdisk.New(p)}
			c.limit.TrailingBytes = 1
			c.startAll()
			w := c.writer('x')
			w.write(7, 0, 4, 'A', 4)
			c.caughtUp(w.last)
			f := c.follower()
			c.disks[f.id].SetRoom(spare)
			died := make(chan error, 1)
			go func() { // a node with a full disk ends, as its process would: it may be the leader by then
				err := <-f.fatal
				c.stop(f.id)
				died <- err
			}()
			var failed error
			n := uint64(4)
			for ; failed == nil && n < 200; n++ {
				w.write(7, n, 1, 'A', 1)
				if n%8 == 0 {
					_ = f.Checkpoint(c.ctx(time.Second))
				}
				select {
				case failed = <-died:
				case <-time.After(time.Millisecond):
				}
			}
			if failed == nil {
				t.Fatal("a replica goes on with a full disk")
			}
			if !errors.Is(failed, errors.KindNoSpace) || !stderrors.Is(failed, syscall.ENOSPC) {
				t.Errorf("what it says of a full disk: %v", failed)
			}
			w.write(7, n, 1, 'B', 1)                      // the others go on
			if tn, err := c.open(f.id, nil); err == nil { // still full: it may start, or say so
				tn.Close()
				tn.mux.Close()
				tn.dev.Close()
			} else if !stderrors.Is(err, syscall.ENOSPC) {
				t.Errorf("a start with a full disk: %v", err)
			}
			c.disks[f.id].SetRoom(-1)
			f = c.start(f.id)
			c.caughtUp(w.last)
			f.check(t, w.last, 7, 0, n, 'A')
			f.check(t, w.last, 7, n, 1, 'B')
			sameStates(t, c, w.last)
		})
	}
}

// The log that is kept for who compares replicas, or copies one, leaves room on a small disk: a block is written over and over while somebody
// asks each node for its chunks, and no node runs full.
func TestLogHeldForCopiesLeavesRoom(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	inVirtualTime(t, "compare", func(t *testing.T) {
		const room = 4096 // pages, 16 MiB
		c := newCluster(t, "a", "b", "c")
		p := newPower(1)
		c.disks = map[string]*simdisk.Disk{"a": simdisk.New(p), "b": simdisk.New(p), "c": simdisk.New(p)}
		c.limit.CheckpointBytes, c.limit.TrailingBytes = 1<<20, 1
		c.startAll()
		w := c.writer('x')
		w.write(7, 0, 1, 'A', 1)
		c.caughtUp(w.last)
		for _, d := range c.disks {
			d.SetRoom(room)
		}
		held := false
		for i := range 3000 { // 24 MB of log
			if i%500 == 0 {
				for _, n := range c.running() {
					if _, _, err := n.ServeStacks(t.Context(), nil, 64); err != nil {
						t.Fatal(err)
					}
				}
			}
			w.write(7, 0, 1, byte(i), 0)
			time.Sleep(10 * time.Millisecond)
			for _, n := range c.running() {
				held = held || n.Status().LogKept && n.stores.Entries.Bytes() > 2*c.limit.CheckpointBytes
				select {
				case err := <-n.fatal:
					t.Fatalf("after %d records node %s ends: %v", i, n.id, err)
				default:
				}
			}
		}
		if !held {
			t.Error("no log was held")
		}
		sameStates(t, c, w.last)
	})
}

// The disk is full at a node's first start, wherever that gets to. Once there is room the node starts.
func TestFirstStartOnFullDisk(t *testing.T) {
	for _, kind := range []LogKind{LogSeg, LogBolt} {
		t.Run(string(kind), func(t *testing.T) { testFirstStartOnFullDisk(t, kind) })
	}
}

func testFirstStartOnFullDisk(t *testing.T, kind LogKind) {
	c := newCluster(t, "a")
	c.kind = kind
	open := func() error {
		tn, err := c.open("a", nil)
		if err == nil {
			tn.Close()
			tn.mux.Close()
			tn.dev.Close()
		}
		return err
	}
	for pages, full := int64(0), true; full; pages++ {
		c.dir = smalldisk.New(t, "1m")
		smalldisk.Fill(t, c.dir)
		fill := filepath.Join(c.dir, "fill")
		st, err := os.Stat(fill)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(fill, st.Size()-pages*4096); err != nil {
			t.Fatal(err)
		}
		first := open()
		full = first != nil
		if err := os.Remove(fill); err != nil {
			t.Fatal(err)
		}
		if err := open(); err != nil {
			t.Errorf("after a start with %d free pages (%v): %v", pages, first, err)
		}
	}
}

// TestLostBoltLog: a bolt log that was emptied or cut is refused. It would be taken for a new one, and what the node has promised would be forgotten, or end the
// process with a fault.
func TestLostBoltLog(t *testing.T) {
	for _, size := range []int64{0, 4096} {
		c := newCluster(t, "a")
		c.kind = LogBolt
		c.start("a")
		c.writer('x').write(7, 0, 1, 'A', 1)
		c.stop("a")
		if err := os.Truncate(filepath.Join(c.dirOf("a"), "raft", raftlog.BoltFile), size); err != nil {
			t.Fatal(err)
		}
		if _, err := c.open("a", nil); !errors.Is(err, errors.KindCorrupt) {
			t.Errorf("a log of %d bytes: %v", size, err)
		}
	}
}
