package poolrpc

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/pagemem"
	"dfs/internal/net/link"
	"dfs/internal/net/transport"
	"dfs/internal/vocab/selfcheck"
	"dfs/pool/slot"
	"dfs/pool/stripe"
	"dfs/pool/table"
)

// The limits of one node. Each request that moves slots holds a buffer, and further requests wait.
const (
	servedConnsMax = 512
	servedGetsMax  = 48
	servedOtherMax = 16 // pulls and summaries
	servedPutsMax  = 24 // for each position in a chain
	servedCutsMax  = 16 // Puts that this node cuts into shards
)

// Server is a node's side of the pool connections. It is safe for concurrent use.
type Server struct {
	disks Disks
	peers *peers
	slots slotCache
	runs  *pagemem.Mappings
	coder *stripe.Coder

	gets, others permits
	// puts is indexed by the number of copies that follow. A Put waits only for one with a lower index, so chains that
	// run in opposite directions cannot deadlock.
	puts [table.CopiesMax]permits
	// A Put of one shard takes no permit. Its sender needs all nodes of the layout at once, so two senders could deadlock.
	// The senders' own cuts bound those Puts.
	cuts      permits
	shardPuts atomic.Int32

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	serving sync.WaitGroup

	mu        sync.Mutex
	conns     map[*served]struct{}
	completed map[diskWork]uint64 // successful operations
}

// diskWork is a disk's reads or its writes. Reads from the page cache say nothing about the progress of writes.
type diskWork struct {
	disk    slot.DiskID
	writing bool
}

// NewServer returns a server that forwards through dial. It closes each connection until Handle is called.
func NewServer(dial transport.DialFunc) *Server {
	onward := new(link.Link)
	s := &Server{peers: newPeers(onward, onward.Dialer(dial)),
		gets: make(permits, servedGetsMax), others: make(permits, servedOtherMax),
		runs: pagemem.NewMappings(servedRunsMax), conns: map[*served]struct{}{}, completed: map[diskWork]uint64{},
		coder: stripe.NewCoder(), cuts: make(permits, servedCutsMax)}
	for i := range s.puts {
		s.puts[i] = make(permits, servedPutsMax)
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// SetReporter names who hears of wrong parity. Call it before Serve.
func (s *Server) SetReporter(failed selfcheck.Reporter) { s.coder.Failed = failed }

// Handle sets the disks. Call it once.
func (s *Server) Handle(disks Disks) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disks = disks
}

// Serve takes over a connection whose magic has been read, and returns at once. The peer must be allowed to use the pool.
func (s *Server) Serve(socket net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.disks == nil || s.ctx.Err() != nil || len(s.conns) >= servedConnsMax && !s.evictLocked() {
		_ = socket.Close()
		return
	}
	c := newServed(s, socket)
	s.conns[c] = struct{}{}
	s.serving.Add(1)
	c.leave = sync.OnceFunc(func() {
		defer s.serving.Done()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.conns, c)
	})
	go func() {
		defer c.leave()
		c.serve()
	}()
}

// evictLocked closes the connection that has been idle for longest, if there is any. One that has only just become
// idle may have a Put on its way, whose failure would be blamed on a disk.
func (s *Server) evictLocked() bool {
	byAge := func(a, b *served) int { return cmp.Compare(a.idleSince.Load(), b.idleSince.Load()) }
	for _, c := range slices.SortedFunc(maps.Keys(s.conns), byAge) {
		if c.state.CompareAndSwap(connIdle, connEvicted) {
			_ = c.socket.Close()
			delete(s.conns, c)
			return true
		}
	}
	return false
}

// Close closes all connections and waits for their requests, except for reads that are blocked on a disk.
func (s *Server) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.serving.Wait()
	s.peers.close()
}

// receivingPuts returns the number of connections on which slots are arriving.
func (s *Server) receivingPuts() (n int) {
	for _, limit := range s.puts {
		n += len(limit)
	}
	return n + len(s.cuts) + int(s.shardPuts.Load())
}

// onDisk runs an operation, and gives up with KindTimeout if the disk completes no such work for patience.
func (s *Server) onDisk(ctx context.Context, work diskWork, patience time.Duration, op func(context.Context) error) error {
	ctx, stop := watch(ctx, func() time.Duration { return patience }, func() (own, shared uint64) {
		return 0, s.completedOf(work)
	})
	defer stop()
	if err := op(ctx); err != nil {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		// Writers take KindUnavailable for the loss of the node, and would avoid its other disks too.
		if work.writing && errors.Is(err, errors.KindUnavailable) {
			return errors.New(errors.KindIO, "%v", err)
		}
		return err
	}
	s.countCompleted(work)
	return nil
}

func (s *Server) countCompleted(work diskWork) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.completed[work]++
}

func (s *Server) completedOf(work diskWork) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.completed[work]
}
