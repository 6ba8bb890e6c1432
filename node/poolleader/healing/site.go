package healing

import (
	"cmp"
	"slices"

	"dfs/internal/base/fields"
)

// fit says when disks can take a new layout. Both layouts need room until the new one is complete.
type fit int

const (
	fitsNot   fit = iota
	fitsLater     // after the pulls and conversions that are under way
	fitsNow
)

// site is the disks for a conversion.
type site struct {
	from, to layout
	disks    []*disk // by the index of their shard
	fit      fit
}

// offer is what one failure domain can do for a conversion.
type offer struct {
	disk     *disk // its best one
	fit      fit   // of that disk
	diskRoom int64 // afterwards
	room     int64 // of all its disks
}

// findSite chooses the domains with the most room, as for new data. The old layout's room counts as free.
func (p *planner) findSite(from, to layout, spare int) site {
	s := site{from: from, to: to}
	shards := to.width + spare
	switch {
	case spare < 1 || shards > p.WorkingDomains:
		return s
	case !p.maySearch() || p.awaitsSilentDisk: // a silent disk may be part of a better site
		s.fit = fitsLater
		return s
	}
	p.searches += len(p.list)
	offers := slices.DeleteFunc(p.offers(s, shards), func(o offer) bool { return o.fit == fitsNot })
	if len(offers) < shards {
		return s
	}
	slices.SortStableFunc(offers, offer.compare)
	offers = offers[:shards]
	s.fit = slices.MinFunc(offers, func(a, b offer) int { return cmp.Compare(a.fit, b.fit) }).fit
	// Readers use only the data shards, so the indexes rotate between segments.
	slices.SortFunc(offers, func(a, b offer) int { return cmp.Compare(a.disk.ID, b.disk.ID) })
	for i := range offers {
		s.disks = append(s.disks, offers[(i+int(uint16(to.ID)))%shards].disk)
	}
	return s
}

// offers returns one offer for each domain that takes copies.
func (p *planner) offers(s site, shards int) (offers []offer) {
	gains := uint64(shards)*s.to.diskBlocks() < uint64(len(s.from.Copies))*s.from.diskBlocks()
	for _, d := range p.list {
		if !d.takesCopies() {
			continue
		}
		room := d.spare() + int64(d.relief+d.repaid+s.freedOn(d))
		o := offer{disk: d, fit: s.fitOn(d, gains || p.relievesDomain(s, d)), diskRoom: room, room: room}
		i := slices.IndexFunc(offers, func(other offer) bool { return other.disk.domain == d.domain })
		if i < 0 {
			offers = append(offers, o)
			continue
		}
		o.room += offers[i].room
		offers[i].room = o.room
		if cmp.Or(cmp.Compare(o.fit, offers[i].fit), cmp.Compare(o.diskRoom, offers[i].diskRoom)) > 0 {
			offers[i] = o
		}
	}
	return offers
}

// relievesDomain reports whether a switch frees more in a disk's domain than the new layout takes there. Such a
// conversion counts as gaining space, or a full box could not begin to share its data with a second one.
func (p *planner) relievesDomain(s site, d *disk) bool {
	if !p.table.Switching {
		return false
	}
	var freed uint64
	for _, c := range s.from.Copies {
		if s.from.has(c) && p.diskOf(c).domain == d.domain {
			freed += s.from.diskBlocks()
		}
	}
	return freed > s.to.diskBlocks()
}

// compare puts the better offer first. It is better to wait for a roomy domain than to strand its room.
func (a offer) compare(b offer) int {
	return cmp.Or(cmp.Compare(fields.Bit(a.disk.Slow), fields.Bit(b.disk.Slow)), cmp.Compare(b.room, a.room))
}

// freedOn returns what the old layout takes on a disk.
func (s site) freedOn(d *disk) (blocks uint64) {
	for _, c := range s.from.Copies {
		if c.Disk == d.ID {
			blocks += s.from.diskBlocks()
		}
	}
	return blocks
}

// fitOn judges one disk. Every conversion may borrow the disk's margin. One that gains space overall may also end inside
// the margin, or a full pool could convert nothing. But it must leave the room that this disk's own data needs for its
// conversion, which gives the margin back.
func (s site) fitOn(d *disk, gains bool) fit {
	needed, freed := s.to.diskBlocks(), s.freedOn(d)
	now, atEnd := d.Free+d.Margin, d.Free+d.relief+freed
	if gains {
		atEnd += d.Margin
	}
	var kept uint64
	if gains && freed < needed {
		kept = d.workingRoom
	}
	switch {
	case d.Overbooked, atEnd < needed+kept, now+d.relief < needed:
		return fitsNot
	case now < needed || d.saturated():
		return fitsLater
	}
	return fitsNow
}

// freeAfter returns the room for new data that one of the site's disks has after the conversion.
func (s site) freeAfter(d *disk) uint64 {
	free := d.ForNewData() + s.freedOn(d)
	return free - min(free, s.to.diskBlocks())
}
