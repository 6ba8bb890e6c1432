package raftstore

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/internal/errors"
	"dfs/internal/mux"
	"dfs/internal/retry"
)

// card is what a node answers to a probe.
type card struct {
	Node        blockstore.NodeID `json:"node"`
	Address     string            `json:"address"`
	Incarnation incarnation       `json:"incarnation"`
	Cluster     string            `json:"cluster,omitempty"` // hex, "" while it has none
	// List is what sums up the bootstrap list of a node that waits to found a cluster.
	List string `json:"list,omitempty"`
	// Founders, of a node that founded its cluster, are all that did, unless they are too many for a card.
	Founders []founder `json:"founders,omitempty"`
}

func (n *Node) card() []byte {
	n.identMu.Lock()
	defer n.identMu.Unlock()
	c := card{Node: n.ident.Node, Address: n.opts.Advertise, Incarnation: n.ident.Incarnation, Cluster: n.ident.Cluster, Founders: n.ident.Founders}
	if c.Cluster == "" && len(n.opts.Bootstrap) > 0 {
		c.List = listSum(n.opts.Bootstrap)
	}
	b, err := json.Marshal(c)
	if len(b) > mux.CardBytesMax {
		c.Founders = nil
		b, err = json.Marshal(c)
	}
	if err != nil {
		n.log.Error("cannot make the card that tells others of this node", "err", err)
	}
	return b
}

// probe asks the node at addr for its card.
func (n *Node) probe(ctx context.Context, addr string) (*card, error) {
	b, err := mux.Probe(ctx, n.opts.Dial, addr)
	if err != nil {
		return nil, err
	}
	c := new(card)
	if err := json.Unmarshal(b, c); err != nil || !nodeIDForm.MatchString(string(c.Node)) {
		return nil, errors.New(errors.KindCorrupt, "node %s says of itself what this one cannot read: %q", addr, b)
	}
	return c, nil
}

// findCluster makes sure that this directory belongs to a cluster: it waits for the other founders, or for a member to join.
func (n *Node) findCluster(ctx context.Context) error {
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: time.Second}
	for round := 0; ; round++ {
		if n.ident.Cluster != "" {
			return nil
		}
		var err error
		var missing string
		if len(n.opts.Bootstrap) > 0 {
			missing, err = n.tryFound(ctx)
		} else {
			missing, err = n.tryJoin(ctx)
		}
		if err != nil {
			return err
		}
		if n.ident.Cluster != "" {
			return nil
		}
		if round%20 == 3 {
			n.log.Warn("waiting for other nodes before the first start", "because", missing)
		}
		if err := backoff.Wait(ctx); err != nil {
			return err
		}
	}
}

// listSum sums up a bootstrap list: a card has no room for a long one.
func listSum(list map[blockstore.NodeID]string) string {
	var all []founder
	for id, addr := range list {
		all = append(all, founder{Node: id, Address: addr})
	}
	sortFounders(all)
	sum := clusterOf(all)
	return hex.EncodeToString(sum[:])
}

// tryFound asks every founder who it is. Only when all have answered, and none belongs to another cluster, is the
// cluster made: so a node whose disk was emptied cannot found it again in secret. All must have the same list: the
// others would never join the cluster of a node that has a wrong one, and its directory would be bound to it. One that has made it, with this node among the
// founders, is enough for the rest: another may have died meanwhile.
func (n *Node) tryFound(ctx context.Context) (missing string, err error) {
	var all []founder
	var cards []*card
	for id, addr := range n.opts.Bootstrap {
		if id == n.opts.ID {
			all = append(all, founder{id, addr, n.ident.Incarnation})
			continue
		}
		c, err := n.probe(ctx, addr)
		if err != nil {
			missing = err.Error()
			continue
		}
		if c.Node != id {
			return "", errors.New(errors.KindForeign, "the bootstrap list says that node %s is at %s, but there is node %s: correct the list", id, addr, c.Node)
		}
		if slices.Contains(c.Founders, founder{n.opts.ID, n.opts.Bootstrap[n.opts.ID], n.ident.Incarnation}) {
			return "", n.adopt(c.Cluster, c.Founders)
		}
		if c.List != "" && c.List != listSum(n.opts.Bootstrap) {
			return fmt.Sprintf("node %s at %s was started with another --bootstrap list than this node: start each with the same list", id, addr), nil
		}
		all = append(all, founder{id, addr, c.Incarnation})
		cards = append(cards, c)
	}
	if missing != "" {
		return missing, nil
	}
	sortFounders(all)
	cluster := clusterOf(all)
	name := hex.EncodeToString(cluster[:])
	for _, c := range cards {
		if c.Cluster != "" && c.Cluster != name {
			return "", errors.New(errors.KindForeign, "node %s already belongs to cluster %s, in which this node's empty data directory (%s) has no part: "+
				"remove the member %s there and let this node join as a new one, or correct the bootstrap list", c.Node, c.Cluster, n.opts.Dir, n.opts.ID)
		}
	}
	return "", n.adopt(name, all)
}

