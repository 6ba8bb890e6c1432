package link

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/progress"
	"dfs/internal/net/transport"
)

func TestRepliesShowAnUploadInsideARelay(t *testing.T) {
	const uploadBytes, distance = 1 << 20, 80 * time.Millisecond
	for name, c := range map[string]struct {
		queue, lasts time.Duration // the delay of replies, and for how long they have it
		want         time.Duration
	}{
		"a fast link":       {},
		"a slow link":       {queue: 3 * time.Second, lasts: 30 * time.Second, want: 30 * time.Second},
		"a dead link":       {queue: time.Hour, lasts: time.Hour, want: transport.SlackMax},
		"others fill it up": {queue: distance, lasts: time.Hour, want: uploadBytes / relayBytesPerSecondMin * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, k, bulk, control := newLink()
			var drained time.Time
			var questions atomic.Int64
			var ask func()
			ask = func() {
				questions.Add(1)
				asked := time.Now()
				time.Sleep(distance + min(c.queue, max(time.Until(drained), 0)))
				l.NoteRelayedReply(control, asked, ask)
			}
			ask()
			drained = time.Now().Add(c.lasts)
			transfer := l.Begin()
			*k[bulk] = transport.TCPState{Acked: uploadBytes, SendBytesPerSecond: 1e9}
			var sent, moved, slack time.Duration
			for range 2 * time.Minute / progress.Tick {
				time.Sleep(progress.Tick)
				slack = max(slack, l.Slack())
				if l.Sending() {
					sent += progress.Tick
				}
				if transfer.Moving(bulk) {
					moved += progress.Tick
				}
			}
			if sent < c.want || sent > c.want+2*time.Second || moved != sent {
				t.Errorf("%s: sending for %v and moving for %v, want %v", name, sent, moved, c.want)
			}
			if !l.Slow() || slack < min(c.queue, transport.SlackMax) {
				t.Errorf("%s: slow %v, with a slack of up to %v", name, l.Slow(), slack)
			}
			time.Sleep(2 * time.Hour)
			before := questions.Load()
			l.read()
			synctest.Wait()
			if questions.Load() != before {
				t.Errorf("%s: an idle link asks questions", name)
			}
		})
	}
}
