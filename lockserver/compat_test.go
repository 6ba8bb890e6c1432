package lockserver

import "testing"

// AdaptHolder is for tests that import packages above this one.
var AdaptHolder = adaptHolder

func TestReleasedHolderIsAdapted(t *testing.T) {
	fake := &fakeHolder{}
	released, none := adaptHolder(struct{ Holder }{fake}), adaptHolder(nil)
	for _, h := range []*completeHolder{released, none} {
		h.PrepareRevoke(1, None)
		h.LeaseExpired()
		h.SessionEnded(nil)
		_, open, err := h.Revoke(1, None)
		if open || err != nil || h.SyncAll(t.Context()) != nil || h.ReturnReservation(t.Context()) != nil {
			t.Errorf("%T would block a revoke or a barrier", h.Holder)
		}
	}
	if fake.revokes() != 1 || fake.expiries() != 1 || fake.endings() != 1 {
		t.Error("a call did not reach the holder")
	}
	if !released.OrphansLeft() || none.OrphansLeft() {
		t.Error("only a session without a holder is known to leave no orphans")
	}
}

func TestReleasedStreamIsAdapted(t *testing.T) {
	if s := adaptStream(struct{ ClientStream }{}); s.patienceFactor != 1 || !s.Moved(t.Context()) {
		t.Error("a stream that cannot look for another leader keeps a slow one")
	}
}
