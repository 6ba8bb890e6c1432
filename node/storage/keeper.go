package storage

import (
	"log/slog"
	"maps"
	"slices"
	"sync"

	"dfs/internal/base/chans"
	"dfs/internal/wire/poolpb"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// keeper keeps one open disk equal to the table. Its goroutines check, erase, pull, scrub, and test the disk's speed.
type keeper struct {
	drive *drive
	disk  *disk.Disk
	id    slot.DiskID
	log   *slog.Logger
	pacer *pacer // of the work that only reads this disk

	driveNames []string // see disk.Disk.Drives

	wakeChecks, wakeErasures, wakePulls, wakeScrubs chan struct{}

	mu         sync.Mutex
	speed      speed
	frontier   slot.Frontier // of the disk when it was opened, and of the replies since
	storeIsOld bool          // nothing is erased
	marked     slot.Timeline // of the last mark of an old store, or 0
	agenda
}

// agenda is what a keeper knows of the table, and what is left to do.
type agenda struct {
	listed    bool       // copies has all that the table lists on this disk
	stamp     slot.Stamp // of the leader's last reply
	draining  bool
	limit     *poolpb.EraseLimit // of that reply; nil without a standby
	copies    map[slot.Part]*listedCopy
	repairs   map[slot.Part]*repair
	erasures  map[slot.Part]*erasure
	silence   silence
	unlisted  map[slot.Part]*poolpb.StrayCopy
	discards  map[slot.Part][]slot.Stamp // the orders that are not done
	discarded map[order]bool             // all orders; true: done, and to be reported

	urgent, routine queue // of parts to check
	checking        bool
}

type order struct {
	part slot.Part
	id   slot.Stamp
}

// listedCopy is a copy that the table lists on this disk. A copy with a new id gets a new listedCopy.
type listedCopy struct {
	*table.Copy
	segment *table.Segment
	round   uint64   // in which the leader last sent the part
	suspect slot.Set // to be verified by the next check
	pulled  bool     // a pull has ended
}

func (c listedCopy) part() slot.Part { return slot.Part{Segment: c.segment.ID, Shard: c.Shard} }

func newKeeper(d *drive, opened *disk.Disk, frontier slot.Frontier) *keeper {
	id := opened.Label().ID
	k := &keeper{drive: d, disk: opened, id: id, frontier: frontier, log: d.service.opt.Log.With("disk", id),
		pacer: d.service.traffic.newPacer(), wakeChecks: make(chan struct{}, 1), wakePulls: make(chan struct{}, 1),
		wakeScrubs: make(chan struct{}, 1), wakeErasures: make(chan struct{}, 1), driveNames: opened.Drives()}
	k.suspend()
	return k
}

// suspend empties the agenda. The disk takes no writes until it is listed again.
func (k *keeper) suspend() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.agenda = agenda{copies: map[slot.Part]*listedCopy{}, repairs: map[slot.Part]*repair{},
		unlisted: map[slot.Part]*poolpb.StrayCopy{}, discards: map[slot.Part][]slot.Stamp{},
		discarded: map[order]bool{}, erasures: map[slot.Part]*erasure{}}
}

func (k *keeper) isListed() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.listed
}

// lookup returns a snapshot of a listed copy.
func (k *keeper) lookup(part slot.Part) (listedCopy, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if c := k.copies[part]; c != nil {
		return *c, true
	}
	return listedCopy{}, false
}

// follow takes in the stamp of a reply, before its segments. A recovery voids what the old cluster has given up.
func (k *keeper) follow(reply *poolpb.ReportResponse) {
	k.mu.Lock()
	defer k.mu.Unlock()
	stamp := stampFromWire(reply.Stamp)
	if stamp.Timeline != k.stamp.Timeline {
		for part := range k.erasures {
			k.cancelErasure(part)
		}
	}
	k.stamp = stamp
	k.draining = slices.Contains(reply.Draining, uint64(k.id))
	if k.limit != nil {
		chans.Wake(k.wakeErasures)
	}
	k.limit = reply.EraseLimit
}

// list takes in segments of the table, and schedules a check where the disk may have to change.
func (k *keeper) list(segments []*table.Segment, round uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range segments {
		for shard := range slot.Shards() {
			part := slot.Part{Segment: s.ID, Shard: shard}
			if i := s.Find(k.id, shard); i >= 0 {
				k.listCopy(part, s, &s.Copies[i], round)
			} else {
				k.unlist(part)
			}
		}
	}
}

// listCopy needs mu.
func (k *keeper) listCopy(part slot.Part, s *table.Segment, own *table.Copy, round uint64) {
	c := k.copies[part]
	switch {
	case c == nil || c.ID != own.ID:
		// The summary may list a damaged slot: a crash can lose the correction, and an unlisted copy is never scrubbed.
		c = &listedCopy{suspect: own.Missing}
		if own.Pending {
			c.suspect = s.Held()
		}
		k.copies[part] = c
		delete(k.repairs, part)
		delete(k.unlisted, part)
		delete(k.erasures, part)
		k.schedule(part, k.listed || !own.Complete())
	case *c.Copy != *own || c.segment.Free != s.Free || c.segment.Held() != s.Held():
		k.schedule(part, true)
	}
	if r := k.repairs[part]; r != nil && !slices.Equal(c.segment.Copies, s.Copies) {
		k.retryNow(r)
	}
	c.Copy, c.segment, c.round = own, s, round
}

