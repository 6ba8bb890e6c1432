package standby

import (
	"cmp"
	"slices"
	"time"

	"dfs/blockstore/standbydir"
	"dfs/internal/base/escape"
	"dfs/pool/report"
	"dfs/pool/slot"
)

// Status describes the standby from memory, and changes nothing. It is nil unless this node is the only voter, and has a pool.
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
	mayLack := !out.FastCommits && m.find(hasAll) == nil
	if out.State == report.StandbyFollowing && (mayLack || m.hasOpenMinimum(s)) {
		out.State = report.StandbyCatchingUp
	}
	if m.find(s.isNewer) != nil {
		out.AdoptCommand = m.adoptCommand(s)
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
	p, problem := m.choose(s, s.disks)
	if p == nil {
		return 0, 0, problem
	}
	return p.ID, p.roomBytes, ""
}

// IsJudging reports whether a standby may still prove the store old.
func (m *Manager) IsJudging() bool {
	s := m.observe()
	m.mu.Lock()
	defer m.mu.Unlock()
	awaitsScan := func(d poolDisk) bool { return d.Disk != nil && m.isUnscanned(d) }
	mayProve := func(sb *standby) bool { return s.provesOld(sb) || sb.state == unjudged && sb.problem == nil }
	return s.hasPool && s.isLone && (slices.ContainsFunc(s.disks, awaitsScan) || slices.ContainsFunc(m.known(), mayProve))
}

func (pl *planner) describe(s *situation) *report.Standby {
	if s.choice.Off {
		return &report.Standby{State: report.StandbyOff}
	}
	p := pl.plan(s)
	out := &report.Standby{State: report.StandbyMissing, FastCommits: s.hasFastCommits()}
	shown := pl.movingTo(s, p)
	switch {
	case pl.current != nil:
		out.MovingTo = shown.Path
		shown = pl.current.diskRef
		pl.describeCurrent(s, out)
	case shown.DiskID != 0 || p.problem == "": // a build that only waits has no problem
		out.State = report.StandbyBuilding
	}
	if shown.DiskID != 0 {
		out.Disk, out.Path = shown.DiskID.String(), shown.Path
	}
	out.RoomBytes = cmp.Or(s.disk(shown.DiskID).roomBytes, standbydir.RoomBytes(s.storeBytes, 0))
	if s.choiceErr != nil {
		p.problem = cmp.Or(p.problem, s.choiceErr.Error())
	}
	if out.Problem != "" && p.problem != "" {
		p.problem = "; a new one cannot be built: " + p.problem
	}
	out.Problem = escape.Text(out.Problem + p.problem)
	return out
}

// movingTo returns where a successor is being built or is catching up.
func (pl *planner) movingTo(s *situation, p plan) diskRef {
	if p.buildOn != nil {
		return diskRef{DiskID: p.buildOn.ID, Path: p.buildOn.Path}
	}
	isUnderWay := func(sb *standby) bool { return pl.mayTakeOver(s, sb) && sb.problem == nil && !pl.isSuperseded(s, sb) }
	if sb := pl.find(isUnderWay); sb != nil {
		return sb.diskRef
	}
	return diskRef{}
}

// describeCurrent does not wait for the full patience if the cause of a pause is known.
func (pl *planner) describeCurrent(s *situation, out *report.Standby) {
	c := pl.current
	out.State = report.StandbyFollowing
	if !c.progress.Lacks.IsZero() {
		out.LagSeconds = seconds(s.now.Sub(c.progress.Lacks))
	}
	var cause string
	if at := s.disk(c.DiskID); c.problem != nil {
		cause = c.problem.Error()
	} else if at.Disk == nil || at.isExposed {
		cause = at.obstacle()
	}
	paused := s.now.Sub(c.progress.Moved)
	if c.state != following {
		out.LagSeconds = max(out.LagSeconds, seconds(paused), 1) // nothing shows that it is up to date
	}
	if s.hasStopped(c) || c.isObsolete() || paused >= silenceMax || cause != "" && paused >= patienceMin {
		out.State, out.StoppedSeconds = report.StandbyStopped, seconds(paused)
		out.LagSeconds = max(out.LagSeconds, out.StoppedSeconds)
		out.Problem = cmp.Or(cause, errNoProgress.Error())
	}
}

func seconds(d time.Duration) uint64 { return uint64(max(0, d) / time.Second) }
