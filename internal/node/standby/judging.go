package standby

import "slices"

// IsJudging reports whether a standby may still prove the store old.
func (m *Manager) IsJudging() bool {
	s := m.observe()
	m.mu.Lock()
	defer m.mu.Unlock()
	isUnread := func(p place) bool { return p.Disk != nil && (m.hosts[p.ID] == nil || !m.hosts[p.ID].isScanned) }
	mayProve := func(sb *standby) bool {
		return s.provesOld(sb) || !sb.isDraft && sb.fate == unjudged && sb.problem == nil
	}
	return s.hasPool && s.isLone && (slices.ContainsFunc(s.places, isUnread) || slices.ContainsFunc(m.known(), mayProve))
}
