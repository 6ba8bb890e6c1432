package standby

import (
	"slices"
	"time"

	"dfs/pool/slot"
)

const (
	// caughtUpLag is the most that a successor may lack when it takes over.
	caughtUpLag = 5 * time.Second
	// settleWait is how long the node's disks get to open, and how long a second voter must have worked.
	settleWait = 10 * time.Second
)

// planner is what a Manager knows of the node's standbys. Of its methods, only update changes anything.
type planner struct {
	open map[slot.DiskID]*openDisk
	all  []*standby // on the open disks: the current one, its successor, and leftovers
	// current is the whole standby that has worked last, or nil. While its disk is closed, it is not in all.
	current *standby

	started time.Time
	wasLone time.Time // when the node last was the only voter
}

// plan is the work of one round.
type plan struct {
	start, remove []*standby
	removesAll    bool      // no standby is wanted
	buildOn       *poolDisk // gets the successor, or the first standby
	problem       string    // why a build is due and cannot begin
	proof         *standby  // that the store is old
}

// known is all, and a current standby whose disk is closed.
func (pl *planner) known() []*standby {
	if pl.current != nil && pl.current.disk == nil {
		return append(slices.Clone(pl.all), pl.current)
	}
	return pl.all
}

func (pl *planner) find(matches func(*standby) bool) *standby {
	if i := slices.IndexFunc(pl.all, matches); i >= 0 {
		return pl.all[i]
	}
	return nil
}

// isUnscanned reports whether a disk may have standbys that are not in all yet.
func (pl *planner) isUnscanned(d poolDisk) bool {
	return pl.open[d.ID] == nil || !pl.open[d.ID].isScanned
}

// update precedes the plan of a round. A successor takes over at once from a standby that does not follow the log. From
// one that does, it takes over if it has the better disk and has caught up.
func (pl *planner) update(s *situation) {
	if !s.isLone {
		return
	}
	pl.wasLone = s.now
	if c := pl.current; c != nil && c.disk == nil && s.disk(c.DiskID).ID == 0 {
		c.state = behind // its disk was forgotten
	}
	for _, sb := range pl.all {
		if s.follows(sb) && (!s.follows(pl.current) || pl.hasBetterDisk(s, sb) && s.hasCaughtUp(sb)) {
			pl.current = sb
		}
	}
}

func (pl *planner) plan(s *situation) (p plan) {
	if s.isLone {
		p.start = slices.DeleteFunc(slices.Clone(pl.all), func(sb *standby) bool {
			return sb.stop != nil || s.disk(sb.DiskID).isExposed
		})
		p.proof = pl.find(s.provesOld)
	}
	switch {
	case p.proof != nil, s.isOld:
		if !s.follows(pl.current) {
			p.problem = "none is built before the pool is resumed"
		}
	case s.choice.Off || !s.isLone:
		if pl.mayRemoveAll(s) {
			return plan{removesAll: true, remove: slices.Clone(pl.all)}
		}
	default:
		pl.planSuccessor(s, &p)
		for _, sb := range pl.all {
			if !s.isRecovered && pl.isSuperseded(s, sb) {
				p.remove = append(p.remove, sb)
			}
		}
	}
	return p
}

// mayRemoveAll lets a lone voter judge its standbys first, because a rollback may have brought back an old "off".
func (pl *planner) mayRemoveAll(s *situation) bool {
	mayBeNewer := func(sb *standby) bool { return s.isLone && sb.state == unjudged && !s.hasStopped(sb) }
	// The entry that adds a voter takes effect before it is committed. If that voter is dead, there is soon no leader.
	isVoterNew := !s.isLone && s.now.Sub(pl.wasLone) < settleWait
	return s.hasLeader && !isVoterNew && !s.isRecovered && pl.find(mayBeNewer) == nil
}

// planSuccessor begins a draft if a successor is due and there is none. It removes a draft that is useless.
func (pl *planner) planSuccessor(s *situation, p *plan) {
	disks, isRequired := pl.successorDisks(s)
	if sb := pl.find(func(sb *standby) bool { return sb.state == draft }); sb != nil {
		isWellPlaced := slices.ContainsFunc(disks, func(d poolDisk) bool { return d.ID == sb.DiskID && d.obstacle() == "" })
		if !isWellPlaced || s.hasStopped(sb) || sb.problem != nil {
			p.remove = append(p.remove, sb)
		}
		return
	}
	isDue := isRequired || len(disks) > 0
	hasSuccessor := pl.find(func(sb *standby) bool { return pl.mayTakeOver(s, sb) }) != nil
	areDisksOpening := s.now.Sub(pl.started) < settleWait && slices.ContainsFunc(s.disks, pl.isUnscanned)
	if !isDue || hasSuccessor || areDisksOpening {
		return
	}
	switch d, problem := pl.choose(s, disks); {
	case d != nil && pl.isUnscanned(*d): // it may have a standby already
	case d != nil:
		p.buildOn = d
	case s.hasOutgrown(pl.current):
		p.problem = "it has outgrown that disk, and " + problem
	case isRequired || s.choice.Disk != 0: // an SSD without room is no problem
		p.problem = problem
	}
}

// successorDisks returns all disks if the current standby must be replaced, and the preferred ones if it should move there.
func (pl *planner) successorDisks(s *situation) (_ []poolDisk, isRequired bool) {
	c := pl.current
	if c == nil || c.isObsolete() || s.hasStopped(c) || s.hasOutgrown(c) {
		return s.disks, true
	}
	own := s.disk(c.DiskID)
	mayReturn := own.ID != 0 && own.Disk == nil
	switch {
	case !mayReturn && own.obstacle() != "":
		return s.disks, true
	case s.isPreferred(c.DiskID), mayReturn && s.choice.Disk == 0: // the missing disk may be an SSD itself
		return nil, false
	}
	return slices.DeleteFunc(slices.Clone(s.disks), func(d poolDisk) bool { return !s.isPreferred(d.ID) }), false
}

// mayTakeOver reports whether a standby can still become the current one.
func (pl *planner) mayTakeOver(s *situation, sb *standby) bool {
	return sb != pl.current && !sb.isObsolete() && !s.hasStopped(sb)
}

// isSuperseded reports whether the current standby makes another whole one useless.
func (pl *planner) isSuperseded(s *situation, sb *standby) bool {
	if sb.state == draft || sb == pl.current || !s.hasCaughtUp(pl.current) {
		return false
	}
	return !pl.mayTakeOver(s, sb) || sb.state == following && !pl.hasBetterDisk(s, sb)
}

// hasBetterDisk compares a standby with the current one.
func (pl *planner) hasBetterDisk(s *situation, sb *standby) bool {
	isUnfit := func(sb *standby) bool { return s.disk(sb.DiskID).obstacle() != "" || s.hasOutgrown(sb) }
	isPreferred := s.isPreferred(sb.DiskID) && !s.isPreferred(pl.current.DiskID)
	return (isPreferred || isUnfit(pl.current)) && sb.DiskID != pl.current.DiskID && !isUnfit(sb)
}
