// Package pooltest runs real storage services under a leader that a test scripts. The leader records what nodes report,
// and decides nothing. A Cluster alone passes whole copies between the nodes by calls; shards need a Network.
package pooltest

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/membership"
	"dfs/internal/wire/poolpb"
	"dfs/node/storage"
	"dfs/pool"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// Log commits the changes of a table.
type Log interface {
	// Table returns a clone of the committed table, and its index.
	Table() (*table.Table, uint64)
	// Change and Record act for the test's one writer.
	Change(changes ...table.Change) error
	Record(events table.Events) error
}

// Cluster is a storage.Cluster. A node's address is its name.
type Cluster struct {
	Log
	Name     string
	PageSize int         // segments in a reply; 0: one
	Silent   atomic.Bool // the leader does not reply

	mu      sync.Mutex
	nodes   map[string]poolrpc.Disks
	reports map[string]*poolpb.ReportRequest
	edit    func(*poolpb.ReportResponse)
}

var _ storage.Cluster = (*Cluster)(nil)

// NewCluster returns a cluster without nodes.
func NewCluster(log Log) *Cluster {
	return &Cluster{Log: log, Name: "test", nodes: map[string]poolrpc.Disks{}, reports: map[string]*poolpb.ReportRequest{}}
}

// Serve lets the cluster reach a node.
func (c *Cluster) Serve(node string, disks poolrpc.Disks) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[node] = disks
}

// EditReplies passes later replies through edit, which may be nil.
func (c *Cluster) EditReplies(edit func(*poolpb.ReportResponse)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.edit = edit
}

// LastReport returns a node's last report, or nil.
func (c *Cluster) LastReport(node string) *poolpb.ReportRequest {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reports[node]
}

// ID implements storage.Cluster.
func (c *Cluster) ID(context.Context) (string, error) {
	if c.Silent.Load() {
		return "", errors.New(errors.KindUnavailable, "no leader")
	}
	return c.Name, nil
}

// Members implements storage.Cluster.
func (*Cluster) Members() (members []cluster.Member, leader string) {
	for _, id := range []membership.NodeID{"m1", "m2", "m3"} {
		members = append(members, cluster.Member{Node: id, Address: string(id), Voter: true})
	}
	return members, "m1"
}

// Segment implements storage.Cluster. All members have the same table.
func (c *Cluster) Segment(ctx context.Context, _ string, id slot.SegmentID) (*table.Segment, uint64, error) {
	if _, err := c.ID(ctx); err != nil {
		return nil, 0, err
	}
	t, index := c.Table()
	return t.Segment(id), index, nil
}

// Close implements storage.Cluster.
func (*Cluster) Close() {}

// Report implements storage.Cluster.
func (c *Cluster) Report(ctx context.Context, req *poolpb.ReportRequest) (*poolpb.ReportResponse, uint64, error) {
	if _, err := c.ID(ctx); err != nil {
		return nil, 0, err
	}
	if changes := c.news(req); len(changes) > 0 {
		if err := c.Change(changes...); err != nil && !errors.Is(err, errors.KindAgain) {
			return nil, 0, err
		}
	}
	reply := c.reply(req)
	c.mu.Lock()
	defer c.mu.Unlock()
	if req.After == 0 {
		c.reports[req.Node] = &poolpb.ReportRequest{Disks: req.Disks, Strays: req.Strays}
	}
	if c.edit != nil {
		c.edit(reply)
	}
	return reply, 1, nil
}

func (c *Cluster) news(req *poolpb.ReportRequest) (changes []table.Change) {
	t, _ := c.Table()
	for _, d := range req.Disks {
		id := slot.DiskID(d.Id)
		if old, _ := t.Disk(id); old.Node != req.Node && d.Cluster == c.Name && !slices.Contains(t.Forgotten, id) {
			changes = append(changes, table.SetNode{ID: req.Node, Address: req.Node}, table.SetDisk{ID: id, Node: req.Node})
		}
	}
	for _, r := range req.Copies {
		changes = append(changes, table.SetMissing{Copy: nameFromWire(r.Copy), Missing: slot.SetFrom(r.Missing)})
	}
	for _, n := range req.Discarded {
		changes = append(changes, table.EndDiscard(nameFromWire(n)))
	}
	return changes
}

