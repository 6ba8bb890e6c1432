package poolleader

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/vault"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/base/version"
	"dfs/internal/wire/poolpb"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	listMax      = 1024 // elements of a list in a request or a reply
	nameMax      = 512
	pathMax      = 4096
	diskBytesMax = 1 << 56
)

// Report implements poolpb.PoolServer.
func (s poolService) Report(ctx context.Context, in *poolpb.ReportRequest) (*poolpb.ReportResponse, error) {
	t, err := s.current(ctx)
	if err != nil {
		return nil, err
	}
	if err := t.checkReport(ctx, in); err != nil {
		return nil, err
	}
	t.holdBackShards(in)
	recovery := t.Encryption.Recovery()
	completeEncryption(in, recovery.Public != "")
	n, cluster := &nodeReport{ReportRequest: in, refusals: map[slot.DiskID]*poolpb.Refusal{}}, t.Replica.ClusterID()
	changes, err := t.changesOf(ctx, n, cluster)
	if err != nil {
		return nil, err
	}
	if n.quiet = len(changes) == 0; !n.quiet {
		if err := t.Propose(ctx, changes...); err != nil && !errors.Is(err, errors.KindAgain) {
			return nil, err
		}
		defer chans.Wake(t.wake)
	}
	var out *poolpb.ReportResponse
	t.view(func(tab *table.Table, index uint64) {
		t.reports.record(tab, n)
		out = t.reports.reply(tab, n, index)
		if len(t.reports.beganToLag) > 0 {
			chans.Wake(t.wake)
		}
	})
	out.EraseLimit = t.eraseLimit()
	out.Recovery, out.RecoveryMade = recovery.Public, recovery.Made
	if len(out.Clusters) == 0 {
		out.Clusters = []string{cluster}
	}
	return out, nil
}

// changesOf returns what follows from a report. It first marks the store, if the report proves that store old.
func (t *term) changesOf(ctx context.Context, n *nodeReport, cluster string) (changes []table.Change, err error) {
	var proof *newerDisk
	t.view(func(tab *table.Table, index uint64) {
		if err = t.reports.admit(n); err == nil {
			changes = append(t.reports.diskChanges(tab, n, cluster), t.reports.copyChanges(tab, n, index)...)
			proof = t.reports.findNewerDisk(tab, index, n)
		}
	})
	if proof != nil {
		err = t.markOld(ctx, proof)
	}
	return changes, err
}

func (t *term) checkReport(ctx context.Context, in *poolpb.ReportRequest) error {
	if id, ok := access.Caller(ctx); ok && (id.Node != in.Node || in.Storage != (id.Role == pki.RoleStorage)) {
		return errors.New(errors.KindPermission, "%s may not report for node %q", id, in.Node)
	}
	malformed := func(d *poolpb.DiskReport) bool {
		return max(len(d.Path), len(d.Cluster), len(d.FileSystem), len(d.Shortage), len(d.EraseProblem)) > pathMax ||
			max(len(d.Model), len(d.Serial), len(d.Recovery)) > nameMax || max(d.UsedBytes, d.FreeBytes) > diskBytesMax ||
			d.ErasableBytes > d.FreeBytes || d.OtherBytes > diskBytesMax ||
			max(len(d.Drives), len(d.Frontier.GetEnds())) > listMax
	}
	if in.Node == "" || in.Address == "" || max(len(in.Node), len(in.Address), len(in.Version)) > nameMax ||
		max(len(in.Disks), len(in.Copies), len(in.Strays), len(in.Discarded)) > listMax ||
		slices.ContainsFunc(in.Disks, malformed) {
		return errors.New(errors.KindInvalid, "the report of the pool disks is malformed")
	}
	reporter := version.Program{Name: "node " + in.Node, Version: in.Version}
	if err := version.Check(reporter, version.This("the leader")); err != nil {
		return err
	}
	needed := blockstore.FeaturePool | t.features()&(blockstore.FeatureParity|blockstore.FeatureOneBox)
	if lacks := needed &^ blockstore.Features(in.Features); lacks != 0 {
		return errors.New(errors.KindTooNew, "node %q does not support %v: upgrade it", in.Node, lacks)
	}
	if in.Storage && slices.ContainsFunc(t.Replica.Members(),
		func(m raftstore.Member) bool { return string(m.ID) == in.Node }) {
		return errors.New(errors.KindExist,
			"a member of the cluster has the id %q: give the storage node another id", in.Node)
	}
	return nil
}

