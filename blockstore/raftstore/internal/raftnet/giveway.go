package raftnet

import (
	"bytes"
	stderrors "errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/identity"
)

const (
	// abstainFor is how long a node that has given way is no candidate. It is short, because the cluster may need
	// this node if another fails. Afterwards screenCandidate keeps it out for as long as its fault lasts.
	abstainFor = 15 * time.Second
	// crowdedFor is how long complaints are ignored after the port had no room for a connection. It outlasts a test
	// of the path.
	crowdedFor = 15 * time.Second
)

var errGaveWay = stderrors.New("this node has given way to another leader")

// giveWay ends a leadership about which a majority of the voters complains.
//
// Raft's own transfer needs the successor to have the whole log, which may be just what fails. So the leader falls
// silent instead. Its lease runs out, and the others hold an ordinary election.
type giveWay struct {
	voters func() []raft.Server
	// overflows counts the connections for which the port had no room. A port that clients have filled looks like a
	// firewall from outside, and they would fill the next leader's too.
	overflows func() uint64
	log       *slog.Logger

	mu            sync.Mutex
	heard         map[raft.ServerID]heardComplaint // from each follower's last reply
	overflowsSeen uint64
	crowdedUntil  time.Time
	endedTerm     uint64 // the last term in which this node gave way
	abstainsUntil time.Time
}

type heardComplaint struct {
	complaint
	at time.Time
}

// heartbeatAnswered takes in a follower's reply to a heartbeat of term.
func (g *giveWay) heartbeatAnswered(id raft.ServerID, term uint64, resp *raft.AppendEntriesResponse) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if n := g.overflows(); n != g.overflowsSeen {
		g.overflowsSeen = n
		g.crowdedUntil = now.Add(crowdedFor)
	}
	text, complains := bytes.CutPrefix(resp.Addr, []byte(complaintPrefix))
	if !complains || term <= g.endedTerm || now.Before(g.crowdedUntil) {
		delete(g.heard, id)
		return
	}
	fault := pathFault(text)
	g.heard[id] = heardComplaint{complaint{term: term, fault: fault}, now}
	all := g.voters()
	var names []string
	for _, s := range all {
		if c := g.heard[s.ID]; c.term == term && now.Sub(c.at) < silenceMax {
			names = append(names, nodeName(s.ID))
		}
	}
	if len(names) < majorityOf(all) {
		return
	}
	g.endedTerm = term
	g.abstainsUntil = now.Add(abstainFor)
	clear(g.heard)
	g.log.Warn("this node gives way to another leader: "+fault.explain(), "witnesses", strings.Join(names, ","),
		"term", term)
}

// end gives way without a complaint.
func (g *giveWay) end(term uint64, abstention time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if term > g.endedTerm {
		g.endedTerm = term
		g.abstainsUntil = time.Now().Add(abstention)
	}
}

// hasEnded reports whether this node has given way in term.
func (g *giveWay) hasEnded(term uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return term == g.endedTerm
}

func (g *giveWay) abstains() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Now().Before(g.abstainsUntil)
}

func nodeName(id raft.ServerID) string {
	name, _, _ := identity.Split(string(id))
	return name
}
