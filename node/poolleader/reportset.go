package poolleader

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"dfs/internal/base/retry"
	"dfs/internal/wire/poolpb"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	lateAfter   = 2 * time.Second // a node has missed a report
	silentAfter = 5 * time.Second // a node counts as down
	hangWait    = time.Minute     // the longest wait for a hanging disk before healing
	pollPause   = 20 * time.Millisecond
)

// reportSet is what the nodes have reported in this term.
type reportSet struct {
	began     time.Time
	nodes     map[string]*nodeReport
	disks     map[slot.DiskID]diskReport // from the node that the table names
	dismissed map[slot.DiskID]time.Time  // when a forgotten disk was last reported
	evicted   map[slot.DiskID]time.Time  // when the operator forgot a refused disk, by its alias
	owed      map[slot.DiskID]uint64     // see healing.Plan; replaced, and never changed

	inherited slot.Frontier        // of the table when the term began
	followers map[slot.DiskID]bool // the disks that may have followed the table in this term

	beganToLag []slot.DiskID // since the last recallFromLagging
}

type nodeReport struct {
	*poolpb.ReportRequest
	at       time.Time
	refusals map[slot.DiskID]*poolpb.Refusal
	quiet    bool // the report changed nothing
}

type diskReport struct {
	*poolpb.DiskReport
	at, worked time.Time
	checked    bool   // see healing.Condition
	overhead   uint64 // see reportSet.overhead
}

func newReportSet() reportSet {
	return reportSet{began: time.Now(), nodes: map[string]*nodeReport{}, disks: map[slot.DiskID]diskReport{},
		dismissed: map[slot.DiskID]time.Time{}, evicted: map[slot.DiskID]time.Time{}, followers: map[slot.DiskID]bool{}}
}

// alias returns the id under which the operator sees a refused disk. A clone's own id would name the original.
func alias(node string, id slot.DiskID) slot.DiskID {
	sum := sha256.Sum256([]byte(id.String() + node))
	return slot.DiskID(binary.LittleEndian.Uint64(sum[:]))
}

// clone returns a copy for reading, which later reports do not affect.
func (r *reportSet) clone() reportSet {
	return reportSet{began: r.began, nodes: maps.Clone(r.nodes), disks: maps.Clone(r.disks), owed: r.owed}
}

func (n *nodeReport) up() bool { return n != nil && time.Since(n.at) < silentAfter }

func (n *nodeReport) lists(id slot.DiskID) bool {
	return slices.ContainsFunc(n.Disks, func(d *poolpb.DiskReport) bool { return d.Id == uint64(id) })
}

func (d diskReport) fresh() bool { return d.DiskReport != nil && time.Since(d.at) < silentAfter }

func (d diskReport) is(h poolpb.Health) bool { return d.fresh() && d.Health == h }

func (d diskReport) working() bool { return d.is(poolpb.Health_HEALTH_OK) }

// since returns the time since an event, or since the term began if that is less.
func (r *reportSet) since(event time.Time) time.Duration {
	return min(time.Since(event), time.Since(r.began))
}

// settling reports whether the term is younger than limit, and some disk may not have been reported yet.
func (r *reportSet) settling(tab *table.Table, limit time.Duration) bool {
	unreported := func(d table.Disk) bool { return r.disks[d.ID].DiskReport == nil }
	return time.Since(r.began) < limit && slices.ContainsFunc(tab.Disks, unreported)
}

// down reports whether a disk is known not to work.
func (r *reportSet) down(id slot.DiskID) bool {
	d := r.disks[id]
	return !d.working() && (d.DiskReport != nil || time.Since(r.began) >= silentAfter)
}

func healAfter(tab *table.Table) time.Duration {
	return max(silentAfter, time.Duration(tab.HealAfterSeconds)*time.Second)
}

// patience returns how much longer the leader waits for a disk that does not work.
func (r *reportSet) patience(tab *table.Table, id slot.DiskID) time.Duration {
	d, wait := r.disks[id], healAfter(tab)
	switch d.GetHealth() {
	case poolpb.Health_HEALTH_FAILED, poolpb.Health_HEALTH_MISSING:
		return 0
	case poolpb.Health_HEALTH_HANGING:
		wait = min(wait, hangWait)
	}
	return max(0, wait-r.since(d.worked))
}

// settled is current, but gives the nodes time to report to a new leader.
func (l *Leader) settled(ctx context.Context, limit time.Duration) (*term, error) {
	for {
		t, err := l.current(ctx)
		if err != nil {
			return nil, err
		}
		var settling bool
		t.view(func(tab *table.Table, _ uint64) { settling = t.reports.settling(tab, limit) })
		if !settling {
			return t, nil
		}
		if err := retry.Sleep(ctx, pollPause); err != nil {
			return nil, err
		}
	}
}

// survey returns a copy of the table and the disks' conditions, for work that must not delay the log.
func (t *term) survey() (tab *table.Table, disks conditions) {
	t.view(func(now *table.Table, _ uint64) { tab, disks = now.Clone(), t.reports.conditions(now) })
	return tab, disks
}

// currentReports returns a clone of the term's reports.
func (t *term) currentReports() reportSet {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.reports.clone()
}
