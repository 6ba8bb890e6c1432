package raftstore

import (
	"cmp"
	"context"
	stderrors "errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftnet"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/base/retry"
)

// Member is a node of the cluster, as this node knows it.
type Member struct {
	ID          blockstore.NodeID
	Address     string // host:port
	Incarnation string // of its data directory, 16 hex digits
	Voter       bool
	Leader      bool
	Self        bool
	// Applied is what the member has applied, LastContact when it told; zeros if it does not answer. Members fills in this
	// node's own only; MembersAsked asks the others.
	Applied     uint64
	LastContact time.Time
	// MovedTo is where this node reaches the member while its new address is not recorded yet; see LearnAddress.
	MovedTo string `json:",omitempty"`
}

// reachedAt is the host:port to dial.
func (m *Member) reachedAt() string { return cmp.Or(m.MovedTo, m.Address) }

// membership changes who is a member and who leads.
type membership struct {
	view      *clusterView
	proposer  *proposer
	applier   *applier.Applier
	discovery *identity.Discovery
	peers     replsync.Fetcher
	followers *raftnet.Followers
	transport func() *raftnet.Transport // once raft runs
	heartbeat time.Duration             // Limits.HeartbeatTimeout
	admitting *semaphore.Weighted       // orders new members against the activation of features
}

// MembersAsked is Members, with what each member that answers until ctx ends says it has applied.
func (ms *membership) MembersAsked(ctx context.Context) []Member {
	return ms.askMembers(ctx, ms.isThere)
}

// askMembers is MembersAsked, in which only the replies of members that pass a further check count.
func (ms *membership) askMembers(ctx context.Context, passes func(context.Context, *Member) bool) []Member {
	members := ms.view.Members()
	var asking sync.WaitGroup
	for i := range members {
		m := &members[i]
		if m.Self {
			continue
		}
		asking.Go(func() {
			if applied, err := ms.peers.AppliedIndex(ctx, m.reachedAt()); err == nil && passes(ctx, m) {
				m.Applied, m.LastContact = applied, time.Now()
			}
		})
	}
	asking.Wait()
	return members
}

// isThere reports whether the node at m's address is m, and not one with another data directory.
func (ms *membership) isThere(ctx context.Context, m *Member) bool {
	c, err := ms.discovery.Probe(ctx, m.reachedAt())
	return err == nil && c.Incarnation.String() == m.Incarnation
}

// AddNonvoter adds the node at addr, which must be running with an empty data directory and waiting to join, or updates the
// address of a member that moved. It gets a copy of everything; Promote makes it a voter then.
// Only the leader does it (KindNotLeader). KindExist: a member of that id has another data directory; Remove it first. KindNoSpace: its disk is too small.
func (ms *membership) AddNonvoter(ctx context.Context, id blockstore.NodeID, addr string) error {
	r, err := ms.view.leaderNow()
	if err != nil {
		return err
	}
	if err := checkAddress(addr); err != nil {
		return err
	}
	c, err := ms.discovery.Probe(ctx, addr)
	if err != nil {
		return errors.New(errors.KindOf(err), "cannot add node %s: %w", id, err)
	}
	if c.Node != id {
		return errors.New(errors.KindInvalid, "cannot add node %s: the node at %s calls itself %s", id, addr, c.Node)
	}
	mine := ms.view.self.Cluster()
	if c.Cluster != "" && c.Cluster != mine {
		return errors.New(errors.KindForeign, "cannot add node %s: it belongs to cluster %s, this one is %s", id, c.Cluster, mine)
	}
	voter := false
	members := ms.view.Members()
	moves := slices.ContainsFunc(members, func(m Member) bool { return m.ID == id }) // members may swap their addresses
	for _, m := range members {
		switch {
		case m.ID == id && m.Incarnation != c.Incarnation.String():
			return errors.New(errors.KindExist, "cannot add node %s: there is a member %s with another data directory; remove that member first", id, id)
		case m.ID == id:
			voter = m.Voter
		case parse.SameAddress(m.Address, addr) && !moves:
			return errors.New(errors.KindExist, "cannot add node %s: member %s has the address %s", id, m.ID, addr)
		}
	}
	sid, saddr := identity.ServerID(id, c.Incarnation), identity.ServerAddress(addr, c.Incarnation)
	if voter {
		return ms.configured(ctx, r.AddVoter(sid, saddr, 0, ms.proposer.applyWait(ctx)))
	}
	if err := ms.holdsAll(ctx, addr); err != nil {
		return errors.New(errors.KindOf(err), "cannot add node %s: %w", id, err)
	}
	if err := ms.admitting.Acquire(ctx, 1); err != nil {
		return err
	}
	defer ms.admitting.Release(1)
	if err := ms.checkCompatible(ctx, c); err != nil {
		return err
	}
	return ms.configured(ctx, r.AddNonvoter(sid, saddr, 0, ms.proposer.applyWait(ctx)))
}

// configured waits for a change of the membership.
func (ms *membership) configured(ctx context.Context, f raft.IndexFuture) error {
	if err := raftnet.Await(f, ms.proposer.raftOver); err != nil {
		return ms.proposer.proposeError(err)
	}
	return ms.proposer.standbys.Await(ctx, f.Index())
}

// promoteLag is how many entries a member may lack when it becomes a voter.
const promoteLag = 1000

