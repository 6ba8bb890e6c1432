package assembly

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/cluster"
	"dfs/internal/errors"
	"dfs/internal/mux"
)

// drainWait is how long calls in flight may still take when a node stops.
const drainWait = time.Second

// host is the network side of a node: its one port, the mux that divides it, and the gRPC server.
type host struct {
	mux  *mux.Mux
	grpc *grpc.Server

	closing atomic.Bool
	wg      sync.WaitGroup
}

// openHost opens the port. Nothing is accepted before serve.
func openHost(opt *NodeOptions) (*host, error) {
	listener, err := opt.Host.listen(opt.Listen)
	if err != nil {
		return nil, err
	}
	return &host{mux: mux.New(listener, opt.Logger), grpc: grpc.NewServer(cluster.ServerOptions(nil)...)}, nil
}

// serve starts accepting connections. If a listener ends before the host is closed, serve calls fatal: the node could
// otherwise go on leading while no client can reach it.
func (h *host) serve(fatal func(error)) {
	run := func(name string, serve func() error) {
		h.wg.Go(func() {
			if err := serve(); err != nil && !h.closing.Load() {
				fatal(errors.New(errors.KindIO, "the node's %s listener at %s has ended: %w", name, h.mux.Addr(), err))
			}
		})
	}
	run("TCP", h.mux.Serve)
	run("gRPC", func() error { return h.grpc.Serve(h.mux.GRPC()) })
}

// close stops the gRPC server and closes the port. Calls in flight get drainWait, or until ctx ends.
func (h *host) close(ctx context.Context) {
	h.closing.Store(true)
	ctx, cancel := context.WithTimeout(ctx, drainWait)
	defer cancel()
	drained := make(chan struct{})
	go func() {
		h.grpc.GracefulStop()
		close(drained)
	}()
	select {
	case <-drained:
	case <-ctx.Done():
		h.grpc.Stop()
	}
	_ = h.mux.Close() // it fails only if the listener has ended already
	h.wg.Wait()
}
