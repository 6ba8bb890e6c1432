package systemd

import (
	"context"
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyProgressExtendsAStart(t *testing.T) {
	for step, want := range map[work]int{{sectors: 8}: 3, {cpu: time.Second}: 3, {cpu: time.Millisecond}: 0} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 3*progressInterval+time.Second)
			defer cancel()
			done, sent := work{}, 0
			extendStart(ctx, func() work {
				done = work{done.sectors + step.sectors, done.cpu + step.cpu}
				return done
			}, func(string) { sent++ })
			if sent != want {
				t.Errorf("%+v per interval: %d extensions, want %d", step, sent, want)
			}
		})
	}
}

func TestExtendStartUsesTheSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify")
	socket, err := net.ListenPacket("unixgram", path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	t.Setenv("NOTIFY_SOCKET", path)
	synctest.Test(t, func(*testing.T) {
		defer ExtendStart(slog.Default())()
		synctest.Wait()
		for before, now := workDone(), workDone(); now.cpu-before.cpu < progressCPU; {
			now = workDone()
		}
		time.Sleep(progressInterval + time.Second)
	})
	if err := socket.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	buf := make([]byte, 256)
	if n, _, err := socket.ReadFrom(buf); err != nil || string(buf[:n]) != "EXTEND_TIMEOUT_USEC=300000000" {
		t.Errorf("got %q, error %v", buf, err)
	}
}
