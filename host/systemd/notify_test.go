package systemd

import (
	"context"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const testWatchdog = 8 * time.Second

// record supervises a node for a minute of virtual time, and returns when each line was sent.
func record(probe func(ctx context.Context, age time.Duration) Health) map[string][]time.Duration {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	start, sent := time.Now(), map[string][]time.Duration{}
	supervise(ctx, func() Health { return probe(ctx, time.Since(start)) }, testWatchdog, func(lines ...string) {
		for _, line := range lines {
			sent[line] = append(sent[line], time.Since(start))
		}
	})
	return sent
}

// expiry returns when the watchdog would fire, given the times at which it was reset.
func expiry(resets []time.Duration) time.Duration {
	deadline := testWatchdog
	for _, at := range resets {
		if at < deadline {
			deadline = at + testWatchdog
		}
	}
	return deadline
}

func TestSupervise(t *testing.T) {
	const never = -1
	for name, c := range map[string]struct {
		probe     func(ctx context.Context, age time.Duration) Health
		readyAt   time.Duration
		restarted bool
	}{
		"quorum after two seconds": {readyAt: 2 * time.Second,
			probe: func(_ context.Context, age time.Duration) Health { return Health{Serving: age >= 2*time.Second} }},
		"no quorum": {readyAt: readyWait,
			probe: func(context.Context, time.Duration) Health { return Health{} }},
		"failed from the start": {readyAt: never, restarted: true,
			probe: func(context.Context, time.Duration) Health { return Health{Failed: true} }},
		"deadlock": {readyAt: 0, restarted: true,
			probe: func(ctx context.Context, age time.Duration) Health {
				if age > 20*time.Second {
					<-ctx.Done()
				}
				return Health{Serving: true}
			}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sent := record(c.probe)
				ready := sent["READY=1"]
				if c.readyAt == never && len(ready) > 0 || c.readyAt != never && (len(ready) != 1 || ready[0] != c.readyAt) {
					t.Errorf("ready at %v, want %v", ready, c.readyAt)
				}
				if at := expiry(sent["WATCHDOG=1"]); (at < time.Minute) != c.restarted {
					t.Errorf("the watchdog fires at %v; want a restart: %v", at, c.restarted)
				}
				if stopping := sent["STOPPING=1"]; len(stopping) != 1 || stopping[0] != time.Minute {
					t.Errorf("stopping at %v", stopping)
				}
			})
		})
	}
}

func TestSuperviseUsesTheSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify")
	socket, err := net.ListenPacket("unixgram", path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	t.Setenv("NOTIFY_SOCKET", path)
	t.Setenv("WATCHDOG_USEC", "60000000")
	t.Setenv("WATCHDOG_PID", "")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	Supervise(ctx, func() Health { return Health{Serving: true, Summary: "two\nlines"} }, slog.Default())

	if err := socket.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"STATUS=two lines\nREADY=1\nWATCHDOG=1", "STOPPING=1"} {
		buf := make([]byte, 256)
		n, _, err := socket.ReadFrom(buf)
		if err != nil || !strings.HasPrefix(string(buf[:n]), want) {
			t.Fatalf("got %q, %v; want %q", buf[:n], err, want)
		}
	}
}
