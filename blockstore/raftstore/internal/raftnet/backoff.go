package raftnet

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// doublingsMax bounds the growth of the timeouts. At 16 times the default they exceed Limits.RPCTimeout, which
// bounds the wait for a vote anyway.
const doublingsMax = 4

// backoff doubles the election timeouts for each term that ends without a leader.
//
// An election needs three commits in sequence: the candidate's term, a voter's term and that voter's vote. If these
// take longer than the timeout, every candidate gives up before its votes arrive. A failed pre-vote starts no term,
// so a node that is merely cut off keeps its short timeouts.
type backoff struct {
	mu        sync.Mutex
	term      uint64 // the newest term that was counted or had a leader
	elections int    // terms with an election since this node last knew a leader
}

// count records an election in term. It returns the number of failed elections before it, and false if the term was
// seen before.
func (b *backoff) count(term uint64) (failed int, isNew bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if term <= b.term {
		return 0, false
	}
	b.term = term
	b.elections++
	return b.elections - 1, true
}

// reset records that term has a leader, and reports whether that changes the timeouts.
func (b *backoff) reset(term uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	grown := b.elections > 0
	b.term, b.elections = max(b.term, term), 0
	return grown
}

// follower scales a follower's wait during the current election.
func (b *backoff) follower(d time.Duration) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return d << min(max(b.elections-1, 0), doublingsMax)
}

// candidate scales a candidate's timeout. Raft's runCandidate reads it before the term begins, so it is one
// doubling ahead: it applies only if the current election fails.
func (b *backoff) candidate(d time.Duration) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return d << min(b.elections, doublingsMax)
}

// noteElection is called when this node has requested a vote in term, or has replied to such a request.
func (e *Elections) noteElection(term uint64) {
	r := e.raft()
	if r == nil || hasLeader(r) {
		return
	}
	failed, isNew := e.backoff.count(term)
	if !isNew {
		return
	}
	e.setTimeouts(r, 0)
	if failed > 1 {
		e.log.Warn("elections keep failing, so their timeout grows; if disks or network are slow, raise "+
			"--heartbeat-timeout on every node",
			"failed", failed, "timeout", e.followerTimeout())
	}
}

// noteLeader restores the timeouts if there is a leader.
func (e *Elections) noteLeader(r *raft.Raft) {
	if term := r.CurrentTerm(); hasLeader(r) && e.backoff.reset(term) {
		e.setTimeouts(r, 0)
	}
}

func hasLeader(r *raft.Raft) bool {
	leader, _ := r.LeaderWithID()
	return leader != ""
}

// setTimeouts gives raft the current timeouts, with extra added to the heartbeat timeout.
func (e *Elections) setTimeouts(r *raft.Raft, extra time.Duration) {
	// Raft accepts these: the election timeout is never the shorter one, and neither is below the leader's lease.
	_ = e.Reload(r, func(c *raft.ReloadableConfig) {
		c.HeartbeatTimeout = e.followerTimeout() + extra
		c.ElectionTimeout = max(e.backoff.candidate(e.heartbeat*5/4)+electionSlack, c.HeartbeatTimeout)
	})
}
