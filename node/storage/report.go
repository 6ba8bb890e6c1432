package storage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/internal/base/retry"
	"dfs/internal/base/version"
	"dfs/internal/wire/poolpb"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	reportEvery   = time.Second
	reportGap     = 2 * time.Millisecond // at least, between two rounds
	reportTimeout = 3 * time.Second
	reportListMax = 1024
	warnAfter     = 10 * time.Second // without a reply
)

// reporter exchanges reports with the leader. A round is one report, and the requests for the reply's further pages.
type reporter struct {
	service  *Service
	instance uint64
	wake     chan struct{}

	newest slot.Stamp // of any page; an older reply comes from a deposed leader
	term   uint64
	resync bool // the next round asks for all segments

	// Service.mu guards the rest.
	stamp     slot.Stamp // the keepers have all changes up to this
	rounds    uint64     // that have succeeded
	replied   chan struct{}
	locations map[slot.DiskID]pool.Location
	leader    leaderState
	home      string // of the pool, or ""
	contact   time.Time
	err       error
}

// participant is a drive as it was when a round began.
type participant struct {
	record
	drive  *drive
	keeper *keeper // nil if the disk is closed or refused
}

// notify asks for a round at once.
func (r *reporter) notify() { chans.Wake(r.wake) }

// await asks for rounds until done returns true. It calls done under Service.mu.
func (r *reporter) await(ctx context.Context, done func() bool) error {
	s := r.service
	for {
		s.mu.Lock()
		ok, replied, err := done(), r.replied, r.err
		s.mu.Unlock()
		if ok {
			return nil
		}
		if ended := cmp.Or(ctx.Err(), s.ctx.Err()); ended != nil {
			return errors.New(errors.KindUnavailable, "node %s has no reply from the leader: %w", s.opt.Node, cmp.Or(err, ended))
		}
		r.notify()
		select {
		case <-replied:
		case <-ctx.Done():
		case <-s.ctx.Done():
		}
	}
}

// refresh is await, but also returns after a round that began after the call.
func (r *reporter) refresh(ctx context.Context, done func() bool) error {
	var last uint64
	return r.await(ctx, func() bool {
		last = cmp.Or(last, r.rounds+2)
		return done() || r.rounds >= last
	})
}

// catchUp returns once the keepers have all that was committed before the call.
func (r *reporter) catchUp(ctx context.Context, wait time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	return r.refresh(ctx, func() bool { return false })
}

func (r *reporter) run(ctx context.Context) {
	s := r.service
	backoff, quietUntil := retry.Backoff{Min: 20 * time.Millisecond, Max: reportEvery}, time.Now().Add(warnAfter)
	for retry.Sleep(ctx, reportGap) == nil {
		var due <-chan time.Time
		if s.opt.Storage || r.rounds > 0 || len(s.Reports()) > 0 {
			err := r.round(ctx)
			s.mu.Lock()
			r.err = err
			s.mu.Unlock()
			if err != nil {
				if ctx.Err() == nil && time.Now().After(quietUntil) {
					s.opt.Log.Warn("cannot report the pool disks to the leader", "error", err)
					quietUntil = time.Now().Add(time.Minute)
				}
				_ = backoff.Wait(ctx) // the loop checks ctx
				continue
			}
			backoff.Reset()
			due, quietUntil = time.After(reportEvery), time.Now().Add(warnAfter)
		}
		select {
		case <-due:
		case <-r.wake:
		case <-ctx.Done():
		}
	}
}

func (r *reporter) request() (req *poolpb.ReportRequest, drives []participant) {
	s := r.service
	req = &poolpb.ReportRequest{Node: s.opt.Node, Address: s.opt.Address, Storage: s.opt.Storage,
		Version: version.Current(), Features: s.opt.Features, Instance: r.instance}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drives {
		if d.id == 0 {
			continue
		}
		req.Disks = append(req.Disks, d.report())
		drives = append(drives, participant{d.record(), d, d.keeper})
		if d.keeper != nil && d.refusal == "" {
			d.keeper.addNews(req)
			r.resync = r.resync || !d.keeper.isListed()
		}
	}
	if !r.resync && r.rounds > 0 {
		req.Since = stampToWire(r.stamp)
	}
	return req, drives
}

func (r *reporter) round(ctx context.Context) error {
	req, drives := r.request()
	reply, term, err := r.call(ctx, req)
	if err != nil {
		return err
	}
	stamp := stampFromWire(reply.Stamp)
	r.service.mu.Lock()
	r.leader = leaderState{recovery: recoveryOf(reply), term: term, timeline: stamp.Timeline}
	r.home = reply.Home
	r.service.mu.Unlock()
	whole := req.Since == nil || stamp.Timeline != r.stamp.Timeline
	for {
		if err := r.apply(req, reply, drives); err != nil {
			return err
		}
		if reply.Next == 0 {
			break
		}
		req.After, req.Copies, req.Strays, req.Discarded = reply.Next, nil, nil, nil
		if reply, _, err = r.call(ctx, req); err != nil {
			return err
		}
	}
	for _, d := range drives {
		if whole && d.keeper != nil {
			d.keeper.endListing(r.rounds)
			r.notify() // the disk's backlog is known now
		}
	}
	r.resync, r.term = !whole && term != r.term, term
	r.service.mu.Lock()
	defer r.service.mu.Unlock()
	r.rounds++
	close(r.replied)
	r.stamp, r.contact, r.replied = stamp, time.Now(), make(chan struct{})
	return nil
}