// admit refuses a second node with the id of a running one, and nodes beyond the limit.
func (r *reportSet) admit(n *nodeReport) error {
	old := r.nodes[n.Node]
	if old.up() && old.Instance != n.Instance && !parse.SameAddress(old.Address, n.Address) {
		return errors.New(errors.KindExist, "node %q is running at %s: stop it, or give this node another id",
			n.Node, old.Address)
	}
	if old == nil && len(r.nodes) >= table.NodesMax {
		maps.DeleteFunc(r.nodes, func(_ string, n *nodeReport) bool { return !n.up() })
		return errors.New(errors.KindNoMemory, "the pool has its limit of %d nodes", table.NodesMax)
	}
	return nil
}

// diskChanges enters a node and its disks into the table, and fills n.refusals.
func (r *reportSet) diskChanges(tab *table.Table, n *nodeReport, cluster string) (changes []table.Change) {
	for _, d := range n.Disks {
		id := slot.DiskID(d.Id)
		reason, forgotten := r.refusal(tab, n.Node, d, cluster)
		if reason == "" {
			reason = n.driveRefusal(tab, d)
		}
		if reason != "" {
			n.refusals[id] = &poolpb.Refusal{Disk: d.Id, Reason: reason, Forgotten: forgotten}
			continue
		}
		old, known := tab.Disk(id)
		next := table.SetDisk{ID: id, Node: n.Node, Path: d.Path, Blocks: (d.UsedBytes + d.FreeBytes) / slot.BlockSize}
		if len(tab.Segments) > 0 {
			next.State = table.DiskFilling
		}
		if d.Health != poolpb.Health_HEALTH_OK && known {
			next.Blocks = old.Blocks
		}
		resized := max(old.Blocks, next.Blocks)-min(old.Blocks, next.Blocks) > old.Blocks/8
		if !known || old.Node != n.Node || old.Path != d.Path || resized {
			changes = append(changes, next)
		}
	}
	node := table.Node{ID: n.Node, Address: n.Address, Storage: n.Storage}
	removed := r.nodes[n.Node] != nil && r.nodes[n.Node].Instance == n.Instance
	if old, known := tab.Node(n.Node); old != node && (known || len(changes) > 0 || n.Storage && !removed) {
		changes = slices.Insert(changes, 0, table.Change(table.SetNode(node)))
	}
	return changes
}

// refusal says why a node must not use a disk, and whether the node should stop remembering the disk.
func (r *reportSet) refusal(tab *table.Table, node string, d *poolpb.DiskReport,
	cluster string) (reason string, forgotten bool) {
	id := slot.DiskID(d.Id)
	old, known := tab.Disk(id)
	there, healthy := r.disks[id], d.Health == poolpb.Health_HEALTH_OK || d.Health == poolpb.Health_HEALTH_LOCKED
	switch {
	case slices.Contains(tab.Forgotten, id):
		r.dismissed[id] = time.Now()
		return "the disk was forgotten", true
	case time.Since(r.evicted[alias(node, id)]) < silentAfter:
		return "the disk was forgotten", true
	case id == 0:
		return "the disk has no id", false
	case (healthy || d.Cluster != "") && d.Cluster != cluster && !slices.Contains(tab.Clusters, d.Cluster):
		return fmt.Sprintf("the disk belongs to another cluster (%s), which may need its data: check that the right disk "+
			"is mounted, or choose another one", d.Cluster), false
	case !known && len(tab.Disks) >= table.DisksMax:
		return fmt.Sprintf("the pool has its limit of %d disks", table.DisksMax), false
	case !known && isNewAndPlain(d):
		return fmt.Sprintf("the cluster encrypts its new disks, and this one is plain; "+
			"move the directory's contents aside, and add it again; or to use it as it is, on node %s run: dfs disk add %s %s",
			node, vault.AdmitFlag, escape.ShellWord(d.Path)), false
	case !known || old.Node == node:
		return "", false
	case !healthy:
		gone := d.Health == poolpb.Health_HEALTH_MISSING
		return fmt.Sprintf("the disk has moved to node %s", old.Node), gone && there.working()
	case there.working() || there.is(poolpb.Health_HEALTH_HANGING) || there.is(poolpb.Health_HEALTH_LOCKED):
		return fmt.Sprintf("the disk is a clone of %s on node %s, or its original; erase neither while the pool lacks "+
			"data; to use this one, stop node %[2]s, and on node %s run: dfs disk add %s",
			escape.ShellWord(old.Path), old.Node, node, escape.ShellWord(d.Path)), false
	case d.Unattended:
		return fmt.Sprintf("the disk has moved from node %s, or is a clone of a disk there; if it has moved, on node %s "+
			"run: dfs disk add %s", old.Node, node, escape.ShellWord(d.Path)), false
	case !r.down(id):
		return fmt.Sprintf("node %s had this disk, and has not reported to the new leader yet", old.Node), false
	}
	return "", false
}

