package raftstore

import (
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// elections brings a dead leader's successor about sooner than raft's library does by itself. There, a follower looks whether it has heard of its
// leader only when a timer of one to two heartbeat timeouts fires, so it may take three of them to stand for election, believes in its leader
// until then, and so refuses others; and a candidate whose log lacks an entry of another's holds that one up, too. Here,
//
//  1. a follower stands five to seven quarters of a heartbeat timeout after its last contact (loop),
//  2. it believes in its leader for one (lonely): a leader whose heartbeats arrive sends one at least every quarter, so who stands finds votes,
//  3. a follower that refuses a candidate though it has no leader either stands five quarters after its last contact, or soon: as a rule its log has
//     what the candidate's lacks (answered),
//  4. a follower that has promised a candidate its vote leaves it a quarter of a heartbeat timeout to win: two candidates in one term take half the votes each,
//  5. of two with equal logs that ask each other at the same time, one is promised the vote: who asked first, or else has the lesser address (breakTie).
//
// The timeouts grow while elections fail: see backoff.
//
// None of it touches what makes elections safe: terms, votes and the comparison of logs are the library's. A follower that hears from
// its leader refuses candidates; one that hears from it again while a question waits for raft may have promised a vote, which costs an election
// at most.
type elections struct {
	heartbeat time.Duration     // Limits.HeartbeatTimeout
	raft      func() *raft.Raft // nil before it runs

	log *slog.Logger

	mu      sync.Mutex // of the settings that raft reloads
	backoff backoff

	promised atomic.Pointer[time.Time] // when a candidate was promised a vote last
	bids     sync.Map                  // raft.ServerAddress to *bid: this node's last one with each member, unless that failed
}

// bid is a question for the promise of a vote.
type bid struct {
	*raft.RequestPreVoteRequest
	at      time.Time
	granted atomic.Bool
}

// ask is called before this node asks a member whether it would have its vote, done afterwards. Raft's own timer may have made it stand: rule 4 holds then, too.
func (e *elections) ask(member raft.ServerAddress, req *raft.RequestPreVoteRequest, closed <-chan struct{}) (done func(granted bool)) {
	select {
	case <-time.After(e.due(time.Now(), 0)):
	case <-closed:
	}
	b := &bid{RequestPreVoteRequest: req, at: time.Now()}
	e.bids.Store(member, b)
	return func(granted bool) {
		if b.granted.Store(granted); !granted {
			e.bids.CompareAndDelete(member, b)
		}
	}
}

// breakTie is rule 5: it may turn the answer of this node's raft to a question into a refusal. A bid counts for a heartbeat timeout, which is less than
// the time until the next: who gets no answers keeps nobody from being elected.
func (e *elections) breakTie(question, answer any) {
	theirs, asked := question.(*raft.RequestPreVoteRequest)
	resp, answered := answer.(*raft.RequestPreVoteResponse)
	if !asked || !answered {
		return
	}
	found, ok := e.bids.Load(raft.ServerAddress(theirs.Addr))
	if !ok {
		return
	}
	ours := found.(*bid)
	equal := ours.Term == theirs.Term && ours.LastLogTerm == theirs.LastLogTerm && ours.LastLogIndex == theirs.LastLogIndex
	if equal && time.Since(ours.at) < e.heartbeat && (ours.granted.Load() || string(ours.Addr) < string(theirs.Addr)) {
		resp.Granted = false
	}
}

// reload changes raft's settings. Who reads and writes them holds no other lock.
func (e *elections) reload(r *raft.Raft, change func(*raft.ReloadableConfig)) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	conf := r.ReloadableConfig()
	change(&conf)
	return r.ReloadConfig(conf)
}

// patience is after how long without its leader's word a follower may stand: what the library calls the heartbeat timeout. Leaders send ten times in it,
// at random, so that two followers have last heard from a leader within a fifth of it.
func (e *elections) patience() time.Duration { return e.backoff.follower(e.heartbeat * 5 / 4) }

// electionSlack is by how much the library's heartbeat timeout is put off and back to have it look at once (stand). Its rules want the election
// timeout to be no shorter.
const electionSlack = time.Millisecond

