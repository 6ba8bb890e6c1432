package readconn

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/pagemem"
	"dfs/internal/net/linger"
	"dfs/internal/net/link"
	"dfs/internal/vocab/blockio"
)

const (
	// ServedMax bounds the read connections of one node.
	ServedMax = 256
	// silenceMax is how long a connection may carry neither a request nor a byte of a reply. It frees the memory of a reply
	// that a suspended client does not receive.
	silenceMax = idleMax + 5*time.Second
)

// ReadFunc fills results, one for each span, and returns the index at which it has read them.
type ReadFunc func(ctx context.Context, r Request, results []blockio.ReadResult) (index uint64, err error)

// Server is a node's side of the read connections. It is safe for concurrent use.
type Server struct {
	instance uint64
	read     ReadFunc
	commit   CommitFunc
	memory   Memory

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	serving sync.WaitGroup

	mu   sync.Mutex
	open int
}

// NewServer returns a server with a new instance. Handle must precede the first Serve.
func NewServer() *Server {
	s := &Server{instance: rand.Uint64() | 1}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Memory limits the bytes of the replies in progress.
type Memory interface {
	// WithPeer returns a context in which Reserve charges the peer of conn.
	WithPeer(ctx context.Context, conn net.Conn) context.Context
	// Reserve waits until bytes are free, and returns the function that frees them again.
	Reserve(ctx context.Context, bytes int64) (release func(), err error)
}

// Handle sets the functions that read and commit, and the memory that the replies of reads count against.
func (s *Server) Handle(read ReadFunc, commit CommitFunc, memory Memory) {
	s.read, s.commit, s.memory = read, commit, memory
}

// Instance is what the node sends to offer read connections. For a nil Server it is 0, which is no offer.
func (s *Server) Instance() uint64 {
	if s == nil {
		return 0
	}
	return s.instance
}

// Serve takes over a connection whose Magic has been read, and returns at once. The peer must be allowed to read and
// write blocks.
func (s *Server) Serve(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == ServedMax || s.ctx.Err() != nil {
		_ = conn.Close()
		return
	}
	s.open++
	s.serving.Go(func() {
		s.serve(conn)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.open--
	})
}

// Close closes all connections and waits for their reads.
func (s *Server) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.serving.Wait()
}

func (s *Server) serve(conn net.Conn) {
	ctx, cancel := context.WithCancel(s.memory.WithPeer(s.ctx, conn))
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	watchdog := link.Watchdog{Conn: conn, Direction: link.Outbound, Patience: silenceMax, Expire: cancel}
	watchdog.Arm()
	defer watchdog.Disarm()
	in := bufio.NewReader(conn)
	if conn.SetDeadline(time.Time{}) != nil || !s.greet(in, conn) {
		return
	}
	waiter := linger.On(conn)
	for {
		tag, err := in.Peek(tagBytes)
		if err != nil {
			return
		}
		waiter.Arrived()
		watchdog.Arm()
		lingerLimit := linger.ForCommit
		switch kindOf(tag) {
		case commitFrame:
			err = serveCommit(ctx, in, conn, s.commit)
		case readFrame:
			lingerLimit, err = s.serveRead(ctx, in, conn)
		}
		if err != nil {
			return
		}
		waiter.Wait(lingerLimit)
	}
}

func (s *Server) serveRead(ctx context.Context, in io.Reader, out io.Writer) (lingerLimit time.Duration, _ error) {
	r, err := readRequest(in)
	if err != nil {
		return 0, err
	}
	return r.lingerLimit(), s.reply(ctx, out, r)
}

// greet reads the rest of the hello, and accepts it if it names this instance.
func (s *Server) greet(in io.Reader, out io.Writer) bool {
	hello := make([]byte, helloBytes)
	if _, err := io.ReadFull(in, hello[copy(hello, Magic):]); err != nil {
		return false
	}
	if !bytes.Equal(hello, appendHello(nil, s.instance)) {
		return false
	}
	_, err := io.WriteString(out, Magic)
	return err == nil
}

// reply serves one request. The head and the bitmaps end the buffer's first page, so the blocks are aligned and the
// reply takes one write.
func (s *Server) reply(ctx context.Context, out io.Writer, r Request) error {
	blocks := r.Blocks()
	class := classOf(blocks)
	release, err := s.memory.Reserve(ctx, int64(class.bytes()))
	if err != nil {
		return err
	}
	defer release()
	buffer := class.get()
	defer class.put(buffer)

	bitmaps := pagemem.Page - r.bitmapBytes()
	reply := (*buffer)[bitmaps-replyHeadBytes : pagemem.Page+blocks*blockio.BlockSize]
	index, err := s.read(ctx, r, r.Results((*buffer)[pagemem.Page:], (*buffer)[bitmaps:]))
	putReplyHead(reply, statusOf(err), index)
	if err != nil {
		reply = reply[:replyHeadBytes]
	}
	_, err = out.Write(reply)
	return err
}

func statusOf(err error) byte {
	switch {
	case err == nil:
		return statusOK
	case errors.Is(err, errors.KindNotReached):
		return statusLagging
	}
	return statusFailed
}
