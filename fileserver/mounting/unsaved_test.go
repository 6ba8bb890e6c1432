package mounting

import (
	"context"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/away"
)

func TestUnsavedError(t *testing.T) {
	one := away.Files{Count: 1, First: []string{"/a\x1b\""}}
	timeout := errors.New(errors.KindTimeout, "late")
	for want, e := range map[string]unsavedError{
		"late": {flush: timeout, unsaved: away.Unsaved{Rescue: away.RescueState{Folder: "/earlier"}}},
		`late; only this machine has the changes to 3 files ("/a", "/b" and 1 more)`: {
			flush: timeout, unsaved: away.Unsaved{Dirty: away.Files{Count: 3, First: []string{"/a", "/b"}}}},
		`only this machine has the unrescued changes to 1 file ("/a\x1b\""); the rescue needs the cluster, and has not finished`: {
			unsaved: away.Unsaved{Rescue: away.RescueState{Waiting: one}}},
		`only this machine has the unrescued changes to 1 file ("/a\x1b\""); the rescue fails: full`: {
			unsaved: away.Unsaved{Rescue: away.RescueState{Waiting: one, Cause: "full"}}},
		`input/output error; changes from an ended session could not be applied, and their files were rescued to "/r"`: {
			flush: syscall.EIO, unsaved: away.Unsaved{Rescue: away.RescueState{Folder: "/r"}}},
	} {
		if got := e.Error(); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestAwaitRescue(t *testing.T) {
	running := away.RescueState{Waiting: away.Files{Count: 1}, Failures: 3}
	for name, c := range map[string]struct {
		later away.RescueState // from one second on
		takes time.Duration
	}{
		"it finishes":      {later: away.RescueState{Failures: 3}, takes: time.Second},
		"it fails again":   {later: away.RescueState{Waiting: running.Waiting, Failures: 4}, takes: time.Second},
		"it is still busy": {later: running, takes: time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			got := awaitRescue(ctx, func() away.Unsaved {
				if time.Since(began) < time.Second {
					return away.Unsaved{Rescue: running}
				}
				return away.Unsaved{Rescue: c.later}
			})
			if took := time.Since(began); took != c.takes || got.Rescue.Waiting.Count != c.later.Waiting.Count {
				t.Errorf("%s: %+v after %v", name, got, took)
			}
		})
	}
}

// slowRescue is a file system with one file to rescue. Its durations count from began.
type slowRescue struct {
	fileSystem
	began                   time.Time
	flushes, sends, rescues time.Duration
}

func (s slowRescue) WriteBackMappings(context.Context) error { return nil }

func (s slowRescue) SyncAll(ctx context.Context) error { return retry.Sleep(ctx, s.flushes) }

func (s slowRescue) unsaved() away.Unsaved {
	unsaved := away.Unsaved{Sending: time.Since(s.began) < s.sends}
	if time.Since(s.began) < s.rescues {
		unsaved.Rescue.Waiting = away.Files{Count: 1, First: []string{"/a"}}
	}
	return unsaved
}

func TestStopWaitsForARescueThatMoves(t *testing.T) {
	const long, never = 3 * stopWait, time.Hour
	for name, c := range map[string]struct {
		files slowRescue
		takes time.Duration
	}{
		"it moves to its end":     {files: slowRescue{sends: long, rescues: long}, takes: long},
		"it never moves":          {files: slowRescue{rescues: never}, takes: stopWait},
		"it stops moving":         {files: slowRescue{sends: long, rescues: never}, takes: long + stopWait},
		"it moves for ever":       {files: slowRescue{sends: never, rescues: never}, takes: progress.ExcusedMax + stopWait},
		"a flush has moved":       {files: slowRescue{flushes: long, sends: long, rescues: never}, takes: long + stopWait},
		"a flush has stood still": {files: slowRescue{flushes: stopWait / 2, rescues: never}, takes: stopWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.files.began = time.Now()
			m := &ending{Mount: &Mount{fs: c.files}, began: c.files.began, sending: t.Context()}
			if err := m.flush(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			err := m.finishRescue()
			took, isLost := time.Since(c.files.began).Round(time.Second), c.files.rescues == never
			if took != c.takes || (err != nil) != isLost {
				t.Errorf("%s: the stop took %v, want %v: %v", name, took, c.takes, err)
			}
		})
	}
}
