package logind

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"dfs/internal/vocab/sleep"
	"dfs/tests/support/logindtest"
)

// preparation is a call of a PrepareFunc.
type preparation struct {
	sleep.Notice
	over   <-chan struct{}
	finish chan struct{}
}

func startWatch(t *testing.T) <-chan preparation {
	calls := make(chan preparation, 8)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		Watch(t.Context(), Sleep, "a test", func(ctx context.Context, notice sleep.Notice) {
			p := preparation{Notice: notice, over: ctx.Done(), finish: make(chan struct{})}
			calls <- p
			select {
			case <-p.finish:
			case <-p.over:
			}
		}, slog.New(slog.DiscardHandler))
	}()
	t.Cleanup(func() { receive(t, ended, "the end of Watch") })
	return calls
}

func receive[T any](t *testing.T, from <-chan T, what string) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(45 * time.Second):
		t.Fatal("timed out waiting for " + what)
	}
	return value
}

func TestEachSleepGetsALockAndOnlyLogindIsHeard(t *testing.T) {
	bus := logindtest.NewBus(t)
	bus.Start()
	logind := bus.StartLogind(logindtest.Grant)
	calls := startWatch(t)
	for _, isCanceled := range []bool{false, true, false} {
		lock := logind.AwaitLock()
		bus.AnnounceAsStranger(lock)
		logind.Announce(true)
		p := receive(t, calls, "the notice")
		if p.Delay != delay {
			t.Fatalf("the delay is %v", p.Delay)
		}
		if isCanceled {
			logind.Announce(false)
			logind.AwaitRelease(lock)
		} else {
			close(p.finish)
			logind.AwaitRelease(lock)
			logind.Announce(false)
		}
		receive(t, p.over, "the end of the sleep")
	}
	logind.AwaitLock()
	if len(calls) > 0 {
		t.Errorf("%d notices too many", len(calls))
	}
}

func TestANoticeWithoutALockHasNoDelay(t *testing.T) {
	bus := logindtest.NewBus(t)
	bus.Start()
	logind := bus.StartLogind(logindtest.Deny)
	calls := startWatch(t)
	logind.AwaitLock()
	logind.Announce(true)
	if p := receive(t, calls, "the notice"); p.Delay != 0 {
		t.Errorf("the delay is %v", p.Delay)
	}
}

func TestTheBusStartsLateAndEndsDuringASleep(t *testing.T) {
	bus := logindtest.NewBus(t)
	calls := startWatch(t)
	for range 2 {
		stop := bus.Start()
		logind := bus.StartLogind(logindtest.Grant)
		logind.AwaitLock()
		logind.Announce(true)
		p := receive(t, calls, "the notice")
		stop()
		receive(t, p.over, "the end of the sleep")
	}
}