func nameFromWire(n *poolpb.CopyName) table.CopyName {
	shard, _ := slot.ShardFrom(uint64(n.Shard))
	return table.CopyName{Disk: slot.DiskID(n.Disk), Segment: slot.SegmentID(n.Segment), Shard: shard,
		ID: slot.Stamp{Index: n.Id.Index}}
}

// DiscardUnlisted orders a node to delete the unlisted copies of its last report.
func (c *Cluster) DiscardUnlisted(node string) error {
	for _, unlisted := range c.LastReport(node).GetStrays() {
		if err := c.Change(table.DiscardUnlisted(nameFromWire(unlisted.Copy))); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) reply(req *poolpb.ReportRequest) *poolpb.ReportResponse {
	t, index := c.Table()
	reply := &poolpb.ReportResponse{Enabled: true, Stamp: &poolpb.Stamp{Index: index}, Clusters: []string{c.Name},
		Home: t.Home, StoreAge: poolpb.StoreAge_STORE_AGE_CURRENT, UnixNanos: time.Now().UnixNano()}
	for _, s := range t.SegmentsAfter(slot.SegmentID(req.After)) {
		holds := func(d *poolpb.DiskReport) bool { return s.CopyOn(slot.DiskID(d.Id)) >= 0 }
		if s.Changed > req.Since.GetIndex() && slices.ContainsFunc(req.Disks, holds) {
			if reply.Segments = append(reply.Segments, s.AppendTo(nil)); len(reply.Segments) >= c.PageSize {
				reply.Next = uint64(s.ID)
				break
			}
		}
	}
	reply.Disks = locations(t)
	for _, n := range t.Discards {
		reply.Discards = append(reply.Discards,
			&poolpb.CopyName{Disk: uint64(n.Disk), Segment: uint64(n.Segment), Shard: uint32(n.Shard.Code()),
				Id: &poolpb.Stamp{Index: n.ID.Index}})
	}
	for _, id := range t.Forgotten {
		reply.Refusals = append(reply.Refusals, &poolpb.Refusal{Disk: uint64(id), Reason: "forgotten", Forgotten: true})
	}
	return reply
}

func locations(t *table.Table) (list []*poolpb.Location) {
	for _, d := range t.Disks {
		list = append(list, &poolpb.Location{Disk: uint64(d.ID), Node: d.Node, Address: d.Node})
	}
	return list
}

func (c *Cluster) nodeOf(id slot.DiskID) (poolrpc.Disks, error) {
	t, _ := c.Table()
	d, _ := t.Disk(id)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nodes[d.Node] == nil {
		return nil, errors.New(errors.KindUnavailable, "no node serves disk %v", id)
	}
	return c.nodes[d.Node], nil
}

// Read reads a whole slot from one disk. It verifies nothing.
func (c *Cluster) Read(ctx context.Context, id slot.DiskID, ref slot.Ref, background bool) (*poolrpc.Slot, error) {
	node, err := c.nodeOf(id)
	if err != nil {
		return nil, err
	}
	s := poolrpc.NewSlot()
	s.Ref, s.Mask = ref, slot.Full
	return s, node.Read(ctx, id, s, background)
}

// Put writes and syncs a slot on one disk.
func (c *Cluster) Put(ctx context.Context, id slot.DiskID, s *poolrpc.Slot) error {
	node, err := c.nodeOf(id)
	if _, index := c.Table(); err == nil {
		_, err = node.Copies(ctx, s.Part(), index)
	}
	if err == nil {
		err = node.Write(ctx, id, s)
	}
	if err != nil {
		return err
	}
	return node.Sync(ctx, id, s.Part(), slot.SetOf(s.Slot))
}

// Pull implements storage.Cluster.
func (c *Cluster) Pull(ctx context.Context, from []pool.Location, part slot.Part, slots slot.Set,
	each func(*poolrpc.Slot) error) (slot.Set, error) {
	for _, at := range from {
		for n := range slots.All() {
			s, err := c.Read(ctx, at.Disk, part.Ref(n), true)
			if err != nil {
				continue
			}
			if err := each(s); err != nil {
				return slots, err
			}
			slots = slots.Minus(slot.SetOf(n))
		}
	}
	return slots, ctx.Err()
}
