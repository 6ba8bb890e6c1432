package cluster

import (
	"context"
	"net"
	"testing"

	"google.golang.org/grpc"
)

// TestDialTarget: gRPC must hand the address to the dialer unchanged, and resolve nothing itself.
func TestDialTarget(t *testing.T) {
	for _, addr := range []string{"boxa:7470", "192.0.2.1:7470", "[fe80::1%eth0]:7470", "[fe80::1%25]:7470"} {
		dialled := make(chan string, 1)
		conn, err := grpc.NewClient(DialTarget(addr), DialOptions(nil, func(ctx context.Context, addr string) (net.Conn, error) {
			dialled <- addr
			<-ctx.Done()
			return nil, ctx.Err()
		})...)
		if err != nil {
			t.Fatal(err)
		}
		conn.Connect()
		if got := <-dialled; got != addr {
			t.Errorf("%s is dialled as %s", addr, got)
		}
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	}
}
