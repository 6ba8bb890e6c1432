package answers

import (
	"context"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/net/cluster"
	"dfs/internal/wire/filepb"
)

// lazyConn is a client's connection. While its process is suspended it takes no more from the network.
type lazyConn struct {
	net.Conn
	awake atomic.Pointer[chan struct{}] // closed when it goes on; nil: it is awake
}

// Read gives what it has read when the client is awake.
func (c *lazyConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if awake := c.awake.Load(); awake != nil {
		<-*awake
	}
	return n, err
}

// suspend returns what wakes the client.
func (c *lazyConn) suspend() (wake func()) {
	awake := make(chan struct{})
	c.awake.Store(&awake)
	return func() {
		c.awake.Store(nil)
		close(awake)
	}
}

// answerBytes is how much each answer of a readers' node has.
const answerBytes = 4 << 20

// readers is a node on TCP that answers the read of a file.
type readers struct {
	t      *testing.T
	addr   string
	memory *Memory
	done   atomic.Int64 // answers made
}

type files struct {
	filepb.UnimplementedFilesServer
	r *readers
}

func (f *files) read(ctx context.Context, _ *filepb.ReadRequest) (*Lent, error) {
	loan, err := f.r.memory.Take(ctx, answerBytes)
	if err != nil {
		return nil, err
	}
	f.r.done.Add(1)
	return &Lent{Message: &filepb.DataResponse{Data: make([]byte, answerBytes)}, Loan: loan}, nil
}

func newReaders(t *testing.T) *readers {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &readers{t: t, addr: ln.Addr().String(), memory: NewMemory()}
	g := grpc.NewServer(cluster.ServerOptions(nil)...)
	g.RegisterService(Answering(filepb.Files_ServiceDesc, "Read", (*files).read), &files{r: r})
	go func() { _ = g.Serve(ln) }()
	t.Cleanup(g.Stop)
	return r
}

// dial connects a client.
func (r *readers) dial() (*grpc.ClientConn, *lazyConn) {
	lazy := new(lazyConn)
	conn, err := grpc.NewClient("passthrough:"+r.addr, cluster.DialOptions(nil, func(ctx context.Context, addr string) (net.Conn, error) {
		var err error
		lazy.Conn, err = new(net.Dialer).DialContext(ctx, "tcp", addr)
		return lazy, err
	})...)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { conn.Close() })
	r.read(conn)
	return conn, lazy
}

func (r *readers) read(conn *grpc.ClientConn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if _, err := filepb.NewFilesClient(conn).Read(ctx, new(filepb.ReadRequest)); err != nil {
		r.t.Error(err)
	}
}

// free waits until nobody has or waits for memory.
func (r *readers) free() {
	r.t.Helper()
	m := r.memory
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		m.mu.Lock()
		conns := len(m.conns)
		m.mu.Unlock()
		if conns == 0 && m.all.TryAcquire("", BytesMax) {
			m.all.Release("", BytesMax)
			return
		}
		if time.Now().After(deadline) {
			r.t.Fatalf("%d connections still have memory", conns)
		}
		m.collect()
	}
}

// TestReadsAreBounded: what a client does not take of its answers counts, however much it asks for. Another one is served meanwhile, and
// when the first one goes on it gets everything.
func TestReadsAreBounded(t *testing.T) {
	r := newReaders(t)
	slow, lazy := r.dial()
	other, _ := r.dial()
	r.free()
	before := r.done.Load()
	wake := lazy.suspend()
	var wg sync.WaitGroup
	for range 40 {
		wg.Go(func() { r.read(slow) })
	}
	const atOnce = int64(ConnBytesMax / answerBytes)
	for r.done.Load() < before+atOnce {
		time.Sleep(time.Millisecond)
	}
	r.read(other)
	// The system's socket buffers take a little, and so finish a few answers.
	if n := r.done.Load() - before; n > 3*atOnce {
		t.Errorf("%d answers were made for a client that takes none", n)
	}
	wake()
	wg.Wait()
	r.free()
}

// TestBrokenConnectionsGiveBack: the memory of answers that were never sent comes back.
func TestBrokenConnectionsGiveBack(t *testing.T) {
	r := newReaders(t)
	for range 2 * BytesMax / ConnBytesMax {
		conn, lazy := r.dial()
		before := r.done.Load()
		wake := lazy.suspend()
		ctx, cancel := context.WithCancel(t.Context())
		for range 8 {
			go func() {
				_, _ = filepb.NewFilesClient(conn).Read(ctx, new(filepb.ReadRequest))
			}()
		}
		for r.done.Load() < before+4 {
			time.Sleep(time.Millisecond)
		}
		lazy.Close()
		wake()
		cancel()
		conn.Close()
	}
	conn, _ := r.dial() // finds memory
	conn.Close()
	r.free()
}

// TestSmallAnswersGiveBack: gRPC returns no small buffer to a pool, and no answer of nothing.
func TestSmallAnswersGiveBack(t *testing.T) {
	m := NewMemory()
	for _, bytes := range []int{0, 1, 1 << 20} {
		loan, err := m.Take(t.Context(), ConnBytesMax)
		if err != nil {
			t.Fatal(err)
		}
		(&Lent{Message: &filepb.DataResponse{Data: make([]byte, bytes)}, Loan: loan}).MarshalBuffers().Free()
		if !m.all.TryAcquire("", BytesMax) {
			t.Fatalf("an answer of %d bytes was sent and still has its memory", bytes)
		}
		m.all.Release("", BytesMax)
		runtime.KeepAlive(loan)
	}
}

// TestSmallAnswersAreCounted: a connection has its part of loansMax, and no more.
func TestSmallAnswersAreCounted(t *testing.T) {
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	m := NewMemory()
	for range loansMax / (BytesMax / ConnBytesMax) {
		loan, err := m.Take(impatient, 1)
		if err != nil {
			t.Fatal(err)
		}
		defer loan.GiveBack()
	}
	if _, err := m.Take(impatient, 1); err == nil {
		t.Error("one more does not wait")
	}
}
