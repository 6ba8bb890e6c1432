package poolleader

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/fileserver/backlog"
	"dfs/internal/base/parse"
	"dfs/internal/wire/poolpb"
	"dfs/node/poolleader/collector"
	"dfs/node/poolleader/healing"
	"dfs/node/poolleader/remains"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// flushWait bounds a status's wait for the sessions.
const flushWait = 2 * time.Second

const mayComeBack = "a node or a disk may still come back"

// Status implements poolpb.PoolAdminServer.
func (s adminService) Status(ctx context.Context, in *poolpb.StatusRequest) (*poolpb.StatusResponse, error) {
	t, err := s.current(ctx)
	if err != nil {
		return nil, err
	}
	status := t.status()
	if in.Flush && status.Enabled && status.Idle {
		ctx, cancel := context.WithTimeout(ctx, flushWait)
		defer cancel()
		flushed := t.Sessions.Barrier(ctx) == nil
		status = t.status()
		status.Idle = status.Idle && flushed
	}
	status.UnmirroredDrive = t.unmirroredDrive(status.MirroredStore) // reads sysfs, which Overview must not
	encoded, err := json.Marshal(status)
	return &poolpb.StatusResponse{Report: encoded}, err
}

// Overview returns the pool's status without any I/O, if this node leads.
func (l *Leader) Overview() (status report.Pool, leading bool) {
	if t := l.term.Load(); t != nil {
		return t.status(), true
	}
	return status, false
}

// Backlog returns what is left to move from the store to the pool.
func (l *Leader) Backlog() backlog.Status { return l.opt.Backlog() }

// HeldRuns returns what snapshots hold in the pool, as collector.Collector.Runs does. It is nil unless this node leads.
func (l *Leader) HeldRuns() map[[2]blockstore.View]uint64 {
	if t := l.term.Load(); t != nil {
		return t.collector.Runs()
	}
	return nil
}

// BrokenRuns is HeldRuns for collector.Collector.BrokenRuns.
func (l *Leader) BrokenRuns() []collector.BrokenRun {
	if t := l.term.Load(); t != nil {
		return t.collector.BrokenRuns()
	}
	return nil
}

// status reads each stage of the work before the stage that it feeds, so that no work is missed on its way.
func (t *term) status() report.Pool {
	in := observation{moving: t.Backlog(), narrowAfter: t.NarrowAfter}
	in.heldBlocks, in.stopped = t.collector.Status()
	in.damage = t.examiner.Damage()
	in.blockingSnapshot = t.newestSnapshotWith(in.damage)
	t.view(func(tab *table.Table, _ uint64) {
		in.table = tab.Clone()
		in.reports = t.reports.clone()
		in.progress = t.progress
		in.narrowing = t.narrowing
	})
	in.space = t.clusterSpace()
	in.stalled = t.collector.Stalled()
	out := in.describe()
	t.describeLosses(&out)
	t.describeStandby(&out)
	return out
}

// observation is all that a status depends on.
type observation struct {
	table       *table.Table
	reports     reportSet
	space       *poolpb.SpaceResponse
	moving      backlog.Status
	progress    progress
	narrowing   healing.Narrowing
	narrowAfter time.Duration

	// Of the examiner:
	damage           map[slot.SegmentID]remains.Damage
	blockingSnapshot string

	// Of the collector:
	heldBlocks uint64
	stopped    string
	stalled    bool
}

