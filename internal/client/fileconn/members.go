package fileconn

import (
	"cmp"
	"context"
	"slices"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
)

// membersEvery is the time between two queries of the member list. The node in use replies from memory.
const membersEvery = time.Second

// members is what a connection knows of the cluster's nodes. Conn.mu guards learned.
type members struct {
	dialled []string // never forgotten: they may be the only way through a tunnel or NAT
	learned []string
}

func (m *members) addrs() []string {
	var addrs []string
	for _, addr := range slices.Concat(m.dialled, m.learned) {
		if !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

func (c *Conn) addrs() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.members.addrs()
}

// addr returns the address to try now; the next call returns the next one.
func (c *Conn) addr() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	addrs := c.members.addrs()
	c.lastTried = addrs[(slices.Index(addrs, c.lastTried)+1)%len(addrs)]
	return c.lastTried
}

// watchMembers runs until the attachment ends. Once its node is dead, nobody may be left to ask.
func (c *Conn) watchMembers(a *Attachment) {
	for {
		select {
		case <-a.dead:
			return
		case <-time.After(membersEvery):
			_ = c.learnMembers(context.Background(), a) // the calls and the Attach stream notice a failed node
		}
	}
}

// learnMembers takes over the member list of an attached node, which is in touch with a majority. KindForeign.
func (c *Conn) learnMembers(ctx context.Context, a *Attachment) error {
	ctx, cancel := context.WithTimeout(ctx, attachWait+c.link.Slack())
	defer cancel()
	info, err := cluster.Ask(ctx, a.CC)
	if err != nil {
		return err
	}
	if want := c.adoptCluster(info.ClusterID); info.ClusterID != want {
		return errors.New(errors.KindForeign, "the node at %s (%s) is of cluster %q, not of %q: correct the list of addresses",
			a.Addr, info.Node, info.ClusterID, want)
	}
	addrs := cluster.Addresses(info.Members)
	c.mu.Lock()
	a.heard = time.Now()
	isNew := len(addrs) > 0 && !slices.Equal(addrs, c.members.learned)
	if isNew {
		c.members.learned = addrs
	}
	c.mu.Unlock()
	if isNew && c.opt.MembersChanged != nil {
		c.opt.MembersChanged(addrs)
	}
	return nil
}

// adoptCluster returns the id of the connection's cluster, which is the first one that it was given.
func (c *Conn) adoptCluster(id string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cluster = cmp.Or(c.cluster, id)
	return c.cluster
}
