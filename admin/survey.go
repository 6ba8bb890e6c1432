package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/net/cluster"
)

// surveyGrace is how long a survey that has found the leader and every member waits for the remaining addresses.
const surveyGrace = 200 * time.Millisecond

// reply is what came back from one address: a status or an error.
type reply struct {
	address string
	status  *raftstore.Status
	err     error
}

// isFrom reports whether the reply comes from member m's data directory.
func (r reply) isFrom(m raftstore.Member) bool {
	return r.status != nil && r.status.Node == m.ID && r.status.Incarnation == m.Incarnation
}

// survey is the replies from all addresses that were asked, sorted by address.
type survey []reply

// survey asks the seeds and every address in a member list, all at once.
func (c *Client) survey(ctx context.Context) survey {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var search cluster.Search[string, reply]
	ask := func(addr string) {
		search.Ask(parse.AddressKey(addr), func() reply {
			status, err := c.statusAt(ctx, addr)
			return reply{addr, status, err}
		})
	}
	for _, addr := range c.seeds {
		ask(addr)
	}
	for _, m := range c.cluster.Members() {
		ask(m.Address)
	}
	var s survey
	var deadline time.Time
	for r, ok := search.Next(deadline); ok; r, ok = search.Next(deadline) {
		s = append(s, r)
		if r.status != nil {
			for _, m := range r.status.Members {
				ask(m.Address)
			}
		}
		if deadline.IsZero() && s.complete() {
			deadline = time.Now().Add(surveyGrace)
		}
	}
	cancel()
	search.Drain(func(r reply) { s = append(s, r) })
	slices.SortFunc(s, func(a, b reply) int { return cmp.Compare(a.address, b.address) })
	return s
}

// complete reports whether a leader has replied, and each of its members at the recorded address.
func (s survey) complete() bool {
	leader := s.leader()
	return leader != nil && !slices.ContainsFunc(leader.Members, func(m raftstore.Member) bool {
		return !s.at(m.Address).isFrom(m)
	})
}

// denial returns the nodes' error if the caller's role may not ask for the status, and otherwise nil.
func (s survey) denial() (err error) {
	for _, r := range s {
		if r.status != nil {
			return nil
		}
		if errors.Is(r.err, errors.KindAccess) {
			err = r.err
		}
	}
	return err
}

// at returns the reply from addr, or the zero reply.
func (s survey) at(addr string) reply {
	if i := slices.IndexFunc(s, func(r reply) bool { return parse.SameAddress(r.address, addr) }); i >= 0 {
		return s[i]
	}
	return reply{}
}

// leader returns the status of the leader of the greatest term, or nil.
func (s survey) leader() (leader *raftstore.Status) {
	for _, r := range s {
		if r.status != nil && r.status.Role == "Leader" && (leader == nil || r.status.Term > leader.Term) {
			leader = r.status
		}
	}
	return leader
}

// members returns the leader's member list. Without a leader it returns that of the node with the longest log.
func (s survey) members() []raftstore.Member {
	if leader := s.leader(); leader != nil {
		return leader.Members
	}
	var best raftstore.Status
	for _, r := range s {
		if r.status != nil && len(r.status.Members) > 0 && r.status.LastLogIndex >= best.LastLogIndex {
			best = *r.status
		}
	}
	return best.Members
}
