package node

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"dfs/internal/net/cluster"
	"dfs/internal/wire/filepb"
)

// closeCase is a call that is in flight while its host closes.
type closeCase struct {
	work       time.Duration // how long the handler takes unless it is cancelled
	linger     time.Duration // how long it waits after its cancellation
	callerGone bool          // the caller disconnects first
	crash      bool          // the context of close has ended

	wantTook  time.Duration
	wantReply bool
}

// A goroutine that waits for a mutex stops virtual time. So this test hangs if close takes a mutex of gRPC.
func TestCloseWithCallInFlight(t *testing.T) {
	const brief, long = 300 * time.Millisecond, time.Hour
	for name, c := range map[string]closeCase{
		"finishes":           {work: brief, wantTook: brief, wantReply: true},
		"is cancelled":       {work: long, wantTook: drainWait},
		"lingers":            {work: long, linger: brief, wantTook: drainWait + brief},
		"lingers in a crash": {work: long, linger: brief, crash: true, callerGone: true, wantTook: brief},
		"hangs":              {work: long, linger: long, wantTook: drainWait + cancelWait},
		"hangs alone":        {work: long, linger: long, callerGone: true, wantTook: drainWait + cancelWait},
	} {
		for server, service := range map[string]string{"full": "dfs.Test", "thin": filepb.Files_ServiceDesc.ServiceName} {
			t.Run(name+"/"+server, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { c.run(t, service) })
			})
		}
	}
}

func (c closeCase) handle(_ any, stream grpc.ServerStream) error {
	select {
	case <-time.After(c.work):
	case <-stream.Context().Done():
		time.Sleep(c.linger)
	}
	return stream.SendMsg(&filepb.Empty{})
}

func (c closeCase) run(t *testing.T, service string) {
	listener := bufconn.Listen(64 << 10)
	opt := soloOptions(t, nil)
	opt.Host.Listen = func(string) (net.Listener, error) { return listener, nil }
	h := succeeded(openHost(&opt))
	streams := []grpc.StreamDesc{{StreamName: "Wait", Handler: c.handle, ServerStreams: true}}
	h.RegisterService(&grpc.ServiceDesc{ServiceName: service, Streams: streams}, nil)
	h.serve(func(err error) { t.Error(err) })

	dial := func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }
	conn := succeeded(grpc.NewClient("passthrough:node", cluster.DialOptions(nil, dial)...))
	defer func() { _ = conn.Close() }()
	outcome := make(chan error)
	go func() { outcome <- conn.Invoke(t.Context(), "/"+service+"/Wait", &filepb.Empty{}, &filepb.Empty{}) }()
	synctest.Wait()
	if c.callerGone {
		noError(t, conn.Close())
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if c.crash {
		cancel()
	}

	start := time.Now()
	h.close(ctx)
	if took := time.Since(start); took != c.wantTook {
		t.Errorf("close took %v, want %v", took, c.wantTook)
	}
	if err := <-outcome; (err == nil) != c.wantReply {
		t.Errorf("the call returned %v", err)
	}
	time.Sleep(c.linger) // the handler must end before the bubble does
}
