package raftstore

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// hungDevice applies no record until it is freed.
type hungDevice struct {
	blockstore.Device
	freed <-chan struct{}
}

func (d hungDevice) Apply(index uint64, rec *wal.Record) error {
	<-d.freed
	return d.Device.Apply(index, rec)
}

// TestHungDevice: a leader whose block files hang, while its log does not, ends.
func TestHungDevice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		freed := make(chan struct{})
		defer close(freed)
		c := newCluster(t, "a")
		c.wrap = func(_ string, d blockstore.Device) blockstore.Device { return hungDevice{d, freed} }
		n := c.start("a")
		if _, err := n.Propose(c.ctx(time.Minute), c.writer('x').command(1, fullRecord(7, 0, 1, 'A', 1))); err == nil || len(n.fatal) > 0 {
			t.Fatalf("after a minute: %v, ended %v", err, len(n.fatal) > 0)
		}
		select {
		case err := <-n.fatal:
			checkRefusals(t, []refusal{{"its end", err, errors.KindTimeout, "the disk hangs"}})
		case <-time.After(10 * time.Minute):
			t.Error("it goes on")
		}
	})
}
