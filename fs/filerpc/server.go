// Package filerpc is the file service of a node: the file system for thin
// clients, which hold no blocks and no locks.
//
// # Contract
//
// A changing call is answered once it is durable on a majority of the nodes. The file server checks every
// permission itself. A certificate decides for whom (identity.go), and may confine the client to a subtree (confined.go).
// On a plain cluster a claimed uid and gid is squashed to nobody unless Options.Identity allows it.
// Handles belong to a client (16
// random bytes that nobody else knows) and live as long as its Attach stream, and Options.Grace
// after it broke. A node whose file server is without its lease for Options.LeaseWait (it is cut off
// from the others) ends its Attach streams and takes no new ones, so that clients go on elsewhere.
package filerpc

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/fair"
	"dfs/internal/net/answers"
	"dfs/internal/vocab/feed"
	"dfs/internal/wire/filepb"
)

// DataBytesMax is the most data one Read or Write carries.
const DataBytesMax = 1 << 20

// clientIDBytes is the length of a client's name.
const clientIDBytes = 16

// openWait bounds one attempt to open the file system; attempts are not bound to the request that began them.
const openWait = 30 * time.Second

// leasePoll is how often an Attach stream looks at the lease.
const leasePoll = time.Second

// releaseWait bounds the closing of the handles of one client that is gone.
const releaseWait = 30 * time.Second

// Nobody is the uid and gid of a squashed client.
const Nobody = 65534

// Options configures the service.
type Options struct {
	// Open gives the file system; it is called when the first client comes, so that a node without
	// thin clients runs no file server, and again by a later one if it failed. ctx ends after openWait, and with Close.
	Open func(ctx context.Context) (FileSystem, error)
	// Identity says whether a client may act as this claimed uid and gid; nil: nobody may. It is not asked about
	// a client that has a certificate.
	Identity func(uid, gid uint32) bool
	// Secret returns a key that all nodes share and no client knows. It signs the tickets with which a confined client
	// reopens its files on another node. With nil, tickets are valid on this Server only.
	Secret func() []byte
	// Node is this node's id.
	Node string
	// Grace is how long handles outlive their client's stream; 0 means 30 s.
	Grace time.Duration
	// LeaseWait is how long the file server may be without its lease before clients are sent elsewhere; 0 means 5 s.
	LeaseWait time.Duration
	// StopWait is how long Close waits for attached clients to go on elsewhere; 0 means 1 s.
	StopWait time.Duration
	// HandlesMax bounds the open handles of one client; 0 means 65,536. All certificates share twice as many.
	HandlesMax int
	// ClientsMax bounds the clients; 0 means 10,000. One certificate of the role client may have a quarter of them.
	ClientsMax int

	Logger *slog.Logger
}

// FileSystem is what the service needs of a file server.
type FileSystem interface {
	fs.FileSystem
	liveCalls
	// StatFSAt is StatFS within the quotas around an inode.
	StatFSAt(ctx context.Context, c *fs.Caller, ino fs.Ino) (fs.StatFS, error)
}

// Server implements filepb.FilesServer.
type Server struct {
	filepb.UnimplementedFilesServer
	opt     Options
	stop    chan struct{}
	answers *answers.Memory
	tickets tickets

	openMu  sync.Mutex
	fs      FileSystem
	opening chan struct{} // closed when the attempt to open the file system is over; nil: none is under way
	openErr error         // of the last attempt

	mu      sync.Mutex
	clients map[string]*client
	holders map[string]int         // the number of clients of each client certificate
	locking map[uint64][]*lockCall // by owner
	handles *fair.Limiter          // the open handles, by payer
	closed  bool
}

var _ filepb.FilesServer = (*Server)(nil)

// client is one thin client's state.
type client struct {
	incarnation []byte // random: one that was forgotten meanwhile has another, and none of its handles
	holder      string // its certificate, if that has the role client
	streams     int
	expiry      *time.Timer
	handles     map[uint64]*handle
	opening     map[uint64]bool // the numbers under which a change under way opens a file; true: closed already
	next        uint64
	session     *handle // its session, open here; nil: it is not
	attachment  uint64  // the highest filepb.Handle.Attachment of its lock calls
}

// handle is an open file or directory.
type handle struct {
	files FileSystem // through which it was opened
	h     fs.Handle
	ino   fs.Ino // as the client names it
	flags uint32 // O_*
	dir   bool
	// opener is who opened a file. With its KillPriv, writes clear the file's set-id bits.
	opener *fs.Caller
	permit *permit     // of its ticket; nil: it has none
	payer  string      // whose share it and its locks count against: a certificate, or a client without one
	wrote  *writeEvent // occurs when a write has been applied, before it is durable
}

