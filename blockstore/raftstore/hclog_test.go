package raftstore

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// The real library logs here, because lowerLevels has its wording.
func TestRaftLogsNoErrorWhileAClusterStarts(t *testing.T) {
	var log bytes.Buffer
	virtually(t, func(t *testing.T) {
		config := raft.DefaultConfig()
		config.LocalID = "a"
		config.Logger = newRaftLogger(slog.New(slog.NewTextHandler(&log, nil)), "raft")
		address, transport := raft.NewInmemTransport("a")
		store := raft.NewInmemStore()
		r, err := raft.NewRaft(config, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = r.Shutdown().Error() }()
		members := []raft.Server{{ID: "a", Address: address}, {ID: "b", Address: "not started"}}
		if err := r.BootstrapCluster(raft.Configuration{Servers: members}).Error(); err != nil {
			t.Fatal(err)
		}
		if err := r.Snapshot().Error(); err != raft.ErrNothingNewToSnapshot {
			t.Errorf("the snapshot: %v", err)
		}
		time.Sleep(3 * config.HeartbeatTimeout)
	})
	if got := log.String(); strings.Contains(got, "level=ERROR") || !strings.Contains(got, "requestVote") {
		t.Errorf("want a warning about the missing node, and no error:\n%s", got)
	}
}

// startLoggingRaft starts a node whose snapshots leave one entry in its log.
func startLoggingRaft(t *testing.T, transport raft.Transport, log io.Writer) *raft.Raft {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(transport.LocalAddr())
	config.TrailingLogs = 1
	config.Logger = newRaftLogger(slog.New(slog.NewTextHandler(log, nil)), "raft")
	store := raft.NewInmemStore()
	r, err := raft.NewRaft(config, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Shutdown().Error() })
	return r
}

func TestRaftLogsNoErrorForANodeThatNeedsASnapshot(t *testing.T) {
	var log bytes.Buffer
	virtually(t, func(t *testing.T) {
		_, a := raft.NewInmemTransport("a")
		_, b := raft.NewInmemTransport("b")
		a.Connect("b", b)
		leader := startLoggingRaft(t, a, &log)
		late := startLoggingRaft(t, b, io.Discard)
		alone := raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}}
		if err := leader.BootstrapCluster(alone).Error(); err != nil {
			t.Fatal(err)
		}
		<-leader.LeaderCh()
		err := errors.Join(leader.Apply(nil, 0).Error(), leader.Snapshot().Error(),
			leader.AddVoter("b", "b", 0, 0).Error(), leader.Barrier(0).Error())
		if err != nil || late.Stats()["last_snapshot_index"] == "0" {
			t.Errorf("the late node has no snapshot: %v", err)
		}
	})
	if got := log.String(); strings.Contains(got, "level=ERROR") || !strings.Contains(got, "failed to get log") {
		t.Errorf("want a line about the missing entry, and no error:\n%s", got)
	}
}

func TestRaftLogsAnUnreadableEntryAsAnError(t *testing.T) {
	var log bytes.Buffer
	logger := newRaftLogger(slog.New(slog.NewTextHandler(&log, nil)), "raft")
	logger.Error("failed to get log", "index", 1, "error", io.ErrUnexpectedEOF)
	if !strings.Contains(log.String(), "level=ERROR") {
		t.Errorf("got %q", &log)
	}
}
