package healing

import (
	"slices"
	"time"

	"dfs/pool/placement"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	// NarrowAfter outlasts a night, a weekend and the delivery of a new disk.
	NarrowAfter = 72 * time.Hour
	// keptFraction of the usable space is the room at which narrowing stops.
	keptFraction = 10
	// postponedMax bounds the searches of one plan that find only busy disks for a narrower layout.
	postponedMax = 256
)

// Narrowing is the decision to narrow, or the countdown to that decision. It outlives a plan and a leader.
type Narrowing struct {
	// Domains is not 0 once narrowing has started. The decision holds only while exactly so many domains take copies, so
	// a further outage gets a countdown of its own.
	Domains int `json:"nodes"`
	// Left is the time until narrowing starts, or 0 if no countdown runs.
	Left time.Duration `json:"left_nanoseconds"`
}

// After returns what n becomes once a plan has held for the elapsed time. A new countdown has the length wait.
func (n Narrowing) After(plan Plan, elapsed, wait time.Duration) Narrowing {
	// A segment with grants may have no data yet. It leaves its dead disk only while narrowing recalls those grants.
	isHealed := plan.HealBlocks == plan.LostBlocks && len(plan.Urgent) == 0
	if isHealed || plan.WorkingDomains > n.Domains {
		n.Domains = 0
	}
	mayBeExposed := plan.awaitsSilentDisk || plan.hasUnreachableData // as after an election, or in a second outage
	switch {
	case plan.ExposedBlocks == 0 && mayBeExposed: // the countdown pauses
	case plan.ExposedBlocks == 0:
		n.Left = 0
	case n.Left == 0:
		n.Left = wait
	case n.Left > elapsed:
		n.Left -= elapsed
	default:
		n = Narrowing{Domains: plan.WorkingDomains}
	}
	return n
}

// narrow is for a short layout whose next copy no disk can take. A narrower layout needs fewer domains, and more space.
// It reports whether the segment will be converted without a change of the disks.
func (p *planner) narrow(l layout, staying []table.Copy) bool {
	if l.width == 1 || !l.isNarrowest() || p.table.Recovered || !l.Decodes(p.isGood) {
		return false
	}
	switch {
	case slices.ContainsFunc(l.Copies, p.isDraining):
		return p.narrowForDrain(l)
	case p.narrowing.Domains != p.WorkingDomains:
		p.awaitDisk(l, staying)
		return false
	}
	return p.narrowWithinRoom(l)
}

func (p *planner) isDraining(c table.Copy) bool { return p.diskOf(c).State == table.DiskDraining }

// narrowForDrain may fill the pool. The drain was accepted because the data fits, and it must finish.
func (p *planner) narrowForDrain(l layout) bool {
	site := p.findNarrower(l)
	if site.fit == fitsNot {
		return false
	}
	p.begin(site)
	p.oweSite(site)
	return true
}

func (p *planner) awaitDisk(l layout, staying []table.Copy) {
	p.AwaitDiskBlocks += dataBlocks(l.Segment)
	if len(staying) <= l.width {
		p.ExposedBlocks += dataBlocks(l.Segment)
	}
	if p.isTooFull {
		p.TooFullBlocks += dataBlocks(l.Segment)
	}
	if p.WorkingDomains < p.shards(l) {
		p.awaitsDomain = true
	}
}

func (p *planner) narrowWithinRoom(l layout) bool {
	site := site{from: l, to: l, fit: fitsLater}
	if !p.isTooFull && p.postponed < postponedMax {
		site = p.findNarrower(l)
		p.isTooFull = len(site.disks) > 0 && !p.keepsRoom(site)
	}
	switch {
	case p.isTooFull:
		p.TooFullBlocks += dataBlocks(l.Segment)
		return false
	case site.fit == fitsNot:
		return false
	case site.fit == fitsLater:
		p.postponed++
	}
	p.begin(site)
	return true
}

// findNarrower returns the widest narrower layout that has room, and more spare shards than those of l that stay.
func (p *planner) findNarrower(l layout) (best site) {
	spare := p.On(p.WorkingDomains).Spare
	if spare <= max(0, p.spare(l, p.stays)) {
		return best
	}
	for width := l.width - 1; width >= 1 && best.fit == fitsNot; width-- {
		best = p.findSite(l, layout{l.Segment, width}, spare)
	}
	return best
}

// keepsRoom reports whether a tenth of the usable space is left after the conversion s. It counts as df does, so the
// part of a large disk that no layout can use is no room. No disk counts as gaining room, because healing may take that.
func (p *planner) keepsRoom(s site) bool {
	var rooms []placement.Disk
	for _, d := range p.list {
		if !d.takesCopies() {
			continue
		}
		free := d.ForNewData()
		if slices.Contains(s.disks, d) {
			free = min(free, s.freeAfter(d))
		}
		rooms = append(rooms, placement.Disk{Domain: d.domainName, Free: free})
	}
	room := p.On(p.WorkingDomains).Slots(rooms) * slot.PieceBlocks
	usable := p.table.LiveBlocks + p.table.DroppedBlocks + room
	return room >= usable/keptFraction
}
