package standby

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"dfs/internal/base/escape"
	"dfs/internal/pool/slot"
	"dfs/internal/wire/poolpb"
)

const (
	// caughtUpLag is the most that a standby may lack when it takes the place of another.
	caughtUpLag = 5 * time.Second
	// settleWait is how long the node's disks get to open, and how long a second voter must have worked.
	settleWait = 10 * time.Second
)

// fleet is what a Manager knows of the node's standbys. Its methods only decide, except for update.
type fleet struct {
	hosts map[slot.DiskID]*host // the open disks
	all   []*standby            // on those
	// current is the whole standby that has worked last, or nil. While its disk is closed, it has no host.
	current *standby

	started time.Time
	wasLone time.Time // when the node last was the only voter
}

// plan is the work of one round.
type plan struct {
	start, remove []*standby
	buildOn       *place
	endsAll       bool     // no standby is wanted
	proof         *standby // that the store is old

	// For the status:
	isWaiting bool   // a build is due, once the disks have opened
	problem   string // why a build is due and cannot begin
}

// known is all, and a current standby without a host.
func (f *fleet) known() []*standby {
	if f.current != nil && f.current.host == nil {
		return append(slices.Clone(f.all), f.current)
	}
	return f.all
}

func (f *fleet) find(matches func(*standby) bool) *standby {
	if i := slices.IndexFunc(f.all, matches); i >= 0 {
		return f.all[i]
	}
	return nil
}

func (f *fleet) draft() *standby { return f.find(func(sb *standby) bool { return sb.isDraft }) }

// plan changes nothing.
func (f *fleet) plan(s *situation) (p plan) {
	if s.isLone {
		p.start = slices.DeleteFunc(slices.Clone(f.all), func(sb *standby) bool {
			return sb.stop != nil || s.place(sb.Disk).isExposed
		})
		p.proof = f.find(s.provesOld)
	}
	switch {
	case p.proof != nil, s.isOld:
		if !s.follows(f.current) {
			p.problem = "none is built before the pool is resumed"
		}
	case s.choice.Off || !s.isLone:
		f.planEnd(s, &p)
	default:
		f.planBuild(s, &p)
		for _, sb := range f.all {
			if !s.isRecovered && f.isSuperseded(s, sb) {
				p.remove = append(p.remove, sb)
			}
		}
	}
	return p
}

// update precedes the plan of a round. It elects the current standby.
func (f *fleet) update(s *situation) {
	if !s.isLone {
		return
	}
	f.wasLone = s.now
	if c := f.current; c != nil && c.host == nil && s.place(c.Disk).ID == 0 {
		c.fate = behind // its disk was forgotten
	}
	for _, sb := range f.all {
		if s.follows(sb) && (!s.follows(f.current) || f.isBetter(s, sb) && s.hasCaughtUp(sb)) {
			f.current = sb
		}
	}
}

// planEnd removes all standbys. A lone voter judges them first, because a rollback may have brought back an old "off".
func (f *fleet) planEnd(s *situation, p *plan) {
	mayBeNewer := func(sb *standby) bool { return s.isLone && !sb.isDraft && sb.fate == unjudged && !s.hasStopped(sb) }
	// The entry that adds a voter takes effect before it is committed. If that voter is dead, there is soon no leader.
	isVoterNew := !s.isLone && s.now.Sub(f.wasLone) < settleWait
	if s.hasLeader && !isVoterNew && !s.isRecovered && f.find(mayBeNewer) == nil {
		p.endsAll, p.start, p.remove = true, nil, slices.Clone(f.all)
	}
}

// provesOld also holds after a recovery, which may have begun from an older standby or from a cut log. It ends with the
// resume of the pool: a mark's timeline is its time in seconds, and is later than the standby's last entry.
func (s *situation) provesOld(sb *standby) bool {
	return sb.fate == ahead && !s.isOld && (s.isRecovered || sb.written.Unix() >= int64(s.timeline))
}

func (s *situation) hasCaughtUp(sb *standby) bool {
	return s.follows(sb) && (sb.progress.Lacks.IsZero() || s.now.Sub(sb.progress.Lacks) < caughtUpLag)
}

// isBetter reports whether a standby's disk is preferable to that of the current one.
func (f *fleet) isBetter(s *situation, sb *standby) bool {
	isUnfit := func(sb *standby) bool { return s.place(sb.Disk).obstacle() != "" || s.hasOutgrown(sb) }
	isPreferred := s.isPreferred(sb.Disk) && !s.isPreferred(f.current.Disk)
	return (isPreferred || isUnfit(f.current)) && sb.Disk != f.current.Disk && !isUnfit(sb)
}

