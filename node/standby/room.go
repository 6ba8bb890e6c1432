package standby

import (
	"dfs/internal/space"
	"dfs/internal/space/diskspace"
	"dfs/pool/slot"
)

// isMeasured reports whether a standby follows the log, and has reported its use. The first report of a run lacks that.
func (s *situation) isMeasured(sb *standby) bool { return s.follows(sb) && s.usedBytes(sb) > 0 }

// usedBytes leaves out the growth since the disk's last measurement, which still counts as free there.
func (s *situation) usedBytes(sb *standby) uint64 {
	return min(sb.progress.UsedBytes, s.disk(sb.DiskID).standbyBytes)
}

// diskOf describes the disk of a standby that is measured.
func (s *situation) diskOf(sb *standby) space.StandbyDisk {
	at := s.disk(sb.DiskID)
	return space.StandbyDisk{Own: s.usedBytes(sb) + at.withheldBytes, PoolFree: at.freeBytes, Log: at.logBytes}
}

// hasOutgrown reports whether a standby's disk can no longer give it its room. It may lack a sixteenth of the store, so
// that a store which grows and shrinks a little does not move it to and fro.
func (s *situation) hasOutgrown(sb *standby) bool {
	if !s.isMeasured(sb) {
		return false
	}
	d := s.diskOf(sb)
	return d.Own+d.PoolFree+s.storeBytes/16 < s.disk(sb.DiskID).roomBytes
}

// storeLimit returns the argument of diskspace.Owner.LimitStore, and the disk that sets the limit.
func (pl *planner) storeLimit(s *situation) (bytes int64, _ *space.StandbyDisk) {
	c := pl.current
	switch {
	case c == nil || !s.isLone || c.isObsolete():
		return diskspace.NoLimit, nil
	case s.hasStopped(c) || s.now.Sub(c.progress.Moved) >= silenceMax:
		return diskspace.NoLimit, nil
	case !s.isMeasured(c) || s.disk(c.DiskID).Disk == nil: // it is starting
		return diskspace.PresentCapacity, nil
	}
	d := s.diskOf(c)
	return int64(max(1, d.Capacity())), &d
}

// limitStore gives writers ENOSPC before they fill the standby's disk. It needs mu.
func (m *Manager) limitStore(s *situation) {
	bytes, limiting := m.storeLimit(s)
	m.opt.Owner.LimitStore(bytes)
	m.limiting.Store(limiting)
}

// SharedBlocks returns space.Pool.Shared for a store's capacity and a pool's available blocks. It takes no lock.
func (m *Manager) SharedBlocks(capacity, available uint64) uint64 {
	d := m.limiting.Load()
	if d == nil {
		return 0
	}
	return d.Shared(capacity*slot.BlockSize, available*slot.BlockSize) / slot.BlockSize
}

// LimitsStore reports whether the store could be larger without the standby.
func (m *Manager) LimitsStore() bool { return m.limiting.Load() != nil && m.opt.Owner.Last().Limited }