// unlist needs mu.
func (k *keeper) unlist(part slot.Part) {
	if k.copies[part] != nil {
		delete(k.copies, part)
		delete(k.repairs, part)
		k.schedule(part, true)
	}
}

// endListing follows a round in which the leader has sent all segments.
func (k *keeper) endListing(round uint64) {
	stored := slices.SortedFunc(maps.Keys(k.disk.Copies()), slot.Part.Compare)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.listed = true
	chans.Wake(k.wakeScrubs)
	for part, c := range k.copies {
		if c.round != round {
			k.unlist(part)
		}
	}
	for part, e := range k.erasures {
		if e.problem != "" { // another leader may decide otherwise
			k.cancelErasure(part)
		}
	}
	for _, part := range stored {
		if k.copies[part] == nil && k.unlisted[part] == nil {
			k.schedule(part, false)
		}
	}
}

// order takes in the leader's orders to discard, after the leader has heard of those that were reported as done.
func (k *keeper) order(reported, orders []*poolpb.CopyName) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, name := range orders {
		o, isOwn := k.orderFromWire(name)
		if _, known := k.discarded[o]; known || !isOwn {
			continue
		}
		if c := k.copies[o.part]; c != nil && c.ID.Compare(o.id) <= 0 {
			k.unlist(o.part)
		}
		k.discarded[o] = false
		k.discards[o.part] = append(k.discards[o.part], o.id)
		k.schedule(o.part, true)
	}
	for _, name := range reported {
		if o, isOwn := k.orderFromWire(name); isOwn {
			delete(k.discarded, o)
		}
	}
}

func (k *keeper) orderFromWire(name *poolpb.CopyName) (_ order, isOwn bool) {
	shard, valid := slot.ShardFrom(uint64(name.Shard))
	part := slot.Part{Segment: slot.SegmentID(name.Segment), Shard: shard}
	return order{part, stampFromWire(name.Id)}, valid && name.Disk == uint64(k.id)
}

// schedule needs mu.
func (k *keeper) schedule(part slot.Part, urgent bool) {
	if urgent {
		k.urgent.push(part)
	} else {
		k.routine.push(part)
	}
	chans.Wake(k.wakeChecks)
}

// recheck schedules a check that also verifies the suspect slots.
func (k *keeper) recheck(part slot.Part, suspect slot.Set) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if c := k.copies[part]; c != nil {
		c.suspect = c.suspect.Union(suspect)
	}
	k.schedule(part, true)
}

// backlog counts the copies with work left. A repair that has failed waits for a source, and is not counted.
// The first scrub of a clone counts too, so the leader does not call that disk checked.
func (k *keeper) backlog() uint64 {
	cloned := k.disk.Status().Scrub.Cloned // before the queues, in which the scrub leaves the damage that it has found
	k.mu.Lock()
	defer k.mu.Unlock()
	n := len(k.urgent.order) + len(k.routine.order)
	if k.checking || !k.listed || cloned || k.isErasing() {
		n++
	}
	for _, r := range k.repairs {
		if r.retryAt.IsZero() {
			n++
		}
	}
	return uint64(n)
}

func (k *keeper) name(part slot.Part, id slot.Stamp) *poolpb.CopyName {
	return &poolpb.CopyName{Disk: uint64(k.id), Segment: uint64(part.Segment), Shard: uint32(part.Shard.Code()),
		Id: stampToWire(id)}
}

// addNews adds what the table does not show yet to a report.
func (k *keeper) addNews(req *poolpb.ReportRequest) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for part, r := range k.repairs {
		c := k.copies[part]
		missing := r.missing.Minus(c.segment.Free)
		if r.reportable && (c.Pending || c.Missing != missing) && len(req.Copies) < reportListMax {
			req.Copies = append(req.Copies, &poolpb.CopyReport{Copy: k.name(part, c.ID), Missing: []byte(missing)})
		}
	}
	for _, unlisted := range k.unlisted {
		if len(req.Strays) < reportListMax {
			req.Strays = append(req.Strays, unlisted)
		}
	}
	needsSpace := k.needsSpace()
	for o, done := range k.discarded {
		if done && !k.isUnderWay(k.erasures[o.part], needsSpace) && len(req.Discarded) < reportListMax {
			req.Discarded = append(req.Discarded, k.name(o.part, o.id))
		}
	}
}

// queue is a FIFO without duplicates.
type queue struct {
	order []slot.Part
	has   map[slot.Part]bool
}

func (q *queue) push(part slot.Part) {
	if q.has == nil {
		q.has = map[slot.Part]bool{}
	}
	if !q.has[part] {
		q.order, q.has[part] = append(q.order, part), true
	}
}

func (q *queue) pop() (part slot.Part, ok bool) {
	if len(q.order) == 0 {
		*q = queue{}
		return part, false
	}
	part, q.order = q.order[0], q.order[1:]
	delete(q.has, part)
	return part, true
}