// stand has a follower look now whether its leader is still there, as it does whenever its heartbeat timeout is made shorter. A candidate or a leader
// goes on as it was.
func (e *elections) stand(r *raft.Raft) {
	e.setTimeouts(r, electionSlack)
	e.setTimeouts(r, 0)
}

// due is for how long a follower still waits that heard of its leader when it did and has so much patience.
func (e *elections) due(heard time.Time, patience time.Duration) time.Duration {
	wait := time.Until(heard.Add(patience))
	if at := e.promised.Load(); at != nil {
		wait = max(wait, time.Until(at.Add(e.backoff.follower(e.heartbeat/4))))
	}
	return wait
}

// loop is rule 1. It ends with closing.
func (e *elections) loop(r *raft.Raft, closing <-chan struct{}) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	leaders := make(chan raft.Observation, 1)
	observer := raft.NewObserver(leaders, false, func(o *raft.Observation) bool {
		l, ok := o.Data.(raft.LeaderObservation)
		return ok && l.LeaderID != ""
	})
	r.RegisterObserver(observer)
	defer r.DeregisterObserver(observer)
	heard, jitter := time.Now(), rand.N(e.heartbeat/2) // heard: or began, or last led or stood
	for {
		e.noteLeader(r)
		if contact := r.LastContact(); contact.After(heard) {
			heard, jitter = contact, rand.N(e.heartbeat/2)
		}
		patience := e.patience() + e.backoff.follower(jitter)
		if r.State() != raft.Follower {
			heard = time.Now()
		} else if e.due(heard, patience) <= 0 {
			e.stand(r)
			heard = time.Now()
		}
		timer.Reset(e.due(heard, patience))
		select {
		case <-timer.C:
		case <-leaders:
		case <-closing:
			return
		}
	}
}

// lonely is rule 2: it names the leader that raft believes in and that this follower has not heard of for too long.
func (e *elections) lonely() (leader raft.ServerAddress, is bool) {
	r := e.raft()
	if r == nil || r.State() != raft.Follower || time.Since(r.LastContact()) < e.heartbeat {
		return "", false
	}
	leader, _ = r.LeaderWithID()
	return leader, true
}

// ballot is what this node's raft is given in place of a candidate's question. A lonely follower shall not refuse for its leader's sake: a
// question for a vote says that the leader wishes it, one before a vote comes from the leader. No other decision looks at these fields; the library's
// messages about the latter name the leader. And a question before a vote names a voter that this node knows: the library refuses others, though it would
// give the vote itself. This node may not have heard yet who votes, it included, and without its answer there may be no majority.
func (e *elections) ballot(command any) any {
	leader, lonely := e.lonely()
	switch req := command.(type) {
	case *raft.RequestVoteRequest:
		if lonely {
			asked := *req
			asked.LeadershipTransfer = true
			return &asked
		}
	case *raft.RequestPreVoteRequest:
		asked := *req
		if voter := e.voter(); voter != "" {
			asked.ID = []byte(voter)
		}
		if lonely && leader != "" {
			asked.Addr = []byte(leader)
		}
		return &asked
	}
	return command
}

// voter names a voter of the newest configuration that this node has; "": it has none.
func (e *elections) voter() raft.ServerID {
	if r := e.raft(); r != nil {
		for _, s := range r.GetConfiguration().Configuration().Servers {
			if s.Suffrage == raft.Voter {
				return s.ID
			}
		}
	}
	return ""
}

// answered is rules 3 and 4: answer is what this node's raft gave a candidate that asked whether it would have its vote.
func (e *elections) answered(answer any, closed <-chan struct{}) {
	if vote, ok := answer.(*raft.RequestVoteResponse); ok {
		e.noteElection(vote.Term)
	}
	resp, ok := answer.(*raft.RequestPreVoteResponse)
	if !ok {
		return
	}
	if resp.Granted {
		now := time.Now()
		e.promised.Store(&now)
		return
	}
	if _, is := e.lonely(); !is {
		return
	}
	r := e.raft()
	// Sooner raft would not stand; and of several that refuse the same candidate one shall be first.
	wait := max(0, time.Until(r.LastContact().Add(e.patience()))) + rand.N(e.heartbeat/8)
	select {
	case <-time.After(wait):
		e.stand(r)
	case <-closed:
	}
}
