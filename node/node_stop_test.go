package node

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

// soloOptions describes the only node of a cluster. Its errors go to fatal.
func soloOptions(t *testing.T, fatal chan<- error) Options {
	const addr = "a:1"
	return Options{
		ID: "a", Listen: "127.0.0.1:0", Advertise: addr, Bootstrap: map[blockstore.NodeID]string{"a": addr},
		Data: t.TempDir(), LogKind: raftstore.LogSeg, Logger: slog.New(slog.DiscardHandler), Fatal: func(err error) { fatal <- err },
		Host: Host{Dial: func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }},
	}
}

// A start that fails after the replica was opened must release the data directory.
func TestFailedStartClosesTheReplica(t *testing.T) {
	fatal := make(chan error, 2)
	opt := soloOptions(t, fatal)
	opt.Locks.TTL = time.Nanosecond
	if _, err := Start(opt); !errors.Is(err, errors.KindInvalid) {
		t.Fatalf("a start with a lease below the minimum: %v", err)
	}
	opt.Locks.TTL = 0
	node, err := Start(opt)
	noError(t, err)
	noError(t, node.Close(t.Context()))
	if len(fatal) > 0 {
		t.Errorf("an orderly stop was fatal: %v", <-fatal)
	}
}

func TestEndOfAListenerIsFatal(t *testing.T) {
	for _, name := range []string{"TCP", "gRPC"} {
		t.Run(name, func(t *testing.T) {
			fatal := make(chan error, 2)
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			noError(t, err)
			opt := soloOptions(t, fatal)
			opt.Host.Listen = func(string) (net.Listener, error) { return listener, nil }
			node, err := Start(opt)
			noError(t, err)
			defer func() { noError(t, node.Close(t.Context())) }()
			if name == "TCP" {
				noError(t, listener.Close())
			} else {
				noError(t, node.host.mux.GRPC().Close())
			}
			select {
			case err := <-fatal:
				if !strings.Contains(err.Error(), name+" listener") {
					t.Error(err)
				}
			case <-time.After(10 * time.Second):
				t.Error("the node goes on without its listener")
			}
		})
	}
}

var noError = expect.NoError
