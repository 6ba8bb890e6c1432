package raftlog

import (
	"sync"

	"github.com/hashicorp/raft"
)

// Power lets tests cut the power of the small files that stay on the host when log and device are simulated: term and
// vote, identity, and manifests. Nil stands for the host's power.
type Power interface {
	// Commit makes one change atomically and durably, or fails if the power is off.
	Commit(change func() error) error
	// Off reports that the power has failed, so nothing that the node sends arrives any more. Failed reads of the log
	// and writes of the term then appear to succeed, because raft would panic on them.
	Off() bool
}

// Commit makes one change of a small file under p, which may be nil.
func Commit(p Power, change func() error) error {
	if p == nil {
		return change()
	}
	return p.Commit(change)
}

type poweredLog struct {
	raft.LogStore
	p Power
}

func (s poweredLog) GetLog(index uint64, out *raft.Log) error {
	err := s.LogStore.GetLog(index, out)
	if err != nil && !isLogNotFound(err) && s.p.Off() {
		*out = raft.Log{Index: index, Type: raft.LogNoop}
		return nil
	}
	return err
}

type poweredSnapshots struct {
	raft.SnapshotStore
	p Power
}

func (s poweredSnapshots) Create(v raft.SnapshotVersion, index, term uint64, conf raft.Configuration,
	confIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(v, index, term, conf, confIndex, trans)
	if err != nil {
		return nil, err
	}
	return &poweredSink{SnapshotSink: sink, p: s.p}, nil
}

type poweredSink struct {
	raft.SnapshotSink
	p    Power
	once sync.Once
	err  error
}

func (s *poweredSink) Write(b []byte) (n int, err error) {
	err = s.p.Commit(func() error {
		n, err = s.SnapshotSink.Write(b)
		return err
	})
	return n, err
}

func (s *poweredSink) Close() error {
	s.once.Do(func() {
		if s.err = s.p.Commit(s.SnapshotSink.Close); s.err != nil {
			_ = s.Cancel() // does nothing if the snapshot was committed
		}
	})
	return s.err
}
