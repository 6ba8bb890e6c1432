package standby

import (
	"cmp"
	"time"

	"dfs/internal/base/escape"
	"dfs/internal/pool/report"
	"dfs/internal/pool/slot"
	"dfs/internal/vocab/standbydir"
)

// Status describes the standby from memory. It is nil unless this node is the only voter, and has a pool.
func (m *Manager) Status() *report.Standby {
	s := m.observe()
	if !s.hasPool || !s.isLone {
		return nil
	}
	owed := m.opt.Source.Owed()
	m.mu.Lock()
	defer m.mu.Unlock()
	out := m.describe(s)
	hasAll := func(sb *standby) bool { return s.follows(sb) && sb.progress.Covered >= owed }
	if out.State == report.StandbyFollowing && !out.FastCommits && m.find(hasAll) == nil {
		out.State = report.StandbyCatchingUp
	}
	return out
}

// Forecast says which room the first standby of a new pool will take, or why there will be none. It returns nothing if
// the node has a standby, or wants none.
func (m *Manager) Forecast() (_ slot.DiskID, roomBytes uint64, problem string) {
	s := m.observe()
	m.mu.Lock()
	defer m.mu.Unlock()
	if !s.isLone || s.choice.Off || len(m.known()) > 0 {
		return 0, 0, ""
	}
	p, problem := m.choose(s, s.places)
	if p == nil {
		return 0, 0, problem
	}
	return p.ID, p.roomBytes, ""
}

func (f *fleet) describe(s *situation) *report.Standby {
	if s.choice.Off {
		return &report.Standby{State: report.StandbyOff}
	}
	p := f.plan(s)
	next := f.replacement(s, p)
	out := &report.Standby{State: report.StandbyMissing, FastCommits: s.hasFastCommits()}
	if s.choiceErr != nil {
		p.problem = cmp.Or(p.problem, s.choiceErr.Error())
	}
	shown := next
	switch {
	case f.current != nil:
		shown, out.MovingTo = f.current.whereabouts, next.Path
		f.describeCurrent(s, out)
	case next.Disk != 0 || p.isWaiting:
		out.State = report.StandbyBuilding
	}
	if shown.Disk != 0 {
		out.Disk, out.Path = shown.Disk.String(), shown.Path
	}
	out.RoomBytes = cmp.Or(s.place(shown.Disk).roomBytes, standbydir.RoomBytes(s.storeBytes, 0))
	if out.Problem != "" && p.problem != "" {
		p.problem = "; a new one cannot be built: " + p.problem
	}
	out.Problem = escape.Text(out.Problem + p.problem)
	return out
}

// replacement returns where a standby is being built or is catching up, beside the current one.
func (f *fleet) replacement(s *situation, p plan) whereabouts {
	if p.buildOn != nil {
		return whereabouts{Disk: p.buildOn.ID, Path: p.buildOn.Path}
	}
	isUnderWay := func(sb *standby) bool {
		return sb != f.current && sb.problem == nil && !s.hasStopped(sb) && !f.isSuperseded(s, sb)
	}
	if sb := f.find(isUnderWay); sb != nil {
		return sb.whereabouts
	}
	return whereabouts{}
}

// describeCurrent does not wait for the full patience if the cause of a pause is known.
func (f *fleet) describeCurrent(s *situation, out *report.Standby) {
	c := f.current
	out.State = report.StandbyFollowing
	if !c.progress.Lacks.IsZero() {
		out.LagSeconds = seconds(s.now.Sub(c.progress.Lacks))
	}
	var cause string
	if at := s.place(c.Disk); c.problem != nil {
		cause = c.problem.Error()
	} else if at.Disk == nil || at.isExposed {
		cause = at.obstacle()
	}
	paused := s.now.Sub(c.progress.Moved)
	if c.fate != follows {
		out.LagSeconds = max(out.LagSeconds, seconds(paused), 1) // nothing shows that it is up to date
	}
	if s.hasStopped(c) || c.isObsolete() || paused >= silenceMax || cause != "" && paused >= patienceMin {
		out.State, out.StoppedSeconds = report.StandbyStopped, seconds(paused)
		out.LagSeconds = max(out.LagSeconds, out.StoppedSeconds)
		out.Problem = cmp.Or(cause, errNoProgress.Error())
	}
}

func seconds(d time.Duration) uint64 { return uint64(max(0, d) / time.Second) }
