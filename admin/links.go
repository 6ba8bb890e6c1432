package admin

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"dfs/admin/internal/verdict"
	"dfs/internal/net/cluster"
	"dfs/internal/net/linkcheck"
)

// A client that polls the status reuses a reading of the links for these times, unless a node comes or goes.
const (
	goodLinksKeep   = 30 * time.Second
	faultyLinksKeep = 5 * time.Second
)

// For dfs's own packages: SetLinkCache lets clients that are dialled one after another share their readings of the
// links. It must precede the first call of Status.
func (c *Client) SetLinkCache(cache *linkcheck.Cache) { c.links = cache }

// linkSurvey collects the links for one Status. It runs beside the survey of the nodes, so that the two wait for a
// silent machine at the same time.
type linkSurvey struct {
	client *Client
	cached *linkcheck.Reading // while it is set, nothing is probed
	// onNode is set if this machine is known to have a node, whose probes then stand for the client's own.
	onNode  bool
	askedAt map[string]string // the members' addresses, by id
	work    sync.WaitGroup

	mu    sync.Mutex
	links map[string][]linkcheck.Link // by From
}

func (c *Client) startLinkSurvey(ctx context.Context, cached *linkcheck.Reading) *linkSurvey {
	s := &linkSurvey{client: c, cached: cached, askedAt: map[string]string{}, links: map[string][]linkcheck.Link{}}
	if cached != nil {
		return s
	}
	members := c.cluster.Members()
	s.onNode = slices.ContainsFunc(cluster.Addresses(members), cluster.SameHost)
	for _, m := range members {
		s.probe(ctx, linkcheck.Peer{Node: string(m.Node), Address: m.Address})
	}
	return s
}

// probe starts to check the link from this machine to a node.
func (s *linkSurvey) probe(ctx context.Context, to linkcheck.Peer) {
	if s.onNode {
		return
	}
	s.work.Go(func() {
		link := linkcheck.Probe(ctx, s.client.dial, to)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.links[linkcheck.ThisMachine] = append(s.links[linkcheck.ThisMachine], link)
	})
}

// found starts to ask a node that has replied for its links.
func (s *linkSurvey) found(ctx context.Context, id, address string) {
	if s.cached == nil && s.askedAt[id] == "" {
		s.askedAt[id] = address
		s.ask(ctx, id)
	}
}

func (s *linkSurvey) ask(ctx context.Context, id string) {
	if conn, err := s.client.cluster.Conn(s.askedAt[id]); err == nil {
		s.work.Go(func() { s.set(id, linkcheck.Ask(ctx, conn, id)) })
	}
}

func (s *linkSurvey) set(from string, links []linkcheck.Link) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.links[from] = links
}

// wait returns all links, once the work that was started has ended. The client's own are left out if a node on this
// machine has reported the same ones.
func (s *linkSurvey) wait() []linkcheck.Link {
	s.work.Wait()
	isReported := func(l linkcheck.Link) bool { return l.IsLocal && l.To.Node != "" && len(s.links[l.To.Node]) > 0 }
	if slices.ContainsFunc(s.links[linkcheck.ThisMachine], isReported) {
		delete(s.links, linkcheck.ThisMachine)
		s.onNode = true
	}
	return slices.Concat(slices.Collect(maps.Values(s.links))...)
}

// finish sets f.Links.
func (s *linkSurvey) finish(ctx context.Context, f *verdict.Figures) {
	if s.cached != nil && s.cached.Missing == f.Missing() {
		f.Links = s.cached.Links
		return
	}
	if s.cached != nil {
		s.client.startLinkSurvey(ctx, nil).finish(ctx, f)
		return
	}
	for _, n := range f.Members.Replying() {
		s.found(ctx, n.ID, n.ReachedAt)
	}
	s.addStorageNodes(ctx, s.wait())
	s.refresh(ctx, s.wait())
	f.Links = s.wait()
	keep := goodLinksKeep
	if f.HasLinkTrouble() {
		keep = faultyLinksKeep
	}
	if ctx.Err() == nil {
		s.client.links.Put(linkcheck.Reading{Links: f.Links, Missing: f.Missing(), Expires: time.Now().Add(keep)})
	}
}

// addStorageNodes starts to probe and ask the storage nodes to which a member can connect.
func (s *linkSurvey) addStorageNodes(ctx context.Context, links []linkcheck.Link) {
	added := map[string]bool{}
	for _, l := range links {
		connects := l.Outcome == linkcheck.Passes || l.Outcome == linkcheck.LargePackets
		if l.To.Storage && connects && !added[l.To.Node] {
			added[l.To.Node] = true
			s.probe(ctx, l.To)
			s.work.Go(func() { s.set(l.To.Node, linkcheck.AskStorage(ctx, s.client.dial, l.To)) })
		}
	}
}

// refresh asks those members again whose reply contradicts a silent link. Silence takes seconds to establish, while
// success takes none. So a machine that was just switched off would seem to be reached by some nodes and not by others.
func (s *linkSurvey) refresh(ctx context.Context, links []linkcheck.Link) {
	asked := map[string]bool{}
	for _, l := range links {
		contradicts := func(other linkcheck.Link) bool {
			isReverse := other.From == l.To.Node && other.To.Node == l.From
			return other.Outcome == linkcheck.Silent && (other.To == l.To || isReverse)
		}
		mayAsk := s.askedAt[l.From] != "" && !asked[l.From]
		if mayAsk && l.Outcome == linkcheck.Passes && slices.ContainsFunc(links, contradicts) {
			asked[l.From] = true
			s.ask(ctx, l.From)
		}
	}
}
