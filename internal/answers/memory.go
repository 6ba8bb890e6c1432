// Package answers bounds the memory that a node's answers to reads take.
//
// # Contract
//
// A service makes one Memory. Before it allocates anything for an answer it
// takes a Loan from it, and gives both to gRPC as a Lent. The memory counts until the
// client has taken the answer, or its connection has broken. One
// connection can have a part of all only: a client that was suspended with its
// questions asked does not keep the others waiting.
//
// Who holds a loan must not wait for another one of the same Memory.
package answers

import (
	"context"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/peer"

	"dfs/internal/errors"
)

const (
	// BytesMax bounds the data of all answers of one Memory: being read, or not taken by their clients yet.
	BytesMax = 128 << 20
	// ConnBytesMax is the part of it that one connection may have. No network needs more on its way to be busy.
	ConnBytesMax = 16 << 20
	// loansMax bounds the answers, however small: each read that waits for a disk takes a thread, and Go ends a program with 10,000 of them.
	loansMax = 4096
	// collectAfter is how long a read waits for memory before the garbage collector is asked for some, and the least time between two such requests.
	collectAfter = time.Second
)

// Memory lends the memory of answers. A read waits for its turn before anything is allocated for it.
type Memory struct {
	all *semaphore.Weighted

	mu        sync.Mutex
	conns     map[string]*connMemory // by remote address
	collected time.Time
}

// connMemory is what one connection may have. users counts who has or waits for some; the last one removes it.
type connMemory struct {
	left  *semaphore.Weighted
	users int
}

// NewMemory gives BytesMax to lend.
func NewMemory() *Memory {
	return &Memory{all: semaphore.NewWeighted(BytesMax), conns: make(map[string]*connMemory)}
}

// Take waits for so many bytes, ConnBytesMax at most, for an answer to the client whose call ctx is.
func (m *Memory) Take(ctx context.Context, bytes int64) (*Loan, error) {
	bytes = max(bytes, BytesMax/loansMax)
	conn := remoteOf(ctx)
	c := m.join(conn)
	if err := m.wait(ctx, c.left, bytes); err != nil {
		m.leave(conn, c)
		return nil, err
	}
	if err := m.wait(ctx, m.all, bytes); err != nil {
		c.left.Release(bytes)
		m.leave(conn, c)
		return nil, err
	}
	l := &Loan{giveBack: sync.OnceFunc(func() {
		m.all.Release(bytes)
		c.left.Release(bytes)
		m.leave(conn, c)
	})}
	// gRPC forgets some answers without freeing them: those that a connection had not sent when it broke.
	runtime.AddCleanup(l, func(giveBack func()) { giveBack() }, l.giveBack)
	return l, nil
}

func (m *Memory) join(conn string) *connMemory {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.conns[conn]
	if c == nil {
		c = &connMemory{left: semaphore.NewWeighted(ConnBytesMax)}
		m.conns[conn] = c
	}
	c.users++
	return c
}

func (m *Memory) leave(conn string, c *connMemory) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c.users--; c.users == 0 {
		delete(m.conns, conn)
	}
}

func (m *Memory) wait(ctx context.Context, s *semaphore.Weighted, bytes int64) error {
	if s.TryAcquire(bytes) {
		return nil
	}
	t := time.AfterFunc(collectAfter, m.collect)
	defer t.Stop()
	if err := s.Acquire(ctx, bytes); err != nil {
		return errors.New(errors.KindOf(err), "the read waited for others to be answered: %w", err)
	}
	return nil
}

// collect finds the loans that gRPC has forgotten: on a node that does little but wait for them the garbage collector would run every two minutes.
func (m *Memory) collect() {
	m.mu.Lock()
	due := time.Since(m.collected) >= collectAfter
	if due {
		m.collected = time.Now()
	}
	m.mu.Unlock()
	if due {
		runtime.GC()
	}
}

func remoteOf(ctx context.Context) string {
	if p, ok := peer.FromContext(ctx); ok {
		return p.Addr.String()
	}
	return ""
}

// Reserve is Take for a reply that does not go through gRPC. The caller calls release when the reply is sent.
func (m *Memory) Reserve(ctx context.Context, bytes int64) (release func(), err error) {
	loan, err := m.Take(ctx, bytes)
	if err != nil {
		return nil, err
	}
	return loan.GiveBack, nil
}
