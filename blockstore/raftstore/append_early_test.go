package raftstore

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/wal/seglog"
)

// stalledLog is a log directory whose durable writes wait while stall is set.
type stalledLog struct {
	seglog.FS
	stall atomic.Pointer[chan struct{}]
}

type stalledFile struct {
	seglog.File
	dir *stalledLog
}

func (d *stalledLog) Open(name string, create bool) (seglog.File, error) {
	f, err := d.FS.Open(name, create)
	return stalledFile{f, d}, err
}

func (f stalledFile) WriteDurable(p []byte, off int64) error {
	if stall := f.dir.stall.Load(); stall != nil {
		<-*stall
	}
	return f.File.WriteDurable(p, off)
}

// TestEntriesGoEarly: the followers get a new entry while the leader still writes it, but it is committed only
// after that write.
func TestEntriesGoEarly(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		logs := map[string]*stalledLog{}
		for _, id := range []string{"a", "b", "c"} {
			dir, err := seglog.OpenDir(t.TempDir(), true)
			must(t, err)
			logs[id] = &stalledLog{FS: dir}
			c.startWith(id, func(o *Options) { o.Seg.FS = logs[id] })
		}
		w := c.writer('w')
		w.write(1, 0, 1, 'x', 1)
		c.caughtUp(w.last)
		l := c.leader()
		synctest.Wait() // both followers have acknowledged everything

		before, stall := l.Status().LastLogIndex, make(chan struct{})
		logs[l.id].stall.Store(&stall)
		done := make(chan error, 1)
		w.seq++
		l.ProposeAsync(c.ctx(20*time.Second), w.command(w.seq, fullRecord(1, 1, 1, 'y', 1)),
			func(r blockstore.Result, err error) { done <- errors.Join(err, r.Err) })
		synctest.Wait()
		for _, n := range c.running() {
			if n != l && n.Status().LastLogIndex != before+1 {
				t.Errorf("follower %s lacks the entry", n.id)
			}
		}
		if at := l.raft.Load().CommitIndex(); at > before || len(done) > 0 {
			t.Errorf("index %d is committed and %d replies were sent, but the leader has written %d", at, len(done), before)
		}
		close(stall)
		must(t, <-done)
		c.caughtUp(before + 1)
		for _, n := range c.running() {
			n.check(t, before+1, 1, 1, 1, 'y')
		}
	})
}