// owns reports whether the node may speak for a disk.
func (n *nodeReport) owns(tab *table.Table, id slot.DiskID) bool {
	d, _ := tab.Disk(id)
	return d.Node == n.Node && n.refusals[id] == nil
}

// copyChanges returns what follows from a node's news about its copies.
func (r *reportSet) copyChanges(tab *table.Table, n *nodeReport, index uint64) (changes []table.Change) {
	for _, c := range n.Copies {
		name, missing := nameFromWire(c.Copy), slot.SetFrom(c.Missing)
		if s, i := tab.Listed(name); s != nil && n.owns(tab, name.Disk) &&
			(s.Copies[i].Pending || s.Copies[i].Missing != missing.Intersect(s.Held())) {
			changes = append(changes, table.SetMissing{Copy: name, Missing: missing})
		}
	}
	for _, c := range n.Strays {
		if name := nameFromWire(c.Copy); n.owns(tab, name.Disk) && enabled(tab) && !r.settling(tab, silentAfter) {
			changes = append(changes, r.unlistedChanges(tab, name, index)...)
		}
	}
	for _, c := range n.Discarded {
		if name := nameFromWire(c); n.owns(tab, name.Disk) && slices.Contains(tab.DiscardsOn(name.Disk), name) {
			changes = append(changes, table.EndDiscard(name))
		}
	}
	return changes
}

// unlistedChanges takes in a copy that its segment may need, and discards any other.
func (r *reportSet) unlistedChanges(tab *table.Table, name table.CopyName, index uint64) []table.Change {
	s, discard := tab.Segment(name.Segment), table.DiscardUnlisted(name)
	switch {
	case s != nil && s.Find(name.Disk, name.Shard) >= 0 || slices.Contains(tab.DiscardsOn(name.Disk), name):
	case s != nil && (tab.Recovered || !tab.Surplus(s, table.Copy{}, r.reliable)):
		return []table.Change{table.CloseSegment(s.ID), table.AddCopy{Segment: s.ID, Disk: name.Disk, Shard: name.Shard}}
	case discard.Check(tab, index) == nil:
		return []table.Change{discard}
	}
	return nil
}

// mayHaveLostSlots reports whether a disk may have an unlisted copy with slots that the table calls lost. A report
// names only listMax unlisted copies, so more may follow while such reports lead to changes.
func (n *nodeReport) mayHaveLostSlots(tab *table.Table, id slot.DiskID) bool {
	if len(n.Strays) >= listMax && !n.quiet {
		return true
	}
	return slices.ContainsFunc(n.Strays, func(c *poolpb.StrayCopy) bool {
		name := nameFromWire(c.Copy)
		s := tab.Segment(name.Segment)
		return name.Disk == id && s != nil && s.Find(id, name.Shard) < 0 && s.Lacking(table.AnyCopy) != ""
	})
}

func (r *reportSet) reliable(c table.Copy) bool {
	return r.disks[c.Disk].working() && r.disks[c.Disk].checked
}

func (r *reportSet) works(c table.Copy) bool { return r.disks[c.Disk].working() }

