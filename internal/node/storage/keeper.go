package storage

import (
	"log/slog"
	"maps"
	"slices"
	"sync"

	"dfs/internal/base/chans"
	"dfs/internal/pool/disk"
	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
	"dfs/internal/wire/poolpb"
)

// keeper keeps one open disk equal to the table. Its goroutines check, pull, scrub, and test the disk's speed.
type keeper struct {
	drive *drive
	disk  *disk.Disk
	id    slot.DiskID
	log   *slog.Logger
	pacer *pacer // of the work that only reads this disk

	wakeChecks, wakePulls chan struct{}

	mu    sync.Mutex
	speed speed
	agenda
}

// agenda is what a keeper knows of the table, and what is left to do.
type agenda struct {
	listed    bool // copies has all that the table lists on this disk
	copies    map[slot.SegmentID]*listedCopy
	repairs   map[slot.SegmentID]*repair
	strays    map[slot.SegmentID]*poolpb.StrayCopy
	discards  map[slot.SegmentID][]slot.Stamp // the orders that are not done
	discarded map[order]bool                  // all orders; true: done, and to be reported

	urgent, routine queue // of segments to check
	checking        bool
}

type order struct {
	segment slot.SegmentID
	id      slot.Stamp
}

// listedCopy is a copy that the table lists on this disk. A copy with a new id gets a new listedCopy.
type listedCopy struct {
	*table.Copy
	segment *table.Segment
	round   uint64   // in which the leader last sent the segment
	suspect slot.Set // to be verified by the next check
	pulled  bool     // a pull has ended
}

func newKeeper(d *drive, opened *disk.Disk) *keeper {
	id := opened.Label().ID
	k := &keeper{drive: d, disk: opened, id: id, log: d.service.opt.Log.With("disk", id),
		pacer: d.service.traffic.newPacer(), wakeChecks: make(chan struct{}, 1), wakePulls: make(chan struct{}, 1)}
	k.suspend()
	return k
}

// suspend empties the agenda. The disk takes no writes until it is listed again.
func (k *keeper) suspend() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.agenda = agenda{copies: map[slot.SegmentID]*listedCopy{}, repairs: map[slot.SegmentID]*repair{},
		strays: map[slot.SegmentID]*poolpb.StrayCopy{}, discards: map[slot.SegmentID][]slot.Stamp{},
		discarded: map[order]bool{}}
}

func (k *keeper) isListed() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.listed
}

// lookup returns a snapshot of a listed copy.
func (k *keeper) lookup(segment slot.SegmentID) (listedCopy, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if c := k.copies[segment]; c != nil {
		return *c, true
	}
	return listedCopy{}, false
}

// list takes in segments of the table, and schedules a check where the disk may have to change.
func (k *keeper) list(segments []*table.Segment, round uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range segments {
		i := slices.IndexFunc(s.Copies, func(c table.Copy) bool { return c.Disk == k.id })
		if i < 0 {
			k.unlist(s.ID)
			continue
		}
		own, c := &s.Copies[i], k.copies[s.ID]
		switch {
		case c == nil || c.ID != own.ID:
			// The summary may list a damaged slot: a crash can lose the correction, and a stray is never scrubbed.
			c = &listedCopy{suspect: own.Missing}
			if own.Pending {
				c.suspect = s.Held()
			}
			k.copies[s.ID] = c
			delete(k.repairs, s.ID)
			delete(k.strays, s.ID)
			k.schedule(s.ID, k.listed || !own.Complete())
		case *c.Copy != *own || c.segment.Free != s.Free || c.segment.Held() != s.Held():
			k.schedule(s.ID, true)
		}
		if r := k.repairs[s.ID]; r != nil && !slices.Equal(c.segment.Copies, s.Copies) {
			k.retryNow(r)
		}
		c.Copy, c.segment, c.round = own, s, round
	}
}

// unlist needs mu.
func (k *keeper) unlist(segment slot.SegmentID) {
	if k.copies[segment] != nil {
		delete(k.copies, segment)
		delete(k.repairs, segment)
		k.schedule(segment, true)
	}
}

