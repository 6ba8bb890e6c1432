package node

import (
	"context"
	"crypto/tls"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/client/selfcheckrpc"
	"dfs/internal/net/answers"
	"dfs/internal/net/cluster"
	"dfs/internal/net/mux"
	"dfs/internal/net/readconn"
	"dfs/internal/net/transport"
	"dfs/node/accounts"
	"dfs/node/sessions"
	"dfs/pool/poolrpc"
)

// drainWait is how long calls in flight may still take when a node stops.
const drainWait = time.Second

// cancelWait is how long a stopping node then waits for the handlers that it has cancelled.
const cancelWait = 2 * time.Second

// host is the network side of a node: its one port, the mux that divides it, and the gRPC servers.
type host struct {
	mux   *mux.Mux
	grpc  *grpc.Server
	reads *readconn.Server
	pool  *poolrpc.Server

	thin      *grpc.Server // has the same services as grpc; see thinDispatcher
	thinConns *transport.Queue

	fileCalls fileCalls
	logins    accounts.Verifier
	checks    *selfcheckrpc.Sender // nil before reportChecksTo

	guard     *transport.Guard // nil on a plain node
	enrolment atomic.Pointer[enrolment]

	closing  atomic.Bool
	life     context.Context    // ends with cutConns
	cutConns context.CancelFunc // closes the connections of both gRPC servers
	wg       sync.WaitGroup
}

// openHost opens the port. Nothing is accepted before serve. With credentials, it makes opt.Host.Dial use TLS.
func openHost(opt *Options) (*host, error) {
	if err := checkCredentials(opt); err != nil {
		return nil, err
	}
	listener, err := opt.Host.listen(opt.Listen)
	if err != nil {
		return nil, err
	}
	h, options := &host{reads: readconn.NewServer(), fileCalls: newFileCalls()}, cluster.ServerOptions(nil)
	options = append(options, h.logins.ServerOptions()...)
	creds := cluster.TransportCredentials(nil)
	if opt.Credentials != nil {
		h.guard = transport.NewGuard(opt.Credentials, h.admit, opt.Logger)
		handlers := transport.ListenOptions{Enrol: h.enrol, Plain: mux.RefusePlain}
		if opt.Unlocker != nil {
			handlers.Unlock = opt.Unlocker.Serve
		}
		if opt.Host.Listen == nil {
			handlers.Local = transport.LocalAddresses(listener.Addr(), opt.Listen, opt.Advertise)
		}
		listener = h.guard.Listen(listener, handlers)
		opt.Host.Dial = h.guard.Dialer(opt.Host.Dial)
		creds = passThrough{}
		options = append(options, access.ServerOptions(creds, string(opt.ID), opt.Logger)...)
	}
	h.life, h.cutConns = context.WithCancel(context.Background())
	cutter := connCutter{TransportCredentials: creds, ctx: h.life}
	options = append(options, grpc.Creds(cutter), grpc.ChainUnaryInterceptor(h.fileCalls.intercept))
	clients := sessions.NewThinClients(string(opt.ID))
	options = append(options, clients.ServerOptions()...)
	h.mux, h.thinConns = mux.New(listener, opt.Logger), transport.NewQueue(listener.Addr())
	h.thin = grpc.NewServer(slices.Concat(options, answers.ThinServerOptions())...)
	h.pool = poolrpc.NewServer(opt.Host.Dial)
	creds = readConnDispatcher{thinDispatcher{cutter, h.thinConns}, h.reads, h.pool}
	h.grpc = grpc.NewServer(append(options, grpc.Creds(creds))...)
	clients.Register(h)
	return h, nil
}

// reportChecksTo makes h.checks, which takes the node's failed checks to the leader of peers.
func (h *host) reportChecksTo(peers *cluster.Cluster, opt *Options) {
	h.checks = selfcheckrpc.Start(peers, selfcheckrpc.Options{Machine: string(opt.ID), Log: opt.Logger})
	h.pool.SetReporter(h.checks.Report)
}

// RegisterService implements grpc.ServiceRegistrar for both servers.
func (h *host) RegisterService(desc *grpc.ServiceDesc, service any) {
	h.each(func(server *grpc.Server) { server.RegisterService(desc, service) })
}

func (h *host) each(f func(*grpc.Server)) {
	f(h.thin)
	f(h.grpc)
}

func checkCredentials(opt *Options) error {
	if opt.Credentials == nil {
		return nil
	}
	role := pki.RoleNode
	if opt.Storage {
		role = pki.RoleStorage
	}
	if id := opt.Credentials.Identity(); id.Role != role || id.Node != string(opt.ID) {
		return errors.New(errors.KindInvalid, "node %q cannot run with the certificate of %s: "+
			"use the configuration that dfs init or dfs join wrote for this node", opt.ID, id)
	}
	return nil
}

// enrolment is what a TLS host needs from the enrolment service.
type enrolment struct {
	registry access.Registry
	handle   func(*tls.Conn)
}

// setEnrolment must precede serve. Without it, the host admits every certificate of its CA and enrols nobody.
func (h *host) setEnrolment(registry access.Registry, handle func(*tls.Conn)) {
	h.enrolment.Store(&enrolment{registry: registry, handle: handle})
}

func (h *host) admit(ctx context.Context, p pki.Peer) (pki.Identity, error) {
	if e := h.enrolment.Load(); e != nil {
		return e.registry.Enrolled(ctx, p)
	}
	return p.Identity, nil
}

func (h *host) enrol(conn *tls.Conn) {
	if e := h.enrolment.Load(); e != nil {
		e.handle(conn)
	}
}

// serve starts accepting connections. If a listener ends before the host is closed, serve calls fatal: the node could
// otherwise go on leading while no client can reach it.
func (h *host) serve(fatal func(error)) {
	run := func(name string, serve func() error) {
		if err := serve(); err != nil && !h.closing.Load() {
			fatal(errors.New(errors.KindIO, "the node's %s listener at %s has ended: %w", name, h.mux.Addr(), err))
		}
	}
	h.wg.Go(func() { run("TCP", h.mux.Serve) })
	// These two return only after the last handler, so close does not wait for them.
	go run("gRPC", func() error { return h.grpc.Serve(h.mux.GRPC()) })
	go run("thin clients'", func() error { return h.thin.Serve(h.thinConns) })
}

// close stops the gRPC servers and closes the port. Calls in flight get drainWait, or until ctx ends. They are
// then cancelled, and a handler that outlasts cancelWait is left behind.
//
// close must not call Server.Stop, which needs the mutex that GracefulStop holds while it waits for handlers.
// That wait would have no limit, and would stop virtual time.
func (h *host) close(ctx context.Context) {
	h.closing.Store(true)
	if h.checks != nil {
		h.checks.Close()
	}
	ctx, cancel := context.WithTimeout(ctx, drainWait)
	defer cancel()
	drained := make(chan struct{})
	go func() {
		var servers sync.WaitGroup
		h.each(func(server *grpc.Server) { servers.Go(server.GracefulStop) })
		servers.Wait()
		close(drained)
	}()
	select {
	case <-drained:
	case <-ctx.Done():
	}
	h.cutConns()
	select {
	case <-drained:
	case <-time.After(cancelWait):
	}
	h.reads.Close()
	h.pool.Close()
	_ = h.mux.Close() // it fails only if the listener has ended already
	h.wg.Wait()
	if h.guard != nil {
		h.guard.Close()
	}
}
