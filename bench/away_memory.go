package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"dfs/internal/net/cluster"
	"dfs/internal/vocab/lockstate"
)

const (
	absentSessions  = 1000
	absentLocks     = 100 // of each session
	absentMemoryMax = 64 * mebi
)

// benchAwayMemory measures what the leader keeps for absent sessions.
func benchAwayMemory(c config) ([]result, error) {
	c.profiles = c.dir // gives each process a debug port
	return withFarm(c, "awaymemory", 0, func(f *farm) ([]result, error) {
		leader, err := f.leader()
		if err != nil {
			return nil, err
		}
		var before, after memoryUse
		if err := before.read(leader); err != nil {
			return nil, err
		}
		stop, err := openSessions(c, "-absent", "-n", fmt.Sprint(absentSessions), "-locks", fmt.Sprint(absentLocks), f.addrs[0])
		if err != nil {
			return nil, err
		}
		stop()
		time.Sleep(awayLease)
		if err := await(f.checkAllAbsent); err != nil {
			return nil, err
		}
		err = after.read(leader)
		added := after.liveHeap - before.liveHeap
		return []result{{
			name:    fmt.Sprintf("the leader's live heap with %d absent sessions of %d locks", absentSessions, absentLocks),
			value:   fmt.Sprintf("%+.1f MiB", float64(added)/mebi),
			against: fmt.Sprintf("no session: %d MiB", before.liveHeap/mebi),
			bound:   fmt.Sprintf("at most %d MiB more", absentMemoryMax/mebi), met: added <= absentMemoryMax,
		}}, err
	})
}

// leader returns the process of the node that leads.
func (f *farm) leader() (*exec.Cmd, error) {
	ctx, cancel := context.WithTimeout(context.Background(), farmWait)
	defer cancel()
	nodes, err := cluster.Dial(f.addrs, cluster.Options{})
	if err != nil {
		return nil, err
	}
	defer nodes.Close()
	_, leader, err := nodes.Leader(ctx)
	if err != nil {
		return nil, err
	}
	return f.nodes[slices.Index(f.addrs, leader.Address)], nil
}

func (f *farm) checkAllAbsent() error {
	out, err := exec.Command(f.c.dfs, "session", "ls", "--json", f.addrs[0]).Output()
	if err != nil {
		return fmt.Errorf("dfs session ls: %w", err)
	}
	var sessions []lockstate.Session
	if err := json.Unmarshal(out, &sessions); err != nil {
		return err
	}
	sessions = slices.DeleteFunc(sessions, func(s lockstate.Session) bool {
		return s.State != lockstate.Absent || s.Locks != absentLocks
	})
	if len(sessions) != absentSessions {
		return fmt.Errorf("%d of %d sessions are absent with all their locks", len(sessions), absentSessions)
	}
	return nil
}
