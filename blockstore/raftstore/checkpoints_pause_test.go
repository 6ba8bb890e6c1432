package raftstore

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"dfs/internal/space/diskspace"
)

// failedCheckpoints counts their warnings in a log.
type failedCheckpoints struct{ atomic.Int64 }

func (f *failedCheckpoints) Write(line []byte) (int, error) {
	f.Add(int64(bytes.Count(line, []byte("no checkpoint was made"))))
	return len(line), nil
}

func TestWaitingEntriesDoNotRepeatAFailingCheckpoint(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "no manifest", func(t *testing.T) {
		c := newCluster(t, "a")
		c.limit.CheckpointBytes = 0
		var failures failedCheckpoints
		var free atomic.Int64
		free.Store(1 << 40)
		n := c.startWith("a", func(o *Options) {
			o.Disk = diskspace.NewSimulatedOwner(func() (int64, error) { return free.Load(), nil })
			o.Logger = slog.New(slog.NewTextHandler(&failures, nil))
		})
		w := c.writer('x')
		w.write(7, 0, 8, 'A', 8)
		free.Store(32 << 20)
		time.Sleep(3500 * time.Millisecond) // the step follows the disk
		manifests := filepath.Join(c.dirOf("a"), "raft", "snapshots")
		if err := errors.Join(os.RemoveAll(manifests), os.WriteFile(manifests, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		for i := range 40 { // more than one step
			w.write(7, 0, 8, byte(i), 0)
		}
		failures.Store(0)
		for range 2 * time.Second / roomPoll {
			n.disk.logHasRoom()
			time.Sleep(roomPoll)
		}
		if got := failures.Load(); got == 0 || got > 10 {
			t.Errorf("%d attempts in two seconds", got)
		}
	})
}
