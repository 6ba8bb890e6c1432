package tier

import (
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

// ending notes how a test ends.
type ending struct {
	testing.TB
	how string
}

func (e *ending) Skip(...any)  { e.end("skipped") }
func (e *ending) Fatal(...any) { e.end("failed") }

func (e *ending) end(how string) {
	e.how = how
	runtime.Goexit()
}

func TestOnlyAStallEarnsASecondRun(t *testing.T) {
	type stall struct{ start, end int64 } // in seconds before the end of a minute's wait
	for name, c := range map[string]struct {
		run    string
		stalls []stall
		want   string
	}{
		"no stall":               {LongRun, nil, "failed"},
		"a short stall":          {LongRun, []stall{{10, 0}}, "failed"},
		"mostly before the wait": {LongRun, []stall{{200, 55}}, "failed"},
		"a long stall":           {LongRun, []stall{{300, 200}, {30, 10}}, "skipped"},
		"several short stalls":   {LongRun, []stall{{40, 30}, {10, 0}}, "skipped"},
		"in the second run":      {SecondRun, []stall{{60, 0}}, "failed"},
		"in the short run":       {ShortRun, []stall{{60, 0}}, "failed"},
	} {
		path := filepath.Join(t.TempDir(), "stalls")
		t.Setenv(StallsVariable, path)
		t.Setenv(Variable, c.run)
		synctest.Test(t, func(t *testing.T) {
			now := time.Now().UnixMilli()
			for _, s := range c.stalls {
				expect.NoError(t, appendStall(path, now-1000*s.start, now-1000*s.end))
			}
			test := &ending{TB: t}
			var running sync.WaitGroup
			running.Go(func() { Inconclusive(test, time.Minute, "no leader") })
			running.Wait()
			if test.how != c.want {
				t.Errorf("%s: the test is %q, want %q", name, test.how, c.want)
			}
		})
	}
}

func TestOnlyAPauseIsRecordedAsAStall(t *testing.T) {
	path := filepath.Join(t.TempDir(), "stalls")
	t.Setenv(StallsVariable, path)
	synctest.Test(t, func(t *testing.T) {
		defer RecordStalls(path)()
		time.Sleep(time.Minute)
		if stalled := expect.Value(stalledInLast(time.Minute)); stalled != 0 {
			t.Errorf("a process that runs has stalled for %v", stalled)
		}
	})
	defer RecordStalls(path)()
	expect.NoError(t, machine.PauseProcess(stallMin))
	for began := time.Now(); expect.Value(stalledInLast(time.Hour)) < stallMin; {
		if time.Since(began) > time.Minute {
			t.Fatal("the pause is not recorded")
		}
	}
}