// NewServer makes the service.
func NewServer(opt Options) *Server {
	opt.Grace = cmp.Or(opt.Grace, 30*time.Second)
	opt.LeaseWait = cmp.Or(opt.LeaseWait, 5*time.Second)
	opt.StopWait = cmp.Or(opt.StopWait, time.Second)
	opt.HandlesMax = cmp.Or(opt.HandlesMax, 1<<16)
	opt.ClientsMax = cmp.Or(opt.ClientsMax, 10000)
	opt.Logger = cmp.Or(opt.Logger, slog.Default())
	if opt.Secret == nil {
		secret := []byte(rand.Text())
		opt.Secret = func() []byte { return secret }
	}
	return &Server{opt: opt, tickets: tickets{secret: opt.Secret, open: map[permit]int{}},
		handles: fair.NewLimiter(2 * int64(min(opt.HandlesMax, math.MaxInt32))),
		holders: map[string]int{}, stop: make(chan struct{}), answers: answers.NewMemory(), clients: map[string]*client{}, locking: map[uint64][]*lockCall{}}
}

// Register adds the service to a gRPC server. The answers to Read take memory that is lent.
func (s *Server) Register(g *grpc.Server) {
	g.RegisterService(validating(answers.Answering(filepb.Files_ServiceDesc, "Read", (*Server).read)), s)
}

// Close ends every Attach stream and waits until the clients have gone on elsewhere. What they have open is left to the file server's Close,
// which frees nothing that one who is late may still want.
func (s *Server) Close() {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return
	}
	s.closed = true
	close(s.stop)
	attached := false
	for _, c := range s.clients {
		attached = attached || c.streams > 0
	}
	s.mu.Unlock()
	if attached {
		time.Sleep(s.opt.StopWait)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, c := range s.clients {
		if c.expiry != nil {
			c.expiry.Stop()
		}
		delete(s.clients, id)
	}
}

