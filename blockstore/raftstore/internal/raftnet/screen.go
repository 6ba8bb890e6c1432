package raftnet

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"dfs/internal/base/retry"
)

// voterTestEvery is the pause between two tests of the paths to all other voters.
const voterTestEvery = 20 * time.Second

// WatchVoters finds the voters whose paths have a fault, until ctx ends. Testing every candidate during the election
// would delay each election on a slow network, and cause split votes.
func (t *Transport) WatchVoters(ctx context.Context, r *raft.Raft) {
	for retry.Sleep(ctx, voterTestEvery) == nil {
		var tests sync.WaitGroup
		for _, s := range voters(r) {
			if s.ID != t.id && t.hasChoice(r) {
				tests.Go(func() { t.notePath(s.Address, t.testPath(ctx, s.Address)) })
			}
		}
		tests.Wait()
	}
}

func (t *Transport) notePath(voter raft.ServerAddress, found pathFault) {
	if found.blamesPath() {
		t.faulty.Store(voter, struct{}{})
	} else if found == noFault {
		t.faulty.Delete(voter)
	}
}

func (t *Transport) wasFaulty(voter raft.ServerAddress) bool {
	_, found := t.faulty.Load(voter)
	return found
}

// screenCandidate delays the pre-vote request of a candidate whose path still has a fault, so that a sound one wins
// first. The delay is longer than the spread of the candidacies, and shorter than an election. So a faulty candidate
// wins if no other can.
func (t *Transport) screenCandidate(candidate raft.ServerAddress) {
	if !t.wasFaulty(candidate) {
		return
	}
	r := t.raft()
	if _, leaderless := t.elections.leaderless(); hasLeader(r) && !leaderless {
		return // raft refuses the request
	}
	all := voters(r)
	sound := slices.DeleteFunc(slices.Clone(all), func(s raft.Server) bool { return t.wasFaulty(s.Address) })
	if len(sound) < majorityOf(all) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), t.elections.heartbeat*3/4)
	defer cancel()
	if t.testPath(ctx, candidate).blamesPath() {
		<-ctx.Done() // a firewall may reject at once
	}
}