func (r *reporter) call(ctx context.Context, req *poolpb.ReportRequest) (*poolpb.ReportResponse, uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	reply, term, err := r.service.opt.Cluster.Report(ctx, req)
	if err != nil {
		return nil, 0, err
	}
	if err := checkAge(reply); err != nil {
		return nil, 0, err
	}
	stamp := stampFromWire(reply.Stamp)
	if stamp.Compare(r.newest) < 0 {
		return nil, 0, errors.New(errors.KindNotReached, "the leader's table is older than this node's")
	}
	r.newest = stamp
	r.service.traffic.clock.follow(reply.UnixNanos)
	return reply, term, nil
}

// apply passes one page of a reply to the keepers.
func (r *reporter) apply(req *poolpb.ReportRequest, reply *poolpb.ReportResponse, drives []participant) error {
	segments := make([]*table.Segment, len(reply.Segments))
	for i, b := range reply.Segments {
		reader := &fields.Reader{Rest: b}
		if segments[i] = table.ReadSegment(reader); reader.Bad {
			return errors.New(errors.KindTooNew, "the leader sent a segment that this release cannot decode")
		}
		segments[i].Dropped = "" // a copy holds dropped slots like live ones, so the bitmap would only take memory
	}
	moved, shrunk := r.setLocations(reply.Disks)
	if err := r.applyVerdicts(drives, reply); err != nil {
		return err
	}
	for _, d := range drives {
		if d.keeper != nil {
			d.keeper.followAge(reply)
			d.keeper.follow(reply)
			d.keeper.list(segments, r.rounds)
			d.keeper.order(req.Discarded, reply.Discards)
			if shrunk {
				d.keeper.offerDiscarded()
			}
			if moved {
				d.keeper.retryPulls()
			}
		}
	}
	return nil
}

func (r *reporter) setLocations(list []*poolpb.Location) (changed, shrunk bool) {
	locations := make(map[slot.DiskID]pool.Location, len(list))
	for _, l := range list {
		id := slot.DiskID(l.Disk)
		locations[id] = pool.Location{Disk: id, Node: l.Node, Address: l.Address, Down: l.Down}
	}
	r.service.mu.Lock()
	defer r.service.mu.Unlock()
	for id := range r.locations {
		if _, stays := locations[id]; !stays {
			shrunk = true
		}
	}
	changed, r.locations = !maps.Equal(r.locations, locations), locations
	return changed, shrunk
}

// applyVerdicts remembers the disks that the leader accepts, and takes the others out of use.
func (r *reporter) applyVerdicts(drives []participant, reply *poolpb.ReportResponse) error {
	s := r.service
	var accepted []record
	for i := range drives {
		d := &drives[i]
		reason, forgotten := refusalOf(d.record, reply)
		s.setRefusal(d, reason)
		if reason == "" {
			accepted = append(accepted, d.record)
		} else if d.keeper != nil {
			d.keeper.suspend()
			d.keeper = nil
		}
		if forgotten {
			if err := s.forget(d); err != nil {
				return err
			}
		}
	}
	return s.memory.remember(accepted...)
}

// refusalOf returns no reason for a disk that the leader accepts.
func refusalOf(d record, reply *poolpb.ReportResponse) (reason string, forgotten bool) {
	for _, refusal := range reply.Refusals {
		if refusal.Disk == uint64(d.ID) {
			return cmp.Or(refusal.Reason, "the leader refuses it"), refusal.Forgotten
		}
	}
	if len(reply.Clusters) > 0 && !slices.Contains(reply.Clusters, d.Cluster) {
		return fmt.Sprintf("it belongs to another cluster, %q, which may need its data; check that the right disk is mounted, "+
			"or choose another one", d.Cluster), false
	}
	return "", false
}

func (s *Service) setRefusal(d *participant, reason string) {
	s.mu.Lock()
	news := d.drive.id == d.ID && d.drive.refusal != reason // the drive may have found another disk meanwhile
	if news {
		d.drive.refusal = reason
	}
	s.mu.Unlock()
	if news && reason != "" {
		s.opt.Log.Warn("a pool disk is out of use", "disk", d.ID, "path", d.Path, "because", reason)
	}
}

// forget closes a disk for good. During an Add it does nothing, and the leader repeats its refusal.
func (s *Service) forget(d *participant) error {
	select {
	case s.changing <- struct{}{}:
		defer func() { <-s.changing }()
	default:
		return nil
	}
	if err := s.memory.retire(d.record); err != nil {
		return err
	}
	for _, current := range s.find(func(other *drive) bool { return other.id == d.ID && other.path == d.Path }) {
		s.remove(current)
	}
	return nil
}

func stampToWire(s slot.Stamp) *poolpb.Stamp {
	return &poolpb.Stamp{Generation: uint32(s.Timeline), Index: s.Index}
}

func stampFromWire(s *poolpb.Stamp) slot.Stamp {
	return slot.Stamp{Timeline: slot.Timeline(s.GetGeneration()), Index: s.GetIndex()}
}
