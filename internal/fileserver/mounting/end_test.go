package mounting

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fuse"
	"dfs/internal/base/away"
	"dfs/internal/base/errors"
	"dfs/internal/testing/expect"
)

// savingFS notes when it has saved its file. It cannot be closed.
type savingFS struct {
	slowRescue
	savedAfter time.Duration
}

func (s *savingFS) SaveUnsent() away.Unsent {
	s.savedAfter = time.Since(s.began)
	return away.Unsent{Saved: away.Files{Count: 1, First: []string{"/a"}}, Bundle: "there"}
}

// TestStuckMountSavesInTime has a connection that never ends, because a request does not return.
func TestStuckMountSavesInTime(t *testing.T) {
	const never = time.Hour
	dir := t.TempDir()
	for name, c := range map[string]struct {
		dir                  string
		sends, signal, takes time.Duration
	}{
		"no link":                  {dir: dir, signal: never, takes: saveAfter},
		"a slow link that goes":    {dir: dir, sends: 2 * saveBy, signal: never, takes: 2*saveBy + saveAfter},
		"a slow link and a signal": {dir: dir, sends: never, signal: time.Second, takes: time.Second + saveBy},
		"no local disk":            {signal: time.Second, takes: stopWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			files := &savingFS{slowRescue: slowRescue{began: time.Now(), flushes: never, sends: c.sends}}
			m := &Mount{kernel: &fuse.Mount{}, fs: files, log: slog.New(slog.DiscardHandler), unsentDir: c.dir,
				requests: endRequests{stuck: make(chan struct{})}}
			close(m.requests.stuck)
			ctx, cancel := context.WithTimeout(t.Context(), c.signal)
			defer cancel()
			err := m.Wait(ctx)
			expect.Error(t, err, errors.KindTimeout, `("/a") are saved in there`)
			if took := files.savedAfter.Round(time.Second); took != c.takes {
				t.Errorf("%s: saved after %v, want %v", name, took, c.takes)
			}
		})
	}
}
