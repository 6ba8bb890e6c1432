package standby

import (
	"path/filepath"

	"dfs/blockstore/newest"
)

// HasNewer reports whether the store is old, and dfs node adopt would replace it by a standby. It is cheap otherwise.
func (m *Manager) HasNewer() bool {
	if !m.wasAhead.Load() {
		return false
	}
	s := m.observeStore()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.find(s.isNewer) != nil
}

// isNewer takes a standby that is ahead for newer, until it has been inspected.
func (s *situation) isNewer(sb *standby) bool {
	if sb.state != ahead || !s.isOld && !s.provesOld(sb) {
		return false
	}
	if sb.version == nil {
		return true
	}
	position, _ := newest.Choose([]newest.Version{s.store, *sb.version}, nil)
	return position > 0
}

// inspect reads a standby that is ahead, because it may also have followed a store that was older still. One that does
// not open gets the zero version, since nobody could adopt it.
func (m *Manager) inspect(sb *standby) {
	version, err := m.opt.Inspect(sb.dir)
	if err != nil {
		m.opt.Log.Warn("cannot compare a standby with the store", "dir", sb.dir, "error", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	sb.version = &version
}

func (m *Manager) adoptCommand(s *situation) string {
	data := m.opt.Data
	if m.protection.IsEncrypted() {
		data = filepath.Dir(data)
	}
	var disks []string
	for _, d := range s.disks {
		disks = append(disks, d.Path)
	}
	return newest.AdoptCommand(data, disks)
}