// needed reports whether a copy that is to be discarded may have a slot that the counted copies lack.
func needed(tab *table.Table, order table.CopyName, counts func(table.Copy) bool) bool {
	s := tab.Segment(order.Segment)
	return s != nil && s.Lacking(counts) != ""
}

// record keeps a report whose changes are applied.
func (r *reportSet) record(tab *table.Table, n *nodeReport) {
	old := r.nodes[n.Node]
	continues := old.up() && old.Instance == n.Instance
	n.at, r.nodes[n.Node] = time.Now(), n
	r.noteFollowers(n)
	for _, d := range n.Disks {
		id := slot.DiskID(d.Id)
		if !n.owns(tab, id) {
			continue
		}
		next := diskReport{DiskReport: d, at: n.at, worked: r.disks[id].worked}
		if next.working() {
			next.worked = n.at
			// A disk that was refused until now, or was just opened, may be an old clone of the checked one.
			inUse := n.has(tab, 0) && d.Problem == ""
			next.checked = inUse && (continues && r.disks[id].checked || d.Backlog == 0 && len(n.Copies) < listMax)
			next.overhead = r.overhead(tab, n, next)
		}
		if next.lags() && !r.disks[id].lags() {
			r.beganToLag = append(r.beganToLag, id)
		}
		r.disks[id] = next
	}
}

// has reports whether the node had the table's changes up to an index when it reported.
func (n *nodeReport) has(tab *table.Table, index uint64) bool {
	return n.Since != nil && slot.Timeline(n.Since.Generation) == tab.Timeline && n.Since.Index >= index
}

func (r *reportSet) reply(tab *table.Table, n *nodeReport, index uint64) *poolpb.ReportResponse {
	out := &poolpb.ReportResponse{Enabled: enabled(tab), Home: tab.Home, UnixNanos: time.Now().UnixNano(),
		Stamp: &poolpb.Stamp{Generation: uint32(tab.Timeline), Index: index}, StoreAge: storeAge(tab),
		Clusters: slices.Clone(tab.Clusters), Refusals: slices.Collect(maps.Values(n.refusals))}
	for _, d := range tab.Disks {
		out.Disks = append(out.Disks, locate(tab, d.ID, r.down(d.ID)))
	}
	changed := map[slot.DiskID]bool{}
	for _, d := range n.Disks {
		id := slot.DiskID(d.Id)
		if !n.owns(tab, id) {
			continue
		}
		if !n.has(tab, tab.DiskChanged[id]) {
			changed[id] = true
		}
		if listed, _ := tab.Disk(id); listed.State == table.DiskDraining {
			out.Draining = append(out.Draining, d.Id)
		}
		for _, order := range tab.DiscardsOn(id) {
			if len(out.Discards) < listMax && r.disks[id].working() && !needed(tab, order, r.reliable) {
				out.Discards = append(out.Discards, nameToWire(order))
			}
		}
	}
	if len(changed) == 0 {
		return out
	}
	for _, s := range tab.SegmentsAfter(slot.SegmentID(n.After)) {
		if !n.has(tab, s.Changed) && slices.ContainsFunc(s.Copies, func(c table.Copy) bool { return changed[c.Disk] }) {
			if out.Segments = append(out.Segments, s.AppendTo(nil)); len(out.Segments) == listMax {
				out.Next = uint64(s.ID)
				break
			}
		}
	}
	return out
}

func nameFromWire(c *poolpb.CopyName) table.CopyName {
	shard, valid := slot.ShardFrom(uint64(c.GetShard()))
	if !valid {
		return table.CopyName{} // no node owns that disk
	}
	return table.CopyName{Disk: slot.DiskID(c.GetDisk()), Segment: slot.SegmentID(c.GetSegment()), Shard: shard,
		ID: stampFromWire(c.GetId())}
}

func stampFromWire(s *poolpb.Stamp) slot.Stamp {
	return slot.Stamp{Timeline: slot.Timeline(s.GetGeneration()), Index: s.GetIndex()}
}

func nameToWire(n table.CopyName) *poolpb.CopyName {
	return &poolpb.CopyName{Disk: uint64(n.Disk), Segment: uint64(n.Segment), Shard: uint32(n.Shard.Code()),
		Id: &poolpb.Stamp{Generation: uint32(n.ID.Timeline), Index: n.ID.Index}}
}
