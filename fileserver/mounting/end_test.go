package mounting

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fuse"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
	"dfs/tests/support/expect"
)

// savingFS notes when it has saved its file. It cannot be closed.
type savingFS struct {
	slowRescue
	hasRoomFor time.Duration // from began; later the unsent files do not fit on the local disk
	savedAfter time.Duration

	mu      sync.Mutex
	updates []time.Duration // of the provisional copy
}

func (s *savingFS) UpdateCopy() away.CopyState {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.updates = append(s.updates, time.Since(s.began))
	return away.CopyState{IsComplete: time.Since(s.began) < s.hasRoomFor}
}

func (s *savingFS) SaveUnsent() away.Unsent {
	s.savedAfter = time.Since(s.began)
	return away.Unsent{Saved: away.Files{Count: 1, First: []string{"/a"}}, Bundle: "there"}
}

// wantUpdatesUntil checks that the copy was written before any wait, and then never left alone for long.
func (s *savingFS) wantUpdatesUntil(t *testing.T, end time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	due := time.Duration(0)
	for _, at := range append(s.updates, end) {
		if at > due {
			t.Fatalf("no update of the copy between %v and %v", due, at)
		}
		due = at + copyPoll
	}
}

// TestStuckMountSavesInTime has a connection that never ends, because a request does not return.
func TestStuckMountSavesInTime(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		room, sends, signal, takes time.Duration
	}{
		"no link":                  {room: never, signal: never, takes: saveAfter},
		"a slow link that goes":    {room: never, sends: 2 * saveBy, signal: never, takes: 2*saveBy + saveAfter},
		"a slow link and a signal": {room: never, sends: never, signal: time.Second, takes: time.Second + saveBy},
		"no local disk":            {signal: time.Second, takes: stopWait},
		"the room runs out":        {room: 2 * time.Second, signal: time.Second, takes: saveAfter + stopWait},
		"the room runs out on a slow link": {room: 2 * time.Second, sends: 2 * saveBy, signal: time.Second,
			takes: 2*saveBy + stopWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			files := &savingFS{began: time.Now(), flushes: never, sends: c.sends, hasRoomFor: c.room}
			m := &Mount{kernel: &fuse.Mount{}, fs: files, log: slog.New(slog.DiscardHandler),
				requests: endRequests{stuck: make(chan struct{})}}
			close(m.requests.stuck)
			ctx, cancel := context.WithTimeout(t.Context(), c.signal)
			defer cancel()
			err := m.Wait(ctx)
			expect.Error(t, err, errors.KindTimeout, `("/a") are saved in there`)
			if took := files.savedAfter.Round(time.Second); took != c.takes {
				t.Errorf("%s: saved after %v, want %v", name, took, c.takes)
			}
			time.Sleep(2 * copyPoll) // lets keepCopy return
			files.wantUpdatesUntil(t, c.takes)
		})
	}
}
