package raftnet

import (
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Elections replaces a dead leader sooner than raft does by itself.
//
// In raft's runFollower a follower checks its last contact only when a timer of one to two heartbeat timeouts fires.
// It may thus take three timeouts to become a candidate, and refuses other candidates until then. With H for the
// heartbeat timeout, the rules here are:
//
//  1. A follower becomes a candidate 1.25 H to 1.75 H after its last contact (Run).
//  2. It protects its leader for only H (leaderless). A live leader is heard at least every H/4, so a candidate
//     finds votes.
//  3. A leaderless follower that refuses a pre-vote becomes a candidate itself soon, since its log is probably the
//     longer one (afterReply).
//  4. A follower that grants a pre-vote gives that candidate H/4 to win, which avoids a split vote.
//  5. Of two nodes with equal logs whose pre-votes cross, only one is granted: the earlier one, or else the one with
//     the lower address (breakTie).
//
// These times grow while elections fail; see backoff.
//
// Terms, votes and the comparison of logs remain raft's. A follower that hears from its leader again while a request
// waits for raft may grant a vote, which costs an election at most.
type Elections struct {
	heartbeat time.Duration     // H
	raft      func() *raft.Raft // nil before it runs

	log *slog.Logger

	mu      sync.Mutex // serializes changes of raft's reloadable settings
	backoff backoff

	grantedAt atomic.Pointer[time.Time] // when this node last granted a pre-vote
	preVotes  sync.Map                  // raft.ServerAddress to *preVote: the last request to each member, unless it failed
}

// NewElections returns the elections of one node. The function raft returns nil until raft runs.
func NewElections(heartbeat time.Duration, raft func() *raft.Raft, log *slog.Logger) *Elections {
	return &Elections{heartbeat: heartbeat, raft: raft, log: log}
}

// Configure sets raft's initial timeouts.
func (e *Elections) Configure(c *raft.Config) {
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = e.followerTimeout(), e.followerTimeout()+electionSlack, e.heartbeat
}

// preVote is a pre-vote request that this node has sent.
type preVote struct {
	*raft.RequestPreVoteRequest
	at      time.Time
	granted atomic.Bool
}

// beforePreVote is called before a pre-vote request is sent, and done after the reply. It enforces rule 4 for a
// candidacy that raft's own timer started.
func (e *Elections) beforePreVote(member raft.ServerAddress, req *raft.RequestPreVoteRequest,
	closed <-chan struct{}) (done func(granted bool)) {
	select {
	case <-time.After(e.remaining(time.Now(), 0)):
	case <-closed:
	}
	b := &preVote{RequestPreVoteRequest: req, at: time.Now()}
	e.preVotes.Store(member, b)
	return func(granted bool) {
		if b.granted.Store(granted); !granted {
			e.preVotes.CompareAndDelete(member, b)
		}
	}
}

// breakTie is rule 5: it may turn raft's reply into a refusal. An own request counts for only H, which is less than
// the time to the next one, so a node that gets no replies blocks nobody.
func (e *Elections) breakTie(request, reply any) {
	theirs, isRequest := request.(*raft.RequestPreVoteRequest)
	resp, isReply := reply.(*raft.RequestPreVoteResponse)
	if !isRequest || !isReply {
		return
	}
	found, ok := e.preVotes.Load(raft.ServerAddress(theirs.Addr))
	if !ok {
		return
	}
	ours := found.(*preVote)
	equal := ours.Term == theirs.Term && ours.LastLogTerm == theirs.LastLogTerm && ours.LastLogIndex == theirs.LastLogIndex
	if equal && time.Since(ours.at) < e.heartbeat && (ours.granted.Load() || string(ours.Addr) < string(theirs.Addr)) {
		resp.Granted = false
	}
}

// Reload changes raft's reloadable settings. Every such change must go through it.
func (e *Elections) Reload(r *raft.Raft, change func(*raft.ReloadableConfig)) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	conf := r.ReloadableConfig()
	change(&conf)
	return r.ReloadConfig(conf)
}

// followerTimeout is the least silence after which a follower becomes a candidate. Raft calls this HeartbeatTimeout,
// and sends heartbeats every tenth to fifth of it.
func (e *Elections) followerTimeout() time.Duration { return e.backoff.follower(e.heartbeat * 5 / 4) }

// electionSlack is the amount by which checkLeaderNow raises and lowers raft's HeartbeatTimeout. Raft requires that
// ElectionTimeout is never the shorter one.
const electionSlack = time.Millisecond

