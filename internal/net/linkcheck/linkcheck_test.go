package linkcheck

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/linkpb"
	"dfs/tests/support/expect"
)

func TestProbeOfARunningAndAStoppedNode(t *testing.T) {
	listener := expect.Value(net.Listen("tcp", "127.0.0.1:0"))
	server := grpc.NewServer(cluster.ServerOptions(nil)...)
	Register(t.Context(), server, nil, nil)
	go func() { _ = server.Serve(listener) }()
	to := Peer{Address: listener.Addr().String()}
	if got := Probe(t.Context(), nil, to); got.Outcome != Passes || !got.IsLocal {
		t.Errorf("running: %+v", got)
	}
	server.Stop()
	if got := Probe(t.Context(), nil, to); got.Outcome != Refused {
		t.Errorf("stopped: %+v", got)
	}
}

func TestJudgeFailure(t *testing.T) {
	toNode, fromPeer := socket{remotePort: 7470}, socket{remotePort: 40000}
	for name, c := range map[string]struct {
		err  error
		open []socket
		want Outcome
	}{
		"off":                     {want: Silent},
		"just switched off":       {open: []socket{{remotePort: 7470, silence: connectWait}}, want: Silent},
		"a firewall drops":        {open: []socket{fromPeer}, want: Blocked},
		"a firewall prohibits":    {err: syscall.EHOSTUNREACH, open: []socket{fromPeer}, want: Blocked},
		"a firewall rejects":      {err: syscall.ECONNREFUSED, open: []socket{toNode}, want: Blocked},
		"stopped, beside a mount": {err: syscall.ECONNREFUSED, open: []socket{fromPeer}, want: Refused},
		"a long queue":            {open: []socket{toNode, {roundTrip: 4 * time.Second}}, want: Unknown},
	} {
		if got := judgeFailure(c.err, "7470", c.open); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// compareOver runs compareSizes over a link with an MTU of 9000, on which an echo takes the given time.
func compareOver(ctx context.Context, takes func(packetBytes int) time.Duration) (Outcome, int) {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeMax)
	defer cancel()
	return compareSizes(ctx, func(ctx context.Context, size int) error {
		return retry.Sleep(ctx, takes(cmp.Or(size, 9000)))
	})
}

func TestLostLargePackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for packetMax, want := range map[int]int{
			4000: 1500, 1500: 1500, 1492: 1400, 1300: 1280, 1232: 1200, 1100: 1000, 600: 576,
		} {
			outcome, passing := compareOver(t.Context(), func(size int) time.Duration {
				if size > packetMax {
					return time.Hour
				}
				return 300 * time.Millisecond
			})
			if outcome != LargePackets || passing != want {
				t.Errorf("up to %d bytes: got %q and %d", packetMax, outcome, passing)
			}
		}
	})
}

func TestSlowOrLossyLinkIsNoWrongMTU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		random := rand.New(rand.NewPCG(1, 1))
		for base := time.Millisecond; base < 10*time.Second; base += base / 50 {
			outcome, _ := compareOver(t.Context(), func(int) time.Duration {
				mu.Lock()
				defer mu.Unlock()
				return base + time.Duration(random.IntN(2))*time.Second // a lost SYN
			})
			if outcome == LargePackets {
				t.Fatalf("echoes of %v are taken for lost packets", base)
			}
		}
	})
}

func TestCallersShareARound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var probes atomic.Int32
		s := &service{
			peers: func() []Peer { return []Peer{{Address: "far:1"}, {Address: "127.0.0.1:1"}} },
			probe: func(Peer) Link {
				probes.Add(1)
				return Link{Outcome: Passes}
			},
		}
		for range 300 {
			if reply := expect.Value(s.Check(t.Context(), nil)); len(reply.Links) != 1 {
				t.Fatalf("got %v", reply)
			}
			time.Sleep(roundEvery / 100)
		}
		if probes.Load() != 3 {
			t.Errorf("%d probes in the time of three rounds", probes.Load())
		}
	})
}

func TestEchoIsBounded(t *testing.T) {
	_, err := new(service).Echo(t.Context(), &linkpb.Padding{Padding: make([]byte, paddingBytesMax+1)})
	expect.Error(t, err, errors.KindInvalid, "above the limit")
}
