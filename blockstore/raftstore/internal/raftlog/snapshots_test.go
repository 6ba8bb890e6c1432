package raftlog

import (
	"os"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// TestManifestOnAFailingDisk: a follower that is too far behind writes nothing but the leader's manifest, so a disk
// failure there must stop it. A lack of space or descriptors is temporary.
// hashicorp/raft itself only logs a failure to store a snapshot.
func TestManifestOnAFailingDisk(t *testing.T) {
	for errno, stops := range map[syscall.Errno]bool{syscall.EIO: true, syscall.EROFS: true, syscall.ENOSPC: false, syscall.EMFILE: false} {
		stopped := false
		s := &Stores{cfg: Config{Fail: func(error) { stopped = true }}}
		w := watchedSnapshots{refusingSnapshots{err: &os.PathError{Op: "mkdir", Err: errno}}, s}
		if _, err := w.Create(1, 5, 1, raft.Configuration{}, 1, nil); err == nil || stopped != stops {
			t.Errorf("%v: raft gets %v, and the node has stopped: %v", errno, err, stopped)
		}
	}
}

type refusingSnapshots struct {
	raft.SnapshotStore
	err error
}

func (s refusingSnapshots) Create(raft.SnapshotVersion, uint64, uint64, raft.Configuration, uint64, raft.Transport) (raft.SnapshotSink, error) {
	return nil, s.err
}