// endListing follows a round in which the leader has sent all segments.
func (k *keeper) endListing(round uint64) {
	stored := slices.Sorted(maps.Keys(k.disk.Copies()))
	k.mu.Lock()
	defer k.mu.Unlock()
	k.listed = true
	for segment, c := range k.copies {
		if c.round != round {
			k.unlist(segment)
		}
	}
	for _, segment := range stored {
		if k.copies[segment] == nil && k.strays[segment] == nil {
			k.schedule(segment, false)
		}
	}
}

// order takes in the leader's orders to discard, after the leader has heard of those that were reported as done.
func (k *keeper) order(reported, orders []*poolpb.CopyName) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, name := range orders {
		o := order{slot.SegmentID(name.Segment), stampFromWire(name.Id)}
		if _, known := k.discarded[o]; known || name.Disk != uint64(k.id) {
			continue
		}
		if c := k.copies[o.segment]; c != nil && c.ID.Compare(o.id) <= 0 {
			k.unlist(o.segment)
		}
		k.discarded[o] = false
		k.discards[o.segment] = append(k.discards[o.segment], o.id)
		k.schedule(o.segment, true)
	}
	for _, name := range reported {
		if name.Disk == uint64(k.id) {
			delete(k.discarded, order{slot.SegmentID(name.Segment), stampFromWire(name.Id)})
		}
	}
}

// schedule needs mu.
func (k *keeper) schedule(segment slot.SegmentID, urgent bool) {
	if urgent {
		k.urgent.push(segment)
	} else {
		k.routine.push(segment)
	}
	chans.Wake(k.wakeChecks)
}

// recheck schedules a check that also verifies the suspect slots.
func (k *keeper) recheck(segment slot.SegmentID, suspect slot.Set) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if c := k.copies[segment]; c != nil {
		c.suspect = c.suspect.Union(suspect)
	}
	k.schedule(segment, true)
}

// backlog counts the copies with work left. A repair that has failed waits for a source, and is not counted.
func (k *keeper) backlog() uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	n := len(k.urgent.order) + len(k.routine.order)
	if k.checking || !k.listed {
		n++
	}
	for _, r := range k.repairs {
		if r.retryAt.IsZero() {
			n++
		}
	}
	return uint64(n)
}

func (k *keeper) name(segment slot.SegmentID, id slot.Stamp) *poolpb.CopyName {
	return &poolpb.CopyName{Disk: uint64(k.id), Segment: uint64(segment), Id: stampToWire(id)}
}

// addNews adds what the table does not show yet to a report.
func (k *keeper) addNews(req *poolpb.ReportRequest) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for segment, r := range k.repairs {
		c := k.copies[segment]
		missing := r.missing.Minus(c.segment.Free)
		if r.reportable && (c.Pending || c.Missing != missing) && len(req.Copies) < reportListMax {
			req.Copies = append(req.Copies, &poolpb.CopyReport{Copy: k.name(segment, c.ID), Missing: []byte(missing)})
		}
	}
	for _, stray := range k.strays {
		if len(req.Strays) < reportListMax {
			req.Strays = append(req.Strays, stray)
		}
	}
	for o, done := range k.discarded {
		if done && len(req.Discarded) < reportListMax {
			req.Discarded = append(req.Discarded, k.name(o.segment, o.id))
		}
	}
}

// queue is a FIFO without duplicates.
type queue struct {
	order []slot.SegmentID
	has   map[slot.SegmentID]bool
}

func (q *queue) push(segment slot.SegmentID) {
	if q.has == nil {
		q.has = map[slot.SegmentID]bool{}
	}
	if !q.has[segment] {
		q.order, q.has[segment] = append(q.order, segment), true
	}
}

func (q *queue) pop() (segment slot.SegmentID, ok bool) {
	if len(q.order) == 0 {
		*q = queue{}
		return 0, false
	}
	segment, q.order = q.order[0], q.order[1:]
	delete(q.has, segment)
	return segment, true
}