// Promote makes a member a voter. It is refused (KindBusy) while the member is still far behind, because the
// group could wait for it.
func (ms *membership) Promote(ctx context.Context, id blockstore.NodeID) error {
	r, err := ms.view.leaderNow()
	if err != nil {
		return err
	}
	s, err := ms.view.find(id)
	if err != nil || s.Suffrage == raft.Voter {
		return err
	}
	addr, inc, _ := identity.Split(string(s.Address))
	applied, err := ms.peers.AppliedIndex(ctx, addr)
	if err != nil {
		return errors.New(errors.KindBusy, "member %s does not answer, or still copies; promote it later: %w", id, err)
	}
	if !ms.isThere(ctx, &Member{Address: addr, Incarnation: inc.String()}) {
		return errors.New(errors.KindBusy, "the node at %s does not answer as member %s; if its data directory was emptied, add it anew with dfs node replace", addr, id)
	}
	if now := ms.applier.Applied(); applied+promoteLag < now {
		return errors.New(errors.KindBusy, "member %s has applied %d of %d entries; promote it later", id, applied, now)
	}
	return ms.configured(ctx, r.AddVoter(s.ID, s.Address, 0, ms.proposer.applyWait(ctx)))
}

// Remove takes a member out of the cluster. Its data directory cannot come back: empty it, and add the node anew. It is refused (KindInvalid) where
// too few of the other voters answer: they could not even commit it, and the cluster would have no leader until more of them are back.
func (ms *membership) Remove(ctx context.Context, id blockstore.NodeID) error {
	r, err := ms.view.leaderNow()
	if err != nil {
		return err
	}
	s, err := ms.view.find(id)
	if err != nil {
		return err
	}
	if s.Suffrage == raft.Voter && ms.view.voterCount() == 1 {
		return errors.New(errors.KindInvalid, "member %s is the only voter: nothing would be left", id)
	}
	if err := ms.bearsLossOf(ctx, id); err != nil {
		return err
	}
	return ms.configured(ctx, r.RemoveServer(s.ID, 0, ms.proposer.applyWait(ctx)))
}

// removeAskWait bounds the look at who answers before a removal.
const removeAskWait = 3 * time.Second

// bearsLossOf reports that the voters but id have no majority now.
func (ms *membership) bearsLossOf(ctx context.Context, id blockstore.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, removeAskWait)
	defer cancel()
	voters, silent := 0, []string{}
	for _, m := range ms.MembersAsked(ctx) {
		if !m.Voter || m.ID == id {
			continue
		}
		if voters++; m.LastContact.IsZero() {
			silent = append(silent, string(m.ID))
		}
	}
	if 2*len(silent) >= voters {
		return errors.New(errors.KindInvalid, "without member %s the cluster would stop: of the %d voters that are left, %s did not answer; start or remove that one first",
			id, voters, strings.Join(silent, ", "))
	}
	return nil
}

// TransferLeadership hands leadership to another voter ("": to the most up to date, if possible of those that do not
// avoid leading).
func (ms *membership) TransferLeadership(ctx context.Context, to blockstore.NodeID) error {
	r, err := ms.view.leaderNow()
	if err != nil {
		return err
	}
	if to == "" {
		to = ms.successor(ctx)
	} else if err := ms.checkPath(ctx, to); err != nil {
		return err
	}
	if ms.applier.Stopped() {
		return applier.ErrStopped
	}
	if to == "" {
		return errors.New(errors.KindUnavailable, "leadership was not handed over: no other voter answers that is ready to lead")
	}
	s, err := ms.view.find(to)
	if err != nil {
		return err
	}
	if !ms.takesLog(ctx, r, s.ID) {
		return errors.New(errors.KindUnavailable, "leadership was not handed over: member %s lacks the end of the log", to)
	}
	err = raftnet.Await(r.LeadershipTransferToServer(s.ID, s.Address), ms.applier.Ended()) // raft may wait for the applier, or be over, and answers nobody
	if stderrors.Is(err, raft.ErrRaftShutdown) {
		err = applier.ErrStopped
	}
	if err != nil {
		return errors.New(errors.KindUnavailable, "leadership was not handed over: %w", err)
	}
	return nil
}

// checkPath refuses a successor that would have to give way.
func (ms *membership) checkPath(ctx context.Context, id blockstore.NodeID) error {
	s, err := ms.view.find(id)
	if err != nil {
		return err
	}
	if err := ms.transport().CheckPath(ctx, s.Address); err != nil {
		return errors.New(errors.KindUnavailable, "leadership was not handed over to member %s: %w", id, err)
	}
	return nil
}

// takesLog tells whether a follower has, within a heartbeat timeout, all that the log has now. Raft is to hand over to no other: it refuses proposals while it tries, and
// a second try at a follower to which it is not sending may never end (v1.7.3, triggerDeferErrorCh). Then it refuses them in all its later terms, too.
func (ms *membership) takesLog(ctx context.Context, r *raft.Raft, id raft.ServerID) bool {
	ctx, cancel := context.WithTimeout(ctx, ms.heartbeat)
	defer cancel()
	for term, last := r.CurrentTerm(), r.LastIndex(); !ms.followers.Has(id, term, last); {
		if retry.Sleep(ctx, 5*time.Millisecond) != nil {
			return false
		}
	}
	return true
}

// holdsAll refuses a node whose disk cannot hold the stored data (KindNoSpace), because the smallest member sets the
// capacity. A disk that only just holds it is accepted, so that a node of a full store can be replaced by an equal
// one.
func (ms *membership) holdsAll(ctx context.Context, addr string) error {
	u, err := ms.peers.Usage(ctx, addr)
	if err != nil {
		return err
	}
	var stored uint64
	ms.applier.View(func(s *blockstore.State, _ uint64) { stored = uint64(replsync.StoredBytes(s)) })
	if room := u.Used + u.Free; room < stored {
		return errors.New(errors.KindNoSpace, "it has room for %d MiB, and %d MiB are stored: is its data disk mounted?", room>>20, stored>>20)
	}
	return nil
}