// tryJoin learns the cluster from a member.
func (n *Node) tryJoin(ctx context.Context) (missing string, err error) {
	missing = "no member to join was named"
	for _, addr := range n.opts.Join {
		c, err := n.probe(ctx, addr)
		switch {
		case err != nil:
			missing = err.Error()
		case c.Cluster == "":
			missing = "node " + string(c.Node) + " has no cluster yet"
		default:
			return "", n.adopt(c.Cluster, nil)
		}
	}
	return missing, nil
}

// listedWait bounds one question of checkListed, and membersWait for how long it waits for members that are silent: machines may take long to start.
const (
	listedWait  = 5 * time.Second
	membersWait = time.Minute
)

// checkListed ends a node whose directory is of another cluster than the nodes that it was told of: of those that answer,
// some belong to another, and neither they nor the members that it knows belong to its own. It would wait for its own cluster for ever, or, worse, be taken for a
// member here. Where all are started anew, members that are silent may follow soon, and a dead one's address may have gone to another cluster.
func (n *Node) checkListed(own string) {
	ctx, cancel := n.runCtx()
	defer cancel()
	for begun, told := time.Now(), false; ; told = true {
		other, silent := n.askListed(ctx, own)
		if other == nil {
			return
		}
		if silent && !told {
			n.log.Warn("a node that this one was told of belongs to another cluster; unless a member of its own answers, this node ends", "node", other.Node,
				"at", other.Address, "cluster", other.Cluster, "own", own, "in", membersWait)
		}
		if !silent || time.Since(begun) >= membersWait {
			n.startFailed(errors.New(errors.KindForeign, "data directory %s belongs to cluster %s, but node %s at %s, which this node was told of, to cluster %s: "+
				"start with the directory or the list of nodes that was meant", n.opts.Dir, own, other.Node, other.Address, other.Cluster))
			return
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
	}
}

// askListed finds a node of another cluster among those that this one was told of, unless one of its own answers, and tells whether a member does not. The
// cluster that this node was recovered from is no other: what is left of it may still run.
func (n *Node) askListed(ctx context.Context, own string) (other *card, silent bool) {
	told, members := slices.Clone(n.opts.Join), n.peerAddresses()
	for id, addr := range n.opts.Bootstrap {
		if id != n.opts.ID {
			told = append(told, addr)
		}
	}
	all := slices.Concat(told, members)
	slices.Sort(all)
	for _, addr := range slices.Compact(all) {
		pctx, stop := context.WithTimeout(ctx, listedWait)
		c, err := n.probe(pctx, addr)
		stop()
		switch before := n.ident.Recovered; {
		case err != nil || c.Cluster == "":
			silent = silent || slices.Contains(members, addr)
		case c.Cluster == own:
			return nil, false
		case slices.Contains(told, addr) && (before == nil || c.Cluster != before.From):
			other = c
		}
	}
	return other, silent
}

// adopt binds the data directory to the cluster, durably.
func (n *Node) adopt(cluster string, founders []founder) error {
	n.identMu.Lock()
	defer n.identMu.Unlock()
	next := *n.ident
	next.Cluster, next.Founders = cluster, founders
	if _, ok := next.clusterID(); !ok {
		return errors.New(errors.KindCorrupt, "a member named its cluster %q, which is no cluster id", cluster)
	}
	if err := n.commitFile(func() error { return saveIdentity(n.opts.Dir, &next) }); err != nil {
		return err
	}
	*n.ident = next
	n.log.Info("this node belongs to a cluster now", "cluster", cluster)
	return nil
}

// found writes the first configuration, once. Each founder writes the same entry, so that any majority of them can begin. A founder whose
// cluster lived has seen a term above 1.
func (n *Node) found() error {
	founders := n.ident.Founders
	if len(founders) == 0 || n.stores.SnapshotIndex() > 0 {
		return nil
	}
	last, err := n.stores.Log.LastIndex()
	if err != nil {
		return err
	}
	term, err := n.stores.Term()
	if err != nil {
		return err
	}
	if last > 0 || term > 1 {
		return nil
	}
	var servers []raft.Server
	for _, f := range founders {
		servers = append(servers, raft.Server{Suffrage: raft.Voter, ID: serverID(f.Node, f.Incarnation), Address: serverAddress(f.Address, f.Incarnation)})
	}
	return n.stores.WriteConfiguration(1, 1, servers)
}
