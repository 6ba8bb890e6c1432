package progress

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimeoutSkipsMovingTime(t *testing.T) {
	for moves, want := range map[time.Duration]time.Duration{
		0: 5 * time.Second, time.Minute: time.Minute + 5*time.Second, time.Hour: ExcusedMax + 5*time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			outer, cancelOuter := WithTimeout(t.Context(), 5*time.Second)
			defer cancelOuter()
			inner, cancelInner := WithTimeout(outer, 2*time.Hour)
			defer cancelInner()
			for range 3 { // concurrent transfers count once
				defer Follow(inner, func() bool { return time.Since(began) < moves })()
			}
			<-inner.Done()
			if took := time.Since(began); (took-want).Abs() > 2*Tick || inner.Err() != context.DeadlineExceeded {
				t.Errorf("after moving for %v it has ended at %v: %v", moves, took, inner.Err())
			}
		})
	}
}

func TestCancelIsNoTimeout(t *testing.T) {
	parent, cancelParent := context.WithCancel(t.Context())
	ctx, cancel := WithTimeout(parent, time.Hour)
	defer cancel()
	cancelParent()
	<-ctx.Done()
	if _, hasDeadline := ctx.Deadline(); hasDeadline || ctx.Err() != context.Canceled {
		t.Errorf("has a deadline: %v; error: %v", hasDeadline, ctx.Err())
	}
}

func TestWindow(t *testing.T) {
	var w Window
	for _, step := range []struct {
		what           string
		kib, queuedKiB int64
		took           time.Duration
		wantKiB        int64
	}{
		{"a small transfer", 1, 1, time.Microsecond, 256},
		{"a long round trip", 64, 64, 900 * time.Millisecond, 256},
		{"a burst", 256, 256, time.Millisecond, 768},
		{"the link's rate", 256, 768, 750 * time.Millisecond, 1024},
		{"a slower link", 256, 1024, 8 * time.Second, 128},
		{"a gap", 128, 128, time.Hour, 32},
	} {
		w.Note(step.kib<<10, step.queuedKiB<<10, step.took)
		if got := w.Bytes() >> 10; got != step.wantKiB {
			t.Fatalf("after %s the window has %d KiB, want %d", step.what, got, step.wantKiB)
		}
	}
}
