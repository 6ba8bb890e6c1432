package mounting

import (
	"context"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/away"
	"dfs/internal/base/errors"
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
