package poolleader

import (
	"context"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/node/poolleader/healing"
	"dfs/pool/placement"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	writingFor      = 10 * time.Second // how long after a grant its writer counts as load
	busyPercent     = 80
	grantAttempts   = 4 // healing may close the chosen segment first
	grantsPerWriter = 256
)

// write is a writer's latest grant.
type write struct {
	writer blockstore.WriterID
	disks  []slot.DiskID
	at     time.Time
	index  uint64 // of the log at that time
}

// Grant implements poolpb.PoolServer.
func (s poolService) Grant(ctx context.Context, in *poolpb.GrantRequest) (*poolpb.GrantResponse, error) {
	session := blockstore.Session{Writer: blockstore.WriterID(in.Writer)}
	if copy(session.Token[:], in.Token) != len(session.Token) || in.Slots == 0 || len(in.FailedDisks) > listMax {
		return nil, errors.New(errors.KindInvalid, "the request for a grant is malformed")
	}
	t, err := s.settled(ctx, lateAfter)
	if err != nil {
		return nil, err
	}
	if t.Replica.View(func(s *blockstore.State, _ uint64) { err = s.Authenticate(session) }); err != nil {
		return nil, err
	}
	if err := t.granting.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer t.granting.Release(1)
	t.writes = slices.DeleteFunc(t.writes, func(w write) bool { return time.Since(w.at) > writingFor })
	out := t.granted(in)
	for attempt := 0; out == nil && attempt < grantAttempts; attempt++ {
		if err := t.grant(ctx, session, in); err != nil && !errors.Is(err, errors.KindAgain) {
			return nil, err
		}
		out = t.granted(in)
	}
	if out == nil || !hasSpareShard(out.Copies) {
		return nil, errors.New(errors.KindBusy, "the pool's disks are changing")
	}
	return out, nil
}

// hasSpareShard reports whether a grant's copies survive a failure. A disk may have been forgotten since the grant.
func hasSpareShard(copies []*poolpb.Location) bool {
	if len(copies) == 0 {
		return false
	}
	shard, _ := slot.ShardFrom(uint64(copies[0].Shard))
	return len(copies) > shard.Width()
}

// granted returns the requested grant if the table has it.
func (t *term) granted(in *poolpb.GrantRequest) (out *poolpb.GrantResponse) {
	t.view(func(tab *table.Table, _ uint64) {
		if g, ok := tab.Grant(in.Writer, in.Number); ok {
			s := tab.Segment(g.Segment)
			out = &poolpb.GrantResponse{Segment: uint64(s.ID), First: uint32(g.First), Count: uint32(g.Count), Index: s.Changed}
			for _, c := range s.Copies {
				at := locate(tab, c.Disk, false)
				at.Shard = uint32(c.Shard.Code())
				out.Copies = append(out.Copies, at)
			}
		}
	})
	return out
}

func (t *term) grant(ctx context.Context, session blockstore.Session, in *poolpb.GrantRequest) (err error) {
	var request placement.Request
	var next slot.SegmentID
	var index uint64
	t.view(func(tab *table.Table, applied uint64) {
		request, err = t.reports.request(tab, in)
		next, index = tab.NextSegment(), applied
	})
	if err != nil {
		return err
	}
	request.Previous, request.Others = t.writing(session.Writer)
	choice, ok := placement.Choose(request)
	if !ok && len(in.FailedDisks) > 0 {
		return errors.New(errors.KindBusy, "the pool disks that this writer reaches are full")
	} else if !ok {
		if hasFenced, err := t.fenceForGrant(ctx, in); hasFenced || err != nil {
			return err // without one, the caller tries again
		}
		t.recall(func(g table.Grant) bool { // idle writers may hold the last slots
			return g.Writer != in.Writer &&
				!slices.ContainsFunc(t.writes, func(w write) bool { return uint64(w.writer) == g.Writer })
		})
		return errors.New(errors.KindNoSpace, "the pool is full: remove files or snapshots, or run dfs disk add")
	}
	var changes []table.Change
	if choice.ID == 0 {
		choice.ID = next
		changes = append(changes, table.CreateSegment{Slots: choice.SegmentSlots, Width: choice.Width, Disks: choice.Disks})
	}
	t.writes = slices.DeleteFunc(t.writes, func(w write) bool { return w.writer == session.Writer })
	t.writes = slices.Insert(t.writes, 0, write{session.Writer, choice.Disks, time.Now(), index})
	return t.commit(ctx, session,
		append(changes, table.GrantSlots{Number: in.Number, Segment: choice.ID, Count: choice.Slots})...)
}