func (o *observation) describe() report.Pool {
	tab, r := o.table, &o.reports
	disks := r.conditions(tab)
	if !enabled(tab) {
		return report.Pool{Idle: true, Nodes: r.describeNodes(tab, disks), Safety: report.Safety{NewerDisk: newerDiskOf(tab)}}
	}
	held := min(o.heldBlocks, tab.DroppedBlocks)
	out := report.Pool{Enabled: true, Copies: tab.Copies, HealAfterSeconds: tab.HealAfterSeconds, Writable: o.space.Writable,
		Settling: r.settling(tab, silentAfter), UsedBytes: o.space.Used * slot.BlockSize,
		AvailableBytes: o.space.Available * slot.BlockSize, SnapshotBytes: held * slot.BlockSize,
		ReleasedBytes: o.space.Released * slot.BlockSize, OwedBytes: o.space.Owed * slot.BlockSize,
		SharedBytes: o.space.Shared * slot.BlockSize,
		Segments:    len(tab.Segments), Home: tab.Home, Switching: tab.Switching, MirroredStore: tab.MirroredStore}
	var plan healing.Plan
	var planning sync.WaitGroup // in a large pool, the plan takes longer than all the rest
	planning.Go(func() { plan = healing.Next(tab, withoutSilentDisks(tab, disks), o.narrowing) })
	out.Safety, out.SurvivesDisks = r.safety(tab, o.damage)
	out.Nodes = r.describeNodes(tab, disks)
	out.Safety.Stopped = o.stopped
	describeLayouts(tab, &out)
	planning.Wait()
	out.Work = report.Work{MoveBytes: o.moving.Bytes, FreeBytes: (tab.DroppedBlocks - held) * slot.BlockSize}
	if out.Settling {
		return out
	}
	out.Work.HealBytes, out.Work.RebalanceBytes = plan.HealBlocks*slot.BlockSize, plan.RebalanceBlocks*slot.BlockSize
	out.Work.ConvertBytes = plan.ConvertBlocks * slot.BlockSize
	out.Idle = o.moving.Known && out.Work == report.Work{} && plan.Unfinished+len(plan.Changes) == 0 && r.caughtUp(tab)
	o.describeHealing(plan, &out)
	out.Work.MoveWaits = string(o.moving.Wait)
	out.Work.FreeWaits = freeWaits(out, o.stalled)
	return out
}

// withoutSilentDisks returns the conditions that will hold if no silent disk with data returns.
func withoutSilentDisks(tab *table.Table, disks conditions) conditions {
	later := maps.Clone(disks)
	for id, c := range later {
		if !c.Working && tab.DiskBlocks[id] > 0 {
			c.Gone = true
			later[id] = c
		}
	}
	return later
}

// describeHealing says when healing and narrowing start, and what stands in their way.
func (o *observation) describeHealing(plan healing.Plan, out *report.Pool) {
	work, silenceSeconds := &out.Work, o.reports.healStartsIn(o.table)
	if silenceSeconds == 0 {
		work.Blocked = blocked(o.table, plan, out.Safety)
	}
	hasOtherCause := silenceSeconds > 0 || work.Blocked != "" || plan.Pulling || len(plan.Changes) > 0
	if o.blockingSnapshot != "" && !hasOtherCause {
		work.Blocked = "snapshots keep a damaged piece, which is still readable, but cannot be rebuilt"
		work.BlockingSnapshot = o.blockingSnapshot
	}
	switch {
	case out.Safety.UnreachableBytes > 0:
		work.HealWaits = "some data is on no working disk"
	case silenceSeconds > 0 && plan.HealableBlocks() == 0 && plan.BlockedBlocks > 0:
		work.HealWaits = mayComeBack + ", and no other disk can take that data"
	case silenceSeconds > 0:
		work.HealWaits = mayComeBack
		work.HealStartsInSeconds = silenceSeconds
	case work.Blocked == "":
		work.HealSeconds = o.progress.seconds(plan)
	}
	work.ConvertWaits = convertWaits(o.table, plan, silenceSeconds > 0)
	if plan.TooFullBlocks > 0 {
		return
	}
	work.AwaitDiskBytes = plan.AwaitDiskBlocks * slot.BlockSize
	if plan.ExposedBlocks > 0 {
		work.NarrowStartsInSeconds = silenceSeconds + ceilSeconds(cmp.Or(o.narrowing.Left, o.narrowAfter))
	}
}

func ceilSeconds(d time.Duration) uint64 { return uint64((d + time.Second - 1) / time.Second) }