// isSuperseded reports whether the current standby makes another whole one useless.
func (f *fleet) isSuperseded(s *situation, sb *standby) bool {
	if sb.isDraft || sb == f.current || !s.hasCaughtUp(f.current) {
		return false
	}
	return s.hasStopped(sb) || sb.isObsolete() || sb.fate == follows && !f.isBetter(s, sb)
}

// planBuild begins a draft if one is due, and ends one that is useless.
func (f *fleet) planBuild(s *situation, p *plan) {
	isAnyDiskDue, isPreferredDue := f.due(s)
	if d := f.draft(); d != nil {
		isWanted := isAnyDiskDue || isPreferredDue && s.isPreferred(d.Disk)
		if !isWanted || s.hasStopped(d) || d.problem != nil || s.place(d.Disk).obstacle() != "" {
			p.remove = append(p.remove, d)
			p.isWaiting = isAnyDiskDue || isPreferredDue
		}
		return
	}
	isAwaited := func(sb *standby) bool { return sb != f.current && !sb.isObsolete() && !s.hasStopped(sb) }
	isUnread := func(at place) bool { return f.hosts[at.ID] == nil || !f.hosts[at.ID].isScanned }
	switch {
	case !isAnyDiskDue && !isPreferredDue:
	case f.find(isAwaited) != nil, s.now.Sub(f.started) < settleWait && slices.ContainsFunc(s.places, isUnread):
		p.isWaiting = true
	case isAnyDiskDue:
		p.buildOn, p.problem = f.choose(s, s.places)
		if p.buildOn == nil && s.hasOutgrown(f.current) {
			p.problem = "it has outgrown that disk, and " + p.problem
		}
	case s.choice.Disk != 0:
		p.buildOn, p.problem = f.choose(s, s.preferredPlaces())
	default:
		p.buildOn, _ = f.choose(s, s.preferredPlaces()) // an SSD without room is no problem
	}
	if p.buildOn != nil && isUnread(*p.buildOn) {
		p.buildOn, p.isWaiting = nil, true
	}
}

// due reports whether a new standby is needed on any disk, and whether one is needed on a preferred disk.
func (f *fleet) due(s *situation) (onAny, onPreferred bool) {
	c := f.current
	if c == nil || c.isObsolete() || s.hasStopped(c) || s.hasOutgrown(c) {
		return true, false
	}
	at := s.place(c.Disk)
	mayReturn := at.ID != 0 && at.Disk == nil
	if mayReturn && s.choice.Disk == 0 { // it may be an SSD itself
		return false, false
	}
	return !mayReturn && at.obstacle() != "", !s.isPreferred(c.Disk) && len(s.preferredPlaces()) > 0
}

// choose returns a preferred disk, or else the roomiest. Without one, it says why the first of them cannot take a standby.
func (f *fleet) choose(s *situation, places []place) (_ *place, problem string) {
	rank := func(p place) int {
		hasFailed := f.current != nil && f.current.Disk == p.ID && !f.current.isObsolete()
		switch {
		case p.obstacle() != "":
			return 3
		case hasFailed:
			return 2
		case !s.isPreferred(p.ID):
			return 1
		}
		return 0
	}
	order := func(a, b place) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(b.freeBytes, a.freeBytes)) }
	for _, p := range slices.SortedStableFunc(slices.Values(places), order) {
		reason := cmp.Or(p.obstacle(), p.shortage(f.needsOnlyItsRoom(s, p)))
		if h := f.hosts[p.ID]; reason == "" && h != nil && s.now.Before(h.retryAt) {
			reason = fmt.Sprintf("an attempt on %s has failed: %v", escape.ShellWord(p.Path), h.failure)
		}
		if reason == "" {
			return &p, ""
		}
		problem = cmp.Or(problem, reason)
	}
	return nil, cmp.Or(problem, "the node has no pool disk")
}

// eraseLimit leaves out a stopped standby while another follows the log, because dfs node adopt takes the newest.
func (f *fleet) eraseLimit(s *situation) *poolpb.EraseLimit {
	if len(f.known()) == 0 {
		return nil
	}
	limit := &poolpb.EraseLimit{Index: math.MaxUint64, ShortIndex: math.MaxUint64}
	for _, sb := range f.known() {
		if !s.hasStopped(sb) {
			limit.ShortIndex = min(limit.ShortIndex, sb.progress.Covered)
		}
		if !s.hasStopped(sb) || !s.follows(f.current) && !sb.isGone() {
			limit.Index = min(limit.Index, sb.progress.Covered)
		}
	}
	return limit
}