// files returns the file system, for a request that names these inodes: no caller of the wire's
// may name what is none (0, the numbers of other locks, inodes that never were).
func (s *Server) files(ctx context.Context, inodes ...uint64) (FileSystem, error) {
	for _, ino := range inodes {
		if ino == 0 || ino > layout.MaxIno {
			return nil, errors.New(errors.KindNotExist, "there is no inode %d", ino)
		}
	}
	f, err := s.fileSystem(ctx)
	if err != nil {
		return nil, err
	}
	for _, ino := range inodes {
		if err := f.Given(ctx, fs.Ino(ino)); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// Files returns the file system for the node's own use.
func (s *Server) Files(ctx context.Context) (fs.FileSystem, error) { return s.fileSystem(ctx) }

// fileSystem returns the file system, opening it at the first call; ctx bounds the wait.
func (s *Server) fileSystem(ctx context.Context) (FileSystem, error) {
	s.openMu.Lock()
	if s.fs != nil {
		defer s.openMu.Unlock()
		return s.fs, nil
	}
	if s.opening == nil {
		s.opening = make(chan struct{})
		go s.open(s.opening)
	}
	opening := s.opening
	s.openMu.Unlock()
	select {
	case <-opening:
	case <-s.stop:
		return nil, s.errStopping()
	case <-ctx.Done():
		return nil, errors.New(errors.KindUnavailable, "the file service of node %s is still starting: %w", s.opt.Node, ctx.Err())
	}
	s.openMu.Lock()
	defer s.openMu.Unlock()
	if s.fs == nil {
		return nil, errors.New(errors.KindUnavailable, "the file service of node %s cannot start: %w", s.opt.Node, s.openErr)
	}
	return s.fs, nil
}

// open is one attempt to open the file system; Close ends it.
func (s *Server) open(done chan struct{}) {
	ctx, cancel := context.WithTimeout(context.Background(), openWait)
	defer cancel()
	go func() {
		select {
		case <-s.stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	f, err := s.opt.Open(ctx)
	s.openMu.Lock()
	defer s.openMu.Unlock()
	if err == nil {
		s.fs = f
	}
	s.openErr, s.opening = err, nil
	close(done)
}

func (s *Server) errStopping() error {
	return errors.New(errors.KindUnavailable, "node %s is shutting down; go on with another", s.opt.Node)
}

// Attach implements filepb.FilesServer.
func (s *Server) Attach(req *filepb.AttachRequest, stream grpc.ServerStreamingServer[filepb.AttachResponse]) error {
	id := string(req.GetClient())
	if len(id) != clientIDBytes {
		return errors.New(errors.KindInvalid, "a client's name has %d bytes, not %d", clientIDBytes, len(id))
	}
	f, err := s.fileSystem(stream.Context())
	if err != nil {
		return err
	}
	if f.LeaseLeft() <= 0 {
		return s.errNoLease()
	}
	id = string(clientKey(stream.Context(), req.GetClient()))
	certificate, confined := clientOf(stream.Context())
	incarnation, err := s.attach(id, holderOf(certificate))
	if err != nil {
		return err
	}
	defer s.detach(id)
	if err := stream.Send(&filepb.AttachResponse{Incarnation: incarnation, Node: s.opt.Node, Confined: confined,
		OrdersLocks: true}); err != nil {
		return err
	}
	return s.watch(stream.Context(), f)
}

// watch waits for the end of an Attach stream: the client's, the node's, or that of the lease.
func (s *Server) watch(ctx context.Context, f fs.FileSystem) error {
	ticker := time.NewTicker(min(leasePoll, s.opt.LeaseWait))
	defer ticker.Stop()
	leased := time.Now()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.stop:
			return s.errStopping()
		case <-ticker.C:
		}
		switch {
		case f.LeaseLeft() > 0:
			leased = time.Now()
		case time.Since(leased) > s.opt.LeaseWait:
			return s.errNoLease()
		}
	}
}

func (s *Server) errNoLease() error {
	return errors.New(errors.KindUnavailable, "node %s has lost touch with the majority of the nodes; go on with another", s.opt.Node)
}

// attach counts one more stream of a client, and tells the incarnation of its state.
func (s *Server) attach(id, holder string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, s.errStopping()
	}
	c := s.clients[id]
	if c == nil {
		if len(s.clients) >= s.opt.ClientsMax {
			return nil, errors.New(errors.KindTooManyFiles, "node %s serves %d clients already, its limit; go on with another node", s.opt.Node, len(s.clients))
		}
		if holder != "" && s.holders[holder] >= max(1, s.opt.ClientsMax/4) {
			return nil, errors.New(errors.KindTooManyFiles, "node %s serves %d clients with this certificate, the limit", s.opt.Node, s.holders[holder])
		}
		s.holders[holder]++
		c = &client{holder: holder, incarnation: make([]byte, 16), handles: map[uint64]*handle{}, opening: map[uint64]bool{}}
		_, _ = rand.Read(c.incarnation) // never fails: crypto/rand
		s.clients[id] = c
	}
	c.streams++
	if c.expiry != nil {
		c.expiry.Stop()
		c.expiry = nil
	}
	return c.incarnation, nil
}

func (s *Server) detach(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.clients[id]
	if c == nil {
		return
	}
	if c.streams--; c.streams == 0 {
		c.expiry = time.AfterFunc(s.opt.Grace, func() { s.expire(id, c) })
	}
}

func (s *Server) expire(id string, c *client) {
	s.mu.Lock()
	if s.clients[id] != c || c.streams > 0 {
		s.mu.Unlock()
		return
	}
	delete(s.clients, id)
	if s.holders[c.holder]--; s.holders[c.holder] == 0 {
		delete(s.holders, c.holder)
	}
	for _, h := range c.handles {
		s.handles.Add(h.payer, -1)
	}
	open := c.all()
	s.mu.Unlock()
	s.release(open)
}

// all lists a client's handles.
func (c *client) all() []*handle {
	open := slices.Collect(maps.Values(c.handles))
	if c.session != nil {
		open = append(open, c.session)
	}
	return open
}

// release closes handles whose client is gone.
func (s *Server) release(open []*handle) {
	if len(open) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseWait)
	defer cancel()
	for _, h := range open {
		if h.live() {
			s.fs.SetEnding(h.h, feed.Abandoned)
		}
		if err := s.closeHandle(ctx, h); err != nil {
			s.opt.Logger.Warn("filerpc: closing a file of a client that is gone", "error", err)
		}
	}
}

func (s *Server) closeHandle(ctx context.Context, h *handle) error {
	if h.permit != nil {
		s.tickets.count(*h.permit, -1)
	}
	if h.dir {
		return h.files.ReleaseDir(ctx, h.h)
	}
	return h.files.Release(ctx, h.h)
}
