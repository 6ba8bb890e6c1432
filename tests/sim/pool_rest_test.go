package sim

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/pool/table"
)

// checkAtRest runs after the file servers have stopped. The pool must heal, keep every stream, and free all the rest.
func (p *poolRun) checkAtRest() {
	if !p.await("healing", p.healed) || !p.await("a scrub", p.scrub) || !p.verifyStreams() || !p.await("rest", p.idle) {
		return
	}
	p.count(lossHealed, len(p.allDisks())-len(p.remainingDisks()))
	p.w.checkAtRest()
	p.w.operator.checkAtRest()
	p.await("the space of the snapshots", func(ctx context.Context, c *admin.Client) error {
		return cmp.Or(p.idle(ctx, c), p.nothingLeaks(), p.layoutsAreSettled())
	})
	if p.w.ok() && p.parity {
		p.readWithoutSpareDisks()
	}
}

// healed is idle with an operator who follows the status. Data that waits for a disk narrows by itself only if it has
// no spare shard left.
func (p *poolRun) healed(ctx context.Context, c *admin.Client) error {
	status, err := c.PoolStatus(ctx)
	if err != nil {
		return err
	}
	if needsCommand := status.Work.AwaitDiskBytes > 0 && status.Safety.Survives > 0; needsCommand && hasTooFewNodes(status) {
		if _, err := c.NarrowPool(ctx, 0); err != nil {
			return err
		}
	}
	return p.idle(ctx, c)
}

// hasTooFewNodes reports whether some layout needs more nodes than may have a working disk.
func hasTooFewNodes(status *admin.Pool) bool {
	nodes := 0
	for _, n := range status.Nodes {
		if !n.Up || slices.ContainsFunc(n.Disks, func(d report.Disk) bool { return d.State == report.OK }) {
			nodes++
		}
	}
	return slices.ContainsFunc(status.Layouts, func(l report.Layout) bool { return l.Data+status.Parity > nodes })
}

// disksInUse checks that the table lists exactly the disks that are not lost.
func (p *poolRun) disksInUse(context.Context, *admin.Client) error {
	for _, d := range p.allDisks() {
		if _, listed := p.audit.find(d); listed == d.isLost() || listed && !d.added.Load() {
			return fmt.Errorf("disk %v: listed %v, lost %v, added %v", d, listed, d.isLost(), d.added.Load())
		}
	}
	return nil
}

func (p *poolRun) idle(ctx context.Context, c *admin.Client) error {
	status, err := c.PoolStatusAfterFlush(ctx)
	if err != nil {
		return err
	}
	if !status.Idle || status.Safety != (report.Safety{Survives: status.Copies - 1}) {
		return fmt.Errorf("the status is %+v", *status)
	}
	return p.disksInUse(ctx, c)
}

// scrub verifies every copy.
func (p *poolRun) scrub(ctx context.Context, c *admin.Client) error {
	status, err := c.PoolStatus(ctx)
	if err != nil {
		return err
	}
	for _, n := range status.Nodes {
		scrubs, err := c.ScrubDisks(ctx, n)
		if err != nil {
			return err
		}
		for _, s := range scrubs {
			p.count(slotRepaired, int(s.Repaired))
		}
		for _, d := range n.Disks {
			if p.count(slotRepaired, int(d.RepairedSlots)); d.State == report.Drained {
				p.count(diskDrained, 1)
			}
		}
	}
	return nil
}

// verifyStreams reads all streams through an empty cache.
func (p *poolRun) verifyStreams() bool {
	t := &poolTask{task{w: p.w, m: p.w.mounts[0]}, p}
	if p.w.startMount(t.m); !p.w.ok() {
		return false
	}
	s, _, ctx := t.m.now()
	for _, f := range p.streams.kept() {
		if err := t.verifyStream(ctx, s, f); err != nil {
			p.w.fail("%s at rest: %v", f.name, err)
		}
	}
	if err := t.m.stop(); err != nil {
		p.w.fail("%s at rest: %v", t.m.name, err)
	}
	return p.w.ok()
}

// nothingLeaks checks that the table has only live slots, and that the disks hold exactly those.
func (p *poolRun) nothingLeaks() error {
	t := p.audit.observe()
	if t.LiveBlocks == 0 || len(t.Grants) > 0 ||
		slices.ContainsFunc(t.Segments, func(s *table.Segment) bool { return s.Dropped != "" }) {
		return fmt.Errorf("%d live blocks, %d dropped blocks, and the grants %v", t.LiveBlocks, t.DroppedBlocks, t.Grants)
	}
	for _, d := range p.remainingDisks() {
		listed, _ := p.audit.find(d)
		for part, slots := range p.audit.contents.written() {
			s := t.Segment(part.Segment)
			for n := range slots.All() {
				want := s != nil && s.IsLive(n) && s.Find(listed.ID, part.Shard) >= 0
				if got := d.hasSynced(part, n); got != want {
					return fmt.Errorf("%v holds slot %d of %v: %v, but the table says %v", d, n, part, got, want)
				}
			}
		}
	}
	return nil
}

// layoutsAreSettled checks that all data has one layout that the settings allow, with each shard on a node of its own.
func (p *poolRun) layoutsAreSettled() error {
	t := p.audit.observe()
	for _, s := range t.Segments {
		if s.Held() == "" {
			continue
		}
		widths := widthsOf(s.Copies)
		isSettled := len(widths) == 1 && widths[0] <= t.WidthMax() && len(s.Copies) == widths[0]+t.Spare()
		if !isSettled || spareShards(s.Copies, domainsIn(t)) != t.Spare() {
			return fmt.Errorf("with the settings %+v, segment %v has %v", t.Settings, s.ID, describeCopies(s))
		}
	}
	return nil
}
