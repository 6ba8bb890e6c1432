package raftlog

import (
	"runtime"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
)

// watchedLog runs the node's hooks before an append, and serves the start scan.
type watchedLog struct {
	raft.LogStore
	stores *Stores
}

func (w watchedLog) GetLog(index uint64, out *raft.Log) error {
	if w.stores.scan.take(index) && w.stores.Entries.commandHead(index, out) {
		return nil
	}
	return w.LogStore.GetLog(index, out)
}

func (w watchedLog) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

func (w watchedLog) StoreLogs(logs []*raft.Log) error {
	if err := w.stores.markPromised(); err != nil {
		return err
	}
	if hook := w.stores.cfg.BeforeAppend; hook != nil {
		if err := hook(logs); err != nil {
			return err
		}
	}
	defer w.stores.Syncs.observe(logs, time.Now())
	return w.LogStore.StoreLogs(logs)
}

func (s *Stores) markPromised() error {
	err := s.cfg.MarkPromised()
	if err != nil {
		s.cfg.Fail(err)
	}
	return err
}

// park ends the calling goroutine when the node closes. It is for failures that raft would answer with a panic.
// The failure has been reported by then, and the goroutine acknowledges nothing.
func park(closing <-chan struct{}) {
	<-closing
	runtime.Goexit()
}

// infallibleLog is the log as raft sees it: a failed read never returns.
type infallibleLog struct {
	raft.LogStore
	closing <-chan struct{}
}

func (l infallibleLog) GetLog(index uint64, out *raft.Log) error {
	err := l.LogStore.GetLog(index, out)
	if err != nil && !isLogNotFound(err) {
		park(l.closing)
	}
	return err
}

// watchedStable is the stable store as raft sees it: the term never decreases, and a failed write never returns.
type watchedStable struct {
	raft.StableStore
	stores *Stores
	mu     sync.Mutex // makes raiseTerm atomic
}

func (w *watchedStable) Set(key, val []byte) error {
	return w.write(func() error { return w.StableStore.Set(key, val) })
}

func (w *watchedStable) SetUint64(key []byte, val uint64) error {
	return w.write(func() error {
		if string(key) == keyCurrentTerm {
			return w.raiseTerm(val)
		}
		return w.StableStore.SetUint64(key, val)
	})
}

// raiseTerm refuses a lower term. Raft attempts one in this race:
//
//  1. A heartbeat of the current term passes the check in raftnet's SetHeartbeatHandler.
//  2. The main goroutine votes in a later term.
//  3. The heartbeat's goroutine, in raft's appendEntries, stores its own term.
//
// The node would then follow a leader that it has promised to ignore. Instead that heartbeat is never answered.
// It has only made the node a follower, which is harmless. From any other caller a lower term is a defect and stops
// the node.
func (w *watchedStable) raiseTerm(term uint64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now, err := w.GetUint64([]byte(keyCurrentTerm)); err == nil && now > term {
		err := errors.New(errors.KindIO, "raft would go back from term %d to term %d, which it may not: "+
			"this node ends, nothing is lost; start it again", now, term)
		if w.stores.Heartbeats.Load() == 0 {
			w.stores.cfg.Fail(err)
		}
		return err
	}
	return w.StableStore.SetUint64([]byte(keyCurrentTerm), term)
}

// write runs set and parks the caller if it fails. After raft has ended, a write can only come from a heartbeat on a
// closing connection, whose reply nobody receives.
func (w *watchedStable) write(set func() error) error {
	err := w.stores.markPromised()
	if err == nil {
		err = set()
	}
	if err != nil && !chans.Closed(w.stores.cfg.RaftEnded) {
		park(w.stores.cfg.Closing)
	}
	return nil
}
