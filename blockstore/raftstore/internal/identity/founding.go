package identity

import (
	"context"
	"encoding/hex"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/net/mux"
)

// Discovery finds a node's cluster by probing the addresses that the node was started with.
type Discovery struct {
	Self      *Self
	Advertise string                       // this node's host:port
	Bootstrap map[blockstore.NodeID]string // the founders' addresses
	Join      []string                     // addresses of members, if Bootstrap is empty
	Founding  blockstore.Features          // what a cluster that this node founds starts with
	Dial      mux.Dialer
	Log       *slog.Logger

	AvoidsLeading bool // for the card
	ledUntil      atomic.Pointer[time.Time]
}

// Find returns once the data directory belongs to a cluster. It waits for the other founders, or for a member to join.
func (d *Discovery) Find(ctx context.Context) error {
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: time.Second}
	for round := 0; ; round++ {
		if d.Self.Cluster() != "" {
			return nil
		}
		var err error
		var missing string
		if len(d.Bootstrap) > 0 {
			missing, err = d.tryFound(ctx)
		} else {
			missing, err = d.tryJoin(ctx)
		}
		if err != nil {
			return err
		}
		if d.Self.Cluster() != "" {
			return nil
		}
		if round%20 == 3 {
			d.Log.Warn("waiting for other nodes before the first start", "because", missing)
		}
		if err := backoff.Wait(ctx); err != nil {
			return err
		}
	}
}

// listSum hashes a bootstrap list, which may be too long for a card.
func listSum(list map[blockstore.NodeID]string) string {
	var all []Founder
	for id, addr := range list {
		all = append(all, Founder{Node: id, Address: addr})
	}
	sortFounders(all)
	sum := clusterOf(all)
	return hex.EncodeToString(sum[:])
}

// tryFound probes every founder. It returns what it is still waiting for, if anything.
//
// The cluster is created only when all founders have replied and none belongs to another cluster, so a node with an
// emptied disk cannot found it a second time. All must have the same list, or a node with a wrong list would be bound
// to a cluster that nobody joins. One founder that has already created the cluster with this node in it is enough,
// because another founder may have died since.
func (d *Discovery) tryFound(ctx context.Context) (missing string, err error) {
	self := d.Self.Record()
	var all []Founder
	var cards []*Card
	for id, addr := range d.Bootstrap {
		if id == self.Node {
			all = append(all, Founder{id, addr, self.Incarnation})
			continue
		}
		c, err := d.Probe(ctx, addr)
		if err != nil {
			missing = err.Error()
			continue
		}
		if c.Node != id {
			return "", errors.New(errors.KindForeign, "the bootstrap list says that node %s is at %s, but there is "+
				"node %s: correct the list", id, addr, c.Node)
		}
		if err := d.CheckVersion(c); err != nil {
			return "", err
		}
		if slices.Contains(c.Founders, Founder{self.Node, d.Bootstrap[self.Node], self.Incarnation}) {
			return "", d.adopt(c.Cluster, c.Founders, d.Founding)
		}
		if c.List != "" && c.List != listSum(d.Bootstrap) {
			return fmt.Sprintf("node %s at %s was started with another --bootstrap list than this node: start each "+
				"with the same list", id, addr), nil
		}
		all = append(all, Founder{id, addr, c.Incarnation})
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
			return "", errors.New(errors.KindForeign, "node %s already belongs to cluster %s, in which this node's "+
				"empty data directory (%s) has no part: let this node join as a new one (--join, then "+
				"dfs node replace %s), or correct the bootstrap list", c.Node, c.Cluster, d.Self.dir, self.Node)
		}
	}
	return "", d.adopt(name, all, d.Founding)
}

// tryJoin learns the cluster id from a member.
func (d *Discovery) tryJoin(ctx context.Context) (missing string, err error) {
	missing = "no member to join was named"
	for _, addr := range d.Join {
		c, err := d.Probe(ctx, addr)
		switch {
		case err != nil:
			missing = err.Error()
		case c.Cluster == "":
			missing = "node " + string(c.Node) + " has no cluster yet"
		default:
			if err := d.CheckVersion(c); err != nil {
				return "", err
			}
			return "", d.adopt(c.Cluster, nil, 0)
		}
	}
	return missing, nil
}

const (
	listedWait  = 5 * time.Second // bounds one probe of CheckListed
	MembersWait = time.Minute     // is how long CheckListed waits for silent members, whose machines may be booting
)

// CheckListed fails with KindForeign if the data directory seems to be the wrong one: a node in Bootstrap or Join
// belongs to another cluster, and no listed node or member replies for this node's own. Such a node would wait for
// ever, or be mistaken for a member of the other cluster.
//
// Silent members get MembersWait to appear. After a restart of all nodes they may be slow, and a dead member's address
// may have passed to another cluster.
func (d *Discovery) CheckListed(ctx context.Context, members func() []string) error {
	own := d.Self.Cluster()
	for begun, warned := time.Now(), false; ; warned = true {
		other, silent := d.askListed(ctx, own, members())
		if other == nil {
			return nil
		}
		if silent && !warned {
			d.Log.Warn("a node that this one was told of belongs to another cluster; unless a member of its own "+
				"answers, this node ends", "node", other.Node,
				"at", other.Address, "cluster", other.Cluster, "own", own, "in", MembersWait)
		}
		if !silent || time.Since(begun) >= MembersWait {
			return errors.New(errors.KindForeign, "data directory %s belongs to cluster %s, but node %s at %s, which "+
				"this node was told of, to cluster %s: start with the directory or the list of nodes that was meant",
				d.Self.dir, own, other.Node, other.Address, other.Cluster)
		}
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// askListed returns the card of a listed node of another cluster, unless a node of the own cluster replies. It also
// reports whether a member is silent. The cluster that this node was recovered from does not count as another, since
// its remains may still run.
func (d *Discovery) askListed(ctx context.Context, own string, members []string) (other *Card, silent bool) {
	self, listed := d.Self.Record(), slices.Clone(d.Join)
	for id, addr := range d.Bootstrap {
		if id != self.Node {
			listed = append(listed, addr)
		}
	}
	all := slices.Concat(listed, members)
	slices.Sort(all)
	for _, addr := range slices.Compact(all) {
		pctx, stop := context.WithTimeout(ctx, listedWait)
		c, err := d.Probe(pctx, addr)
		stop()
		switch before := self.Recovered; {
		case err != nil || c.Cluster == "":
			silent = silent || slices.Contains(members, addr)
		case c.Cluster == own:
			return nil, false
		case slices.Contains(listed, addr) && (before == nil || c.Cluster != before.From):
			other = c
		}
	}
	return other, silent
}

// adopt binds the data directory to a cluster, durably.
func (d *Discovery) adopt(cluster string, founders []Founder, features blockstore.Features) error {
	if _, ok := (&Record{Cluster: cluster}).ClusterID(); !ok {
		return errors.New(errors.KindCorrupt, "a member named its cluster %q, which is no cluster id", cluster)
	}
	if err := d.Self.update(func(r *Record) { r.Cluster, r.Founders, r.Features = cluster, founders, features }); err != nil {
		return err
	}
	d.Log.Info("this node belongs to a cluster now", "cluster", cluster)
	return nil
}
