package gcpace

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

func TestShareLimitStaysAboveTheLiveHeap(t *testing.T) {
	t.Setenv("GOGC", "")
	t.Setenv("GOMEMLIMIT", "")
	await := func(reached func(limit int64) bool) {
		t.Helper()
		for end := time.Now().Add(30 * time.Second); !reached(debug.SetMemoryLimit(-1)); runtime.GC() {
			if time.Now().After(end) {
				t.Fatalf("the limit stays at %d MiB", debug.SetMemoryLimit(-1)>>20)
			}
		}
	}
	ForShare()
	large := make([]byte, shareLimitBytes)
	await(func(limit int64) bool { return limit > shareLimitBytes+growthBytes })
	runtime.KeepAlive(large)
	await(func(limit int64) bool { return limit == shareLimitBytes })
}

func TestShareLimitRisesLittleForAHeapThatFits(t *testing.T) {
	for liveMiB, wantMiB := range map[uint64]uint64{0: 176, 150: 176, 165: 189, 976: 1400} {
		if got := shareLimitFor(liveMiB<<20) >> 20; got != wantMiB {
			t.Errorf("a live heap of %d MiB gets a limit of %d MiB, want %d", liveMiB, got, wantMiB)
		}
	}
}