// checkLeaderNow makes a follower check its last contact at once, as raft's ReloadConfig does whenever
// HeartbeatTimeout shrinks. A candidate or leader is not affected.
func (e *Elections) checkLeaderNow(r *raft.Raft) {
	e.setTimeouts(r, electionSlack)
	e.setTimeouts(r, 0)
}

// remaining returns how long a follower still waits before it becomes a candidate.
func (e *Elections) remaining(lastContact time.Time, timeout time.Duration) time.Duration {
	wait := time.Until(lastContact.Add(timeout))
	if at := e.grantedAt.Load(); at != nil {
		wait = max(wait, time.Until(at.Add(e.backoff.follower(e.heartbeat/4))))
	}
	return wait
}

// Run applies rule 1 until closing is closed.
func (e *Elections) Run(r *raft.Raft, closing <-chan struct{}) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	leaders := make(chan raft.Observation, 1)
	observer := raft.NewObserver(leaders, false, func(o *raft.Observation) bool {
		l, ok := o.Data.(raft.LeaderObservation)
		return ok && l.LeaderID != ""
	})
	r.RegisterObserver(observer)
	defer r.DeregisterObserver(observer)
	lastContact, jitter := time.Now(), rand.N(e.heartbeat/2) // leading or campaigning counts as contact
	for {
		e.noteLeader(r)
		if contact := r.LastContact(); contact.After(lastContact) {
			lastContact, jitter = contact, rand.N(e.heartbeat/2)
		}
		timeout := e.followerTimeout() + e.backoff.follower(jitter)
		if r.State() != raft.Follower {
			lastContact = time.Now()
		} else if e.remaining(lastContact, timeout) <= 0 {
			e.checkLeaderNow(r)
			lastContact = time.Now()
		}
		timer.Reset(e.remaining(lastContact, timeout))
		select {
		case <-timer.C:
		case <-leaders:
		case <-closing:
			return
		}
	}
}

// leaderless is rule 2. It reports whether this follower has heard nothing for H, and returns the leader that raft
// still believes in.
func (e *Elections) leaderless() (leader raft.ServerAddress, is bool) {
	r := e.raft()
	if r == nil || r.State() != raft.Follower || time.Since(r.LastContact()) < e.heartbeat {
		return "", false
	}
	leader, _ = r.LeaderWithID()
	return leader, true
}

// adjustRequest returns the vote or pre-vote request that raft gets in place of the received one.
//
// A leaderless follower must not refuse for its old leader's sake. So a vote request is marked as a leadership
// transfer, and a pre-vote request appears to come from that leader. Raft uses these fields for nothing else but log
// messages.
//
// A pre-vote request also gets the id of a voter that this node knows, because requestPreVote refuses other ids. This
// node may not have learned the current voters yet, and there may be no majority without it.
func (e *Elections) adjustRequest(command any) any {
	leader, leaderless := e.leaderless()
	switch req := command.(type) {
	case *raft.RequestVoteRequest:
		if leaderless {
			adjusted := *req
			adjusted.LeadershipTransfer = true
			return &adjusted
		}
	case *raft.RequestPreVoteRequest:
		adjusted := *req
		if voter := e.anyVoter(); voter != "" {
			adjusted.ID = []byte(voter)
		}
		if leaderless && leader != "" {
			adjusted.Addr = []byte(leader)
		}
		return &adjusted
	}
	return command
}

// anyVoter returns a voter of the newest known configuration, or "".
func (e *Elections) anyVoter() raft.ServerID {
	if r := e.raft(); r != nil {
		for _, s := range r.GetConfiguration().Configuration().Servers {
			if s.Suffrage == raft.Voter {
				return s.ID
			}
		}
	}
	return ""
}

// afterReply applies rules 3 and 4 to raft's reply to a candidate, and counts the election for the backoff.
func (e *Elections) afterReply(reply any, closed <-chan struct{}) {
	if vote, ok := reply.(*raft.RequestVoteResponse); ok {
		e.noteElection(vote.Term)
	}
	resp, ok := reply.(*raft.RequestPreVoteResponse)
	if !ok {
		return
	}
	if resp.Granted {
		now := time.Now()
		e.grantedAt.Store(&now)
		return
	}
	if _, is := e.leaderless(); !is {
		return
	}
	r := e.raft()
	// Raft would not become a candidate any sooner. The jitter separates followers that refused the same candidate.
	wait := max(0, time.Until(r.LastContact().Add(e.followerTimeout()))) + rand.N(e.heartbeat/8)
	select {
	case <-time.After(wait):
		e.checkLeaderNow(r)
	case <-closed:
	}
}
