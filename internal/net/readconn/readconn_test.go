package readconn

import (
	"bytes"
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/net/answers"
	"dfs/internal/net/link"
	"dfs/internal/vocab/blockio"
	"dfs/tests/support/golden"
)

const (
	appliedIndex = 100
	failingVDisk = 13
	hangingVDisk = 14
	patience     = time.Second
)

// readPattern fills each block with the low byte of its number. Blocks with an even number are present.
func readPattern(ctx context.Context, r Request, results []blockio.ReadResult) (uint64, error) {
	switch {
	case r.MinIndex > appliedIndex:
		return 0, errors.Of(errors.KindNotReached)
	case r.Spans[0].VDisk == failingVDisk:
		return 0, errors.Of(errors.KindCorrupt)
	case r.Spans[0].VDisk == hangingVDisk:
		<-ctx.Done()
		return 0, ctx.Err()
	}
	for i, s := range r.Spans {
		clear(results[i].Present)
		for j := range s.Count {
			copy(results[i].Data[j*blockio.BlockSize:], bytes.Repeat([]byte{byte(s.Block + j)}, blockio.BlockSize))
			results[i].Present[j/8] |= byte(1-(s.Block+j)%2) << (j % 8)
		}
	}
	return appliedIndex, nil
}

// pair is a server and a pool that dials it.
type pair struct {
	server *Server
	pool   *Pool
	dials  atomic.Int32
}

func newPair(t *testing.T, pipe func() (client, server net.Conn)) *pair {
	p := &pair{server: NewServer()}
	p.server.Handle(readPattern, commitByName, answers.NewMemory())
	p.pool = NewPool(new(link.Link), func(context.Context) (net.Conn, error) {
		p.dials.Add(1)
		client, server := pipe()
		go func() {
			if _, err := io.ReadFull(server, make([]byte, len(Magic))); err == nil {
				p.server.Serve(server)
			}
		}()
		return client, nil
	})
	t.Cleanup(p.server.Close)
	t.Cleanup(p.pool.Close)
	return p
}

func (p *pair) read(t *testing.T, vdisk, minIndex uint64) error {
	r := Request{Spans: []blockio.Span{{VDisk: vdisk, Count: 1}}, MinIndex: minIndex}
	_, err := p.pool.Read(t.Context(), r, [][]byte{make([]byte, blockio.BlockSize)}, patience)
	p.pool.dialing.Wait()
	return err
}

// connect takes the server's offer and opens one connection.
func (p *pair) connect(t *testing.T) {
	t.Helper()
	p.pool.Offer(p.server.Instance())
	if err := p.read(t, 1, 0); err != errNoConn {
		t.Fatalf("a read without a connection: %v", err)
	}
	if err := p.read(t, 1, 0); err != nil {
		t.Fatalf("a read after the dial: %v", err)
	}
}

func (p *pair) served() int {
	synctest.Wait()
	p.server.mu.Lock()
	defer p.server.mu.Unlock()
	return p.server.open
}

func tcpPipe(t *testing.T) func() (net.Conn, net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return func() (net.Conn, net.Conn) { return client, server }
}

func TestBlocksArriveInTheirBuffers(t *testing.T) {
	scattered := make([]blockio.Span, blockio.ReadBlocksMax)
	for i := range scattered {
		scattered[i] = blockio.Span{VDisk: 1, Block: uint64(3 * i), Count: 1}
	}
	for name, pipe := range map[string]func() (net.Conn, net.Conn){"socket": tcpPipe(t), "stream": net.Pipe} {
		p := newPair(t, pipe)
		p.connect(t)
		for _, spans := range [][]blockio.Span{
			{{VDisk: 1, Block: 5, Count: 9}, {VDisk: 2, Block: 98, Count: 1}},
			{{VDisk: 1, Block: 7, Count: blockio.ReadBlocksMax}},
			scattered,
		} {
			r := Request{Spans: spans, MinIndex: appliedIndex}
			data := make([]byte, r.Blocks()*blockio.BlockSize)
			reply, err := p.pool.Read(t.Context(), r, slices.Collect(slices.Chunk(data, blockio.BlockSize)), time.Minute)
			if err != nil || reply.Index != appliedIndex {
				t.Fatalf("%s: index %d: %v", name, reply.Index, err)
			}
			want := r.Results(make([]byte, len(data)), make([]byte, r.bitmapBytes()))
			_, _ = readPattern(t.Context(), r, want)
			for i, got := range r.Results(data, reply.Bitmaps) {
				if !bytes.Equal(got.Data, want[i].Data) || !bytes.Equal(got.Present, want[i].Present) {
					t.Fatalf("%s: span %d of %d is wrong", name, i, len(spans))
				}
			}
		}
	}
}