// writing returns the disks of a writer's last grant, and those of each other writer that is still at work: one that has
// just got a grant, or has sent a record in the newer half of the log since this writer's last grant.
func (t *term) writing(writer blockstore.WriterID) (previous []slot.DiskID, others [][]slot.DiskID) {
	t.Replica.View(func(s *blockstore.State, applied uint64) {
		var recent uint64
		if i := slices.IndexFunc(t.writes, func(w write) bool { return w.writer == writer }); i >= 0 {
			previous, recent = t.writes[i].disks, (t.writes[i].index+applied)/2
		}
		for _, w := range t.writes {
			info, live := s.Writer(w.writer)
			if w.writer != writer && live && (info.LastWrite >= recent || time.Since(w.at) < time.Second) {
				others = append(others, w.disks)
			}
		}
	})
	return previous, others
}

// request describes the disks and segments that a writer can use. While domains are down, segments get narrower,
// and then get fewer copies.
func (r *reportSet) request(tab *table.Table, in *poolpb.GrantRequest) (out placement.Request, err error) {
	if !enabled(tab) {
		return out, errNotEnabled()
	}
	held := 0
	for _, g := range tab.Grants {
		if g.Writer == in.Writer {
			held++
		}
	}
	if held >= grantsPerWriter {
		return out, errors.New(errors.KindBusy, "session %d has its limit of %d grants", in.Writer, grantsPerWriter)
	}
	disks, domains := r.conditions(tab), map[string]bool{}
	for _, d := range tab.Disks {
		c, report := disks[d.ID], r.disks[d.ID]
		// After a failed Put, a late report suggests that the whole node is down.
		failed := slices.Contains(in.FailedDisks, uint64(d.ID)) || len(in.FailedDisks) > 0 &&
			time.Since(report.at) > lateAfter
		if c.Working && tab.Uses(d) && !failed {
			domains[tab.DomainOf(d)] = true
			out.Disks = append(out.Disks, placement.Disk{ID: d.ID, Domain: tab.DomainOf(d), Size: c.Size,
				Free: c.ForNewData(), Busy: report.BusyPercent >= busyPercent, Slow: report.lags()})
		}
	}
	if len(domains) < table.CopiesMin {
		return out, errors.New(errors.KindBusy, "the pool has fewer than %d %s", table.CopiesMin, workingDomains(tab.Settings))
	}
	out.Scheme = healing.SchemeOf(tab.Settings).On(len(domains))
	out.Slots = int(min(in.Slots, slot.PerSegment))
	if tab.Zeros > 0 && !in.Promised {
		slots, _ := vacant(tab, disks)
		spare := minus(slots*slot.PieceBlocks, tab.Zeros) / slot.PieceBlocks
		out.Slots = int(min(uint64(out.Slots), spare))
	}
	out.Segments = len(tab.Segments)
	for _, id := range tab.OpenSegments {
		if s := tab.Segment(id); tab.Writable(s) {
			open := placement.Segment{ID: id, Width: s.Copies[0].Shard.Width(), Disks: make([]slot.DiskID, len(s.Copies))}
			for i, c := range s.Copies {
				open.Disks[i] = c.Disk
			}
			out.Open = append(out.Open, open)
		}
	}
	return out, nil
}

func errNotEnabled() error {
	return errors.New(errors.KindNotSupported, "this cluster has no pool: run dfs pool enable")
}

// recall asks the writers of the wanted grants to end all their grants.
func (t *term) recall(wanted func(table.Grant) bool) {
	if writers := t.holders(wanted); len(writers) > 0 {
		_ = t.Sessions.RecallGrants(writers) // fails only between terms, and each leader repeats open recalls
	}
}

// holders returns the writers of those wanted grants that have unused slots.
func (t *term) holders(wanted func(table.Grant) bool) (writers []blockstore.WriterID) {
	t.view(func(tab *table.Table, _ uint64) {
		for _, g := range tab.Grants {
			if wanted(g) && tab.Segment(g.Segment).Granted.Intersect(slot.Range(g.First, g.First+g.Count)) != "" {
				writers = append(writers, blockstore.WriterID(g.Writer))
			}
		}
	})
	return writers
}
