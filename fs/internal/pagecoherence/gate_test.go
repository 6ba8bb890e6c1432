package pagecoherence

import (
	"testing"

	"dfs/lockserver"
)

// TestAdmittedWhenFirstPinned: a request that was refused because its mode was not known to be held is woken when the
// first pin is noted. Otherwise the request waits for the revoke, and the revoke's invalidation waits for the request.
func TestAdmittedWhenFirstPinned(t *testing.T) {
	var f File
	f.Init(&Kernel{PageSize: testPage}, 1, false)
	f.BeginRevoke(lockserver.None)
	woken := false
	w := &Waiter{Mode: lockserver.Exclusive, IO: IO{Fill, Span{0, testPage}}, Wake: func() { woken = true }}
	if f.Admit(w) {
		t.Fatal("admitted, although the lock was never pinned")
	}
	if parts, _ := f.gate.unlocked(WholeFile); len(parts) != 1 || parts[0].From != testPage {
		t.Fatalf("an invalidation covers %v, but the first page is locked", parts)
	}
	f.Pinned(lockserver.Exclusive)
	if parts, _ := f.gate.unlocked(WholeFile); len(parts) != 1 || parts[0] != WholeFile {
		t.Fatalf("an invalidation covers only %v, but the request will be served", parts)
	}
	if !woken {
		t.Fatal("the request was not woken")
	}
	if !f.StopWaiting(w) || !f.Admit(w) {
		t.Error("the request was woken, but not admitted")
	}
}
