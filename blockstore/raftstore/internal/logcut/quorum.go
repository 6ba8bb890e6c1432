package logcut

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore/cutplan"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/internal/base/errors"
	"dfs/internal/net/mux"
)

// probeWait is short, because it delays the exit of a node that has failed.
const probeWait = 2 * time.Second

// ProbeQuorum asks the other voters that the data directory dir names whether they run.
func ProbeQuorum(ctx context.Context, dir string, dial mux.Dialer) (q cutplan.Quorum, err error) {
	record, err := identity.Read(dir)
	if err != nil {
		return q, err
	}
	own, err := openSource(dir, math.MaxUint64)
	if err != nil {
		return q, err
	}
	defer own.close()
	ctx, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	discovery := identity.Discovery{Dial: dial}
	var wg sync.WaitGroup
	var answering atomic.Int64
	voters := 0
	for _, member := range own.membersOf(record) {
		if member.Suffrage != raft.Voter {
			continue
		}
		voters++
		if member.ID == record.ServerID() {
			continue
		}
		q.Others++
		wg.Go(func() {
			address, _, _ := identity.Split(string(member.Address))
			if card, err := discovery.Probe(ctx, address); err == nil && card.Cluster == record.Cluster {
				answering.Add(1)
			}
		})
	}
	wg.Wait()
	if voters == 0 {
		return q, errors.New(errors.KindCorrupt, "no list of the members is readable in %s", dir)
	}
	q.Needed = voters/2 + 1
	q.Answering = int(answering.Load())
	return q, nil
}