func TestRefusedReadsKeepTheConnection(t *testing.T) {
	p := newPair(t, tcpPipe(t))
	p.connect(t)
	if err := p.read(t, 1, appliedIndex+1); !errors.Is(err, errors.KindNotReached) {
		t.Fatalf("a read of a lagging node: %v", err)
	}
	if err := p.read(t, failingVDisk, 0); err != errFailed {
		t.Fatalf("a read of a damaged block: %v", err)
	}
	if err := p.read(t, 1, 0); err != nil || p.dials.Load() != 1 {
		t.Fatalf("after %d dials: %v", p.dials.Load(), err)
	}
}

func TestReplyBelowTheMinimumIndexIsRefused(t *testing.T) {
	p := newPair(t, net.Pipe)
	p.server.Handle(func(context.Context, Request, []blockio.ReadResult) (uint64, error) { return 6, nil }, commitByName, answers.NewMemory())
	p.connect(t)
	if err := p.read(t, 1, 7); err != errFailed {
		t.Fatal(err)
	}
}

func TestOnlyTheOfferedInstanceIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, net.Pipe)
		if err := p.read(t, 1, 0); err != errNoConn || p.dials.Load() != 0 {
			t.Fatalf("without an offer: %d dials, %v", p.dials.Load(), err)
		}
		p.pool.Offer(p.server.Instance() + 2)
		for range 3 {
			if err := p.read(t, 1, 0); err != errNoConn || p.dials.Load() != 1 {
				t.Fatalf("with the offer of another process: %d dials, %v", p.dials.Load(), err)
			}
			time.Sleep(pauseMax)
		}
		p.connect(t)
	})
}

func TestSilentNodeCostsOneWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, net.Pipe)
		p.connect(t)
		start := time.Now()
		if err := p.read(t, hangingVDisk, 0); !errors.Is(err, errors.KindUnavailable) || time.Since(start) != patience {
			t.Fatalf("after %v: %v", time.Since(start), err)
		}
		p.pool.Offer(p.server.Instance())
		if err := p.read(t, 1, 0); err != errNoConn || p.dials.Load() != 1 {
			t.Fatalf("during the pause: %d dials, %v", p.dials.Load(), err)
		}
		time.Sleep(silenceMax)
		if n := p.served(); n != 0 {
			t.Fatalf("the node still serves %d connections", n)
		}
		p.connect(t)
	})
}

func TestConnectionsAreBoundedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, net.Pipe)
		p.pool.Offer(p.server.Instance())
		var taken []*conn
		for range 4 * ConnsMax {
			if c := p.pool.take(); c != nil {
				taken = append(taken, c)
			}
			p.pool.dialing.Wait()
		}
		if len(taken) != ConnsMax || p.served() != ConnsMax {
			t.Fatalf("%d connections, %d at the node", len(taken), p.served())
		}
		for _, c := range taken {
			p.pool.put(c, true)
		}
		time.Sleep(idleMax)
		if n := p.served(); n != 0 {
			t.Fatalf("%d idle connections are left", n)
		}
		var clients sync.WaitGroup
		for range ServedMax + 1 {
			client, server := net.Pipe()
			p.server.Serve(server)
			clients.Go(func() { _, _ = io.Copy(io.Discard, client) })
		}
		if n := p.served(); n != ServedMax {
			t.Fatalf("the node serves %d connections", n)
		}
		clients.Wait() // the node closes silent connections
	})
}

func TestRequestsBeyondTheLimitsAreInvalid(t *testing.T) {
	for name, spans := range map[string][]blockio.Span{
		"no span":         nil,
		"too many spans":  make([]blockio.Span, blockio.ReadBlocksMax+1),
		"an empty span":   {{VDisk: 1}},
		"too many blocks": {{Count: blockio.ReadBlocksMax}, {Count: 1}},
		"beyond the end":  {{Block: 1<<64 - 1, Count: 2}},
	} {
		if _, err := readRequest(bytes.NewReader(appendRequest(nil, Request{Spans: spans}))); !errors.Is(err, errors.KindInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestGoldenExchange(t *testing.T) {
	r := Request{Spans: []blockio.Span{{VDisk: 3, Block: 0x1234, Count: 1}}, MinIndex: 9, View: 7}
	wire := bytes.NewBuffer(appendRequest(appendHello(nil, 0x1122334455667788), r))
	s := NewServer()
	defer s.Close()
	s.Handle(readPattern, commitByName, answers.NewMemory())
	if err := s.reply(t.Context(), wire, r); err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "exchange-v1.hex", wire.Bytes()[:wire.Len()-blockio.BlockSize+8]) // with the start of the block
}