// blocked says why healing or draining cannot finish, or returns "".
func blocked(tab *table.Table, plan healing.Plan, safety report.Safety) string {
	size := func(blocks uint64) string { return parse.SizeText(blocks * slot.BlockSize) }
	keepsRemains := func(s *table.Segment) bool {
		return len(s.Copies) > 0 && len(s.Copies) > tab.Spare()+s.Copies[0].Shard.Width() && s.Lacking(table.AnyCopy) != ""
	}
	switch {
	case plan.TooFullBlocks > 0:
		return fmt.Sprintf("no disk can take the missing shards of %s, and narrower layouts would leave less than a "+
			"tenth of the pool free", size(plan.TooFullBlocks))
	case plan.AwaitDiskBlocks > 0:
		return "no disk can take the missing shards of " + size(plan.AwaitDiskBlocks)
	case plan.BlockedBlocks > 0 && tab.Home != "":
		return "no other working disk of node " + tab.Home + " has room for another copy of " + size(plan.BlockedBlocks)
	case plan.BlockedBlocks > 0:
		return "no other node has a working disk with room for another copy of " + size(plan.BlockedBlocks)
	case safety.LostBytes > 0 && !plan.Pulling && slices.ContainsFunc(tab.Segments, keepsRemains):
		return "copies with the remains of lost data stay while a file or a snapshot uses that data " +
			"(see: dfs pool status --lost)"
	case tab.Recovered && plan.RebalanceBlocks > 0 && plan.HealBlocks == 0:
		return "no copy is removed after a recovery, until dfs pool resume"
	}
	return ""
}

func convertWaits(tab *table.Table, plan healing.Plan, awaitsSilentDisk bool) string {
	switch {
	case plan.ConvertBlocks > 0 && tab.Recovered:
		return "the pool has not been resumed"
	case plan.NoRoomBlocks > 0 && !plan.Converting:
		return fmt.Sprintf("the disks are too full to convert %s: remove some files or snapshots, or run dfs disk add DIR",
			parse.SizeText(plan.NoRoomBlocks*slot.BlockSize))
	case plan.SkippedBlocks > 0:
		return fmt.Sprintf("%s are skipped, because parts of them are unreadable (see: dfs pool status --lost)",
			parse.SizeText(plan.SkippedBlocks*slot.BlockSize))
	case plan.ConvertBlocks > 0 && awaitsSilentDisk:
		return mayComeBack
	case plan.PausedBlocks > 0:
		return "the new layouts need more " + workingDomains(tab.Settings) + ": bring back or replace what dfs disk ls " +
			"shows as out of use, or give that up with dfs disk forget"
	case plan.ConvertBlocks > 0 && !plan.Converting && plan.HealBlocks > 0:
		return "healing comes first"
	}
	return ""
}

func freeWaits(p report.Pool, stalled bool) string {
	switch {
	case p.Work.FreeBytes == 0:
	case p.Safety.Stopped != "" || p.Safety.Recovered:
		return "the pool has not been resumed"
	case stalled && p.Safety.UnreachableBytes > 0:
		return "no disk with that data works"
	case stalled:
		return "the leader could not check that the data is unused, and will retry"
	}
	return ""
}

// caughtUp reports whether each working disk has done all that the table asks of it.
func (r *reportSet) caughtUp(tab *table.Table) bool {
	return !slices.ContainsFunc(tab.Disks, func(d table.Disk) bool {
		n, disk := r.nodes[d.Node], r.disks[d.ID]
		return disk.working() &&
			(n == nil || !n.quiet || !n.has(tab, tab.DiskChanged[d.ID]) || disk.Backlog > 0 || r.isDiscarding(tab, d))
	})
}

// isDiscarding reports whether a working disk has orders left, or must still erase data to be drained.
func (r *reportSet) isDiscarding(tab *table.Table, d table.Disk) bool {
	keepsData := r.disks[d.ID].ErasableBytes > 0 || r.disks[d.ID].EraseProblem != ""
	return len(tab.DiscardsOn(d.ID)) > 0 || d.State == table.DiskDraining && keepsData
}

func (r *reportSet) healStartsIn(tab *table.Table) (seconds uint64) {
	for _, d := range tab.Disks {
		left := ceilSeconds(r.patience(tab, d.ID))
		if r.down(d.ID) && tab.DiskBlocks[d.ID] > 0 && left > 0 && (seconds == 0 || left < seconds) {
			seconds = left
		}
	}
	return seconds
}

