package raftstore

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/tests/support/tier"
	"dfs/wal"
)

// Small records that are written one at a time, as many small fsyncs make them, fill the log far faster than their bytes tell: each takes 4 KiB there.
// The log still gets no longer than the limit says.
func TestSmallRecordsAreCheckpointed(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	inVirtualTime(t, "small", func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.limit.CheckpointBytes, c.limit.TrailingBytes = 1<<20, 1
		c.startAll()
		w := c.writer('x')
		w.write(7, 0, 1, 'A', 1)
		l := c.leader()
		var most int64
		for i := range 2000 { // 8 MB of log, 0.4 MB of data
			w.seq++
			rec := &wal.Record{Ranges: []wal.Range{{Addr: wal.Addr{VDisk: 7}, Data: fill(uint64(i), 'x')[:60]}}}
			w.must(c.propose(w.command(w.seq, rec)))
			time.Sleep(10 * time.Millisecond) // checkpoints are thought of every second: 0.4 MB of log
			most = max(most, l.stores.Entries.Bytes())
		}
		if most > 2*c.limit.CheckpointBytes {
			t.Errorf("the log grew to %d bytes, with a checkpoint after each %d", most, c.limit.CheckpointBytes)
		}
	})
}

// A crash while a checkpoint is made leaves a manifest half written. The next start takes it away.
func TestUnfinishedManifestGoes(t *testing.T) { virtually(t, testUnfinishedManifestGoes) }

func testUnfinishedManifestGoes(t *testing.T) {
	c := newCluster(t, "a")
	c.start("a")
	c.leader()
	c.stop("a")
	dir := filepath.Join(c.dirOf("a"), "raft")
	snaps, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, newRaftLogger(c.logger(), "left"))
	if err != nil {
		t.Fatal(err)
	}
	sink, err := snaps.Create(1, 5, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(make([]byte, 100)); err != nil {
		t.Fatal(err)
	}
	c.start("a")
	c.leader()
	left, err := os.ReadDir(filepath.Join(dir, "snapshots"))
	if err != nil || len(left) > 0 {
		t.Fatal("left there:", left, err)
	}
	_ = sink.Cancel()
}

// TestDamagedManifest: where the leader's newest manifest is damaged on its disk, a follower that needs it gets another, though nothing is written.
func TestDamagedManifest(t *testing.T) {
	for _, file := range []string{"state.bin", "meta.json"} {
		inVirtualTime(t, file, func(t *testing.T) {
			c := newCluster(t, "a", "b", "c")
			c.limit.TrailingBytes = 1
			w, behind := c.leaveBehind(10)
			newest, err := c.leader().stores.Snapshots.List()
			if err != nil {
				t.Fatal(err)
			}
			path := filepath.Join(c.dirOf(c.leader().id), "raft", "snapshots", newest[0].ID, file)
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			b[len(b)/2] ^= 0xff
			if err := os.WriteFile(path, b, 0o600); err != nil {
				t.Fatal(err)
			}
			c.start(behind)
			c.caughtUp(w.last)
		})
	}
}

// busyOnce has no time for its first checkpoint.
type busyOnce struct {
	blockstore.Device
	asked atomic.Bool
}

func (d *busyOnce) Checkpoint(meta []byte) (uint64, func() error, error) {
	if !d.asked.Swap(true) {
		return 0, nil, errors.Of(errors.KindBusy)
	}
	return d.Device.Checkpoint(meta)
}

// TestBusyDevice: a checkpoint that the device has no time for, as it makes repairs durable, is made later.
func TestBusyDevice(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.wrap = func(_ string, d blockstore.Device) blockstore.Device { return &busyOnce{Device: d} }
		a := c.start("a")
		c.writer('x').write(7, 0, 4, 'A', 4)
		if err := a.Checkpoint(c.ctx(5 * time.Second)); err == nil {
			t.Error("the device was busy")
		}
		if err := a.Checkpoint(c.ctx(5 * time.Second)); err != nil {
			t.Error(err)
		}
	})
}
