package blockrpc

import "time"

// routeFromAfar sends a far client's read to the leader if it asks for a new index, as after a handover or an fsync.
// Followers learn of a commit only with the leader's next message, and their refusal would cost a round trip.
// Reads that are not spread go there too, because a change of the node would put them through TCP's slow start again.
func (h *readHistory) routeFromAfar(via route, leader string, minIndex uint64) route {
	prefersLeader := h.isNew(minIndex) || via.first == ""
	if prefersLeader && leader != "" && !h.lags(leader, minIndex) {
		via.first = leader
	}
	return via
}

// isNew reports whether index is the highest so far, and was first asked for within lagMemory.
func (h *readHistory) isNew(index uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if index > h.newest.index {
		h.newest = lagNote{index, time.Now().Add(lagMemory)}
	}
	return index == h.newest.index && time.Now().Before(h.newest.until)
}