func (r *reportSet) describeNodes(tab *table.Table, disks conditions) []report.Node {
	segments, byNode := map[slot.DiskID]int{}, map[string][]report.Disk{}
	for _, s := range tab.Segments {
		for _, c := range s.Copies {
			segments[c.Disk]++
		}
	}
	for _, d := range tab.Disks {
		byNode[d.Node] = append(byNode[d.Node], r.describeDisk(tab, d, disks[d.ID], segments[d.ID]))
	}
	known := slices.Clone(tab.Nodes)
	for id, n := range r.nodes {
		for _, d := range n.Disks {
			if refusal := n.refusals[slot.DiskID(d.Id)]; n.up() && refusal != nil && !refusal.Forgotten {
				byNode[id] = append(byNode[id],
					report.Disk{ID: alias(id, slot.DiskID(d.Id)).String(), Path: d.Path, Model: d.Model, Serial: d.Serial,
						State: report.Refused, Problem: refusal.Reason})
			}
		}
		if _, listed := tab.Node(id); !listed && len(byNode[id]) > 0 {
			known = append(known, table.Node{ID: id, Address: n.Address, Storage: n.Storage})
		}
	}
	list := []report.Node{}
	for _, node := range known {
		n := cmp.Or(r.nodes[node.ID], &nodeReport{})
		out := report.Node{ID: node.ID, Address: node.Address, Storage: node.Storage, Version: n.GetVersion(), Up: n.up(),
			Disks: append([]report.Disk{}, byNode[node.ID]...)}
		if !out.Up {
			out.SilentSeconds = uint64(r.since(n.at).Seconds())
		}
		slices.SortFunc(out.Disks, func(a, b report.Disk) int { return cmp.Compare(a.Path, b.Path) })
		if node.Storage || len(out.Disks) > 0 {
			list = append(list, out)
		}
	}
	slices.SortFunc(list, func(a, b report.Node) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

func (r *reportSet) describeDisk(tab *table.Table, d table.Disk, c healing.Condition, segments int) report.Disk {
	in := r.disks[d.ID]
	out := report.Disk{ID: d.ID.String(), Path: d.Path, State: report.OK, Problem: in.GetProblem(), Segments: segments,
		SizeBytes: c.Size * slot.BlockSize, UsedBytes: tab.DiskBlocks[d.ID] * slot.BlockSize,
		SharesStore: in.GetSharesStore(), PulledBytes: in.GetPulledBytes(), RepairedSlots: in.GetRepairedSlots(),
		Model: in.GetModel(), Serial: in.GetSerial(),
		Encryption: report.Encryption(in.GetEncryption()), Recovery: in.GetRecovery()}
	if c.Working {
		out.UsedBytes = in.UsedBytes
		out.ErasableBytes, out.EraseProblem = in.ErasableBytes, in.EraseProblem
		out.Checking = !c.Checked || r.nodes[d.Node].mayHaveLostSlots(tab, d.ID)
	}
	if c.Working && d.Node == tab.Home {
		out.DriveUnknown = len(in.Drives) == 0
		if other, found := r.driveSharer(tab, d); found {
			out.SharesDriveWith = other.ID.String()
		}
	}
	if c.Slow {
		out.Slow, out.WriteBytesPerSecond = true, in.WriteBytesPerSecond
	}
	if at := in.GetScrubbedUnix(); at > 0 && at < 1<<36 { // JSON refuses years with five digits
		out.Scrubbed = time.Unix(at, 0).UTC()
	}
	switch draining := d.State == table.DiskDraining; {
	case draining && segments == 0 && (!c.Working || !r.isDiscarding(tab, d)):
		out.State = report.Drained
	case !r.nodes[d.Node].up():
		out.State = report.Offline
	case in.is(poolpb.Health_HEALTH_FAILED):
		out.State = report.Failed
	case in.is(poolpb.Health_HEALTH_HANGING):
		out.State = report.Hanging
	case in.is(poolpb.Health_HEALTH_LOCKED):
		out.State = report.Locked
	case !c.Working:
		out.State = report.Missing
		out.UnknownToNode = !r.nodes[d.Node].lists(d.ID)
	case draining || tab.IsOutside(d) && segments > 0:
		out.State = report.Draining
	case tab.IsOutside(d):
		out.Waiting = true
	case c.Free < slot.Blocks:
		out.State = report.Full
		out.Problem = in.Shortage
	}
	return out
}
