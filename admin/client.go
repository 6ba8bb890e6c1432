package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"slices"
	"time"

	"dfs/blockstore/raftstore"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/net/cluster"
	"dfs/internal/net/linkcheck"
	"dfs/internal/wire/blockpb"
)

const (
	requestTimeout = 5 * time.Second  // of one query of one node
	changeTimeout  = 30 * time.Second // of one configuration change, once the leader is found
	pollInterval   = 100 * time.Millisecond
)

// Options configures a Client. The zero value is ready for use.
type Options struct {
	// LeaderWait bounds each search for the leader. Zero means 30 s.
	LeaderWait time.Duration
	// Dial opens a connection to a node. Nil means TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
}

// Client is an administrator's connection to one cluster. It is safe for concurrent use.
type Client struct {
	seeds      []string // the addresses given to Dial
	cluster    *cluster.Cluster
	leaderWait time.Duration
	dial       cluster.Dialer // if set, host names mean whatever it makes of them
	links      *linkcheck.Cache
}

// Dial returns a client for the cluster that has nodes at some of addrs (host[:port]). Nodes that do not reply are no
// error. Nodes of several clusters are (KindForeign). The end of ctx only ends the wait for their replies.
func Dial(ctx context.Context, addrs []string, opt Options) (*Client, error) {
	addrs, err := parse.WithPorts(addrs)
	if err != nil {
		return nil, err
	}
	// A node behind a wrong MTU must still be able to report that.
	cl, err := cluster.Dial(addrs, cluster.Options{Dialer: linkcheck.InSmallPackets(opt.Dial)})
	if err != nil {
		return nil, err
	}
	c := &Client{seeds: slices.Clone(addrs), cluster: cl, leaderWait: cmp.Or(opt.LeaderWait, 30*time.Second),
		dial: opt.Dial, links: new(linkcheck.Cache)}
	if err := c.identify(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close closes the client's connections.
func (c *Client) Close() { c.cluster.Close() }

// identify learns the cluster's id, unless it is known. From then on, replies of other clusters' nodes are errors.
func (c *Client) identify(ctx context.Context) error {
	if c.cluster.ID() != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.cluster.Refresh(ctx); errors.Is(err, errors.KindForeign) {
		return err
	}
	return nil
}

// checkHosts fails if no node has ever replied and the name server knows none of the seeds' hosts.
func (c *Client) checkHosts(ctx context.Context) error {
	if c.dial != nil || c.cluster.ID() != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return cluster.CheckHosts(ctx, c.seeds)
}

// seedList is the cluster as a command line names it.
func (c *Client) seedList() string { return advice.Addresses(c.seeds) }

func (c *Client) adminAt(addr string) (blockpb.AdminClient, error) {
	conn, err := c.cluster.Conn(addr)
	if err != nil {
		return nil, err
	}
	return blockpb.NewAdminClient(conn), nil
}

// statusAt asks whichever node listens at addr for its status.
func (c *Client) statusAt(ctx context.Context, addr string) (*raftstore.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	node, err := c.adminAt(addr)
	if err != nil {
		return nil, err
	}
	reply, err := node.Status(ctx, &blockpb.StatusRequest{})
	if err != nil {
		return nil, err
	}
	return decode[raftstore.Status](reply.GetJson(), "the status of "+addr)
}

// decode parses a node's JSON. what names that for the error.
func decode[T any](data []byte, what string) (*T, error) {
	value := new(T)
	if err := json.Unmarshal(data, value); err != nil {
		return nil, errors.New(errors.KindCorrupt, "%s does not parse: %w", what, err)
	}
	return value, nil
}

// report calls a progress callback, which may be nil.
func report[T any](progress func(T), value T) {
	if progress != nil {
		progress(value)
	}
}
