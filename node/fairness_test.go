package node

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/internal/vocab/lockstate"
	"dfs/internal/wire/filepb"
)

// thinClient is an attached client of the first node, which acts as root.
type thinClient struct {
	filepb.FilesClient
	conn *grpc.ClientConn
	id   []byte
}

func (c *tlsCluster) thinClient(t *testing.T, name string, options ...grpc.DialOption) thinClient {
	dial := transport.Dialer(succeeded(c.ca.NewCredentials(pki.Identity{Name: name, Role: pki.RoleClient})))
	conn := succeeded(grpc.NewClient(c.addrs[0], append(cluster.DialOptions(nil, cluster.Dialer(dial)), options...)...))
	t.Cleanup(func() { _ = conn.Close() })
	client := thinClient{filepb.NewFilesClient(conn), conn, []byte(rand.Text()[:16])}
	if err := client.attachAs(t, "0.8.0"); err != nil {
		t.Fatal(err)
	}
	return client
}

func (c thinClient) attachAs(t *testing.T, version string) error {
	ctx := metadata.AppendToOutgoingContext(t.Context(), lockstate.ThinVersionKey, version)
	_, err := succeeded(c.Attach(ctx, &filepb.AttachRequest{Client: c.id})).Recv()
	return err
}

func TestAThinClientBefore08IsRefused(t *testing.T) {
	client := startTLSCluster(t, succeeded(pki.NewCA()), 1).thinClient(t, "desk")
	if err := client.attachAs(t, "9524aa8"); !errors.Is(err, errors.KindTooNew) {
		t.Error(err)
	}
}

// Without these bits, a thin client of 0.8 takes the node for an older one.
func TestAThinClientOf08IsOfferedOrdering(t *testing.T) {
	client := startTLSCluster(t, succeeded(pki.NewCA()), 1).thinClient(t, "desk")
	ctx := metadata.AppendToOutgoingContext(t.Context(), lockstate.ThinVersionKey, "0.8.0")
	attached := succeeded(succeeded(client.Attach(ctx, &filepb.AttachRequest{Client: client.id})).Recv())
	session := succeeded(client.OpenSession(ctx, &filepb.SessionRequest{Client: client.id}))
	if !attached.GetOrdersLocks() || !session.GetOrdersWrites() {
		t.Errorf("the replies are %v and %v", attached, session)
	}
}

func (c thinClient) create(t *testing.T, name string) *filepb.Handle {
	request := &filepb.MakeRequest{Client: c.id, Dir: 1, Name: []byte(name), Mode: 0o644, Flags: syscall.O_RDWR}
	return &filepb.Handle{Client: c.id, Number: succeeded(c.Create(t.Context(), request)).GetNumber()}
}

// TestUnreadRepliesStallNoOtherCertificate: more connections give a certificate no more memory.
func TestUnreadRepliesStallNoOtherCertificate(t *testing.T) {
	c := startTLSCluster(t, succeeded(pki.NewCA()), 1)
	other := c.thinClient(t, "other")
	file := other.create(t, "file")
	succeeded(other.Write(t.Context(), &filepb.WriteRequest{Handle: file, Data: make([]byte, 1<<20)}))
	begun := make(chan struct{}, 10*20)
	for range 10 {
		slow := c.thinClient(t, "slow", grpc.WithStaticStreamWindowSize(64<<10))
		read := &filepb.ReadRequest{Handle: slow.create(t, "file"), Length: 1 << 20}
		for range 20 {
			stream := succeeded(slow.conn.NewStream(t.Context(), &grpc.StreamDesc{}, filepb.Files_Read_FullMethodName))
			succeeded(0, stream.SendMsg(read))
			go func() {
				_, _ = stream.Header()
				begun <- struct{}{}
			}()
		}
	}
	for range 64 {
		<-begun
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for range 20 {
		if _, err := other.Read(ctx, &filepb.ReadRequest{Handle: file, Length: 1 << 20}); err != nil {
			t.Fatalf("another certificate's read: %v", err)
		}
	}
	if len(begun) > 0 {
		t.Errorf("one certificate has %d MiB of unread replies, want 64", 64+len(begun))
	}
}

func TestFileLocksAreDividedFairly(t *testing.T) {
	c := startTLSCluster(t, succeeded(pki.NewCA()), 1)
	greedy, twin, other := c.thinClient(t, "greedy"), c.thinClient(t, "greedy"), c.thinClient(t, "other")
	const unlock = 2
	set := func(client thinClient, file *filepb.Handle, kind uint32, start, end uint64) error {
		lock := &filepb.Lock{Owner: 1, Start: start, End: end, Type: kind}
		_, err := client.SetLock(t.Context(), &filepb.LockRequest{Handle: file, Lock: lock})
		return err
	}
	var held atomic.Int64
	fill := func(file *filepb.Handle) {
		for i := uint64(0); i < 128 && set(greedy, file, 0, 4*i, 4*i+2) == nil; i++ {
			held.Add(1)
		}
	}
	first := greedy.create(t, "first")
	fill(first)
	var wg sync.WaitGroup
	for worker := range 32 {
		wg.Go(func() {
			for i := range 16 {
				fill(greedy.create(t, fmt.Sprint(worker, "-", i)))
			}
		})
	}
	wg.Wait()
	fill(greedy.create(t, "last"))
	if held.Load() != 1<<15 {
		t.Errorf("one certificate has %d locks, want half of the node's", held.Load())
	}
	if err := set(other, other.create(t, "other"), 0, 0, 0); err != nil {
		t.Errorf("another certificate: %v", err)
	}
	twins := twin.create(t, "twin")
	if err := set(twin, twins, 0, 0, 0); !errors.Is(err, errors.KindNoLocks) {
		t.Errorf("another client with the same certificate: %v", err)
	}
	if err := set(greedy, first, unlock, 1, 1); !errors.Is(err, errors.KindNoLocks) {
		t.Errorf("an unlock that splits a lock: %v", err)
	}
	if err := set(greedy, first, unlock, 0, 0); err != nil {
		t.Errorf("an unlock that shortens a lock: %v", err)
	}
	succeeded(greedy.Release(t.Context(), &filepb.HandleRequest{Handle: first}))
	if err := set(twin, twins, 0, 0, 0); err != nil {
		t.Errorf("after a close: %v", err)
	}
}
