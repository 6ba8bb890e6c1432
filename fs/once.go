package fs

import (
	"context"
	"syscall"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// The calls through which a thin client's changes are done exactly once. replyCache has the protocol.

// Request names a changing request of a thin client.
type Request struct {
	Session    Ino
	Who        [16]byte // from the client's secret name
	Generation uint64
	Slot       uint32 // below layout.ClientSlots; one request of a slot is under way at a time
	Number     uint64 // rises within its slot
}

// Outcome is what is noted of a request that was done.
type Outcome struct {
	Ino Ino    // that was made or opened; 0: none
	At  uint64 // where a write began, or how many bytes were copied
}

// Sessions are what a file server keeps for thin clients.
type Sessions interface {
	// OpenSession opens the client's session on this server, a new one if the old is 0, gone or another client's,
	// under a new generation, which is durable then. The session lives while the handle is open somewhere.
	OpenSession(ctx context.Context, who [16]byte, old Ino) (ino Ino, generation uint64, h Handle, err error)
	// CloseSession frees a session for good.
	CloseSession(ctx context.Context, who [16]byte, old Ino) error
	// Once runs f, which does the request with the context that it is given and makes it durable, unless it was done before: then it
	// tells what was noted. KindUnavailable: the outcome is to be asked again, in a new generation.
	Once(ctx context.Context, r Request, f func(ctx context.Context) error) (done *Outcome, err error)
	// SyncClient is SyncAll for a client outside of a request. KindUnavailable: it is to be asked again; the client has lost nothing.
	SyncClient(ctx context.Context) error
	// Given refuses an inode number that was never given out (KindStale). No other call may name one.
	Given(ctx context.Context, ino Ino) error
}

var _ Sessions = (*Server)(nil)

// Once implements Sessions.
func (s *Server) Once(ctx context.Context, r Request, f func(ctx context.Context) error) (done *Outcome, err error) {
	if r.Slot >= layout.ClientSlots || r.Number == 0 {
		return nil, errors.New(errors.KindInvalid, "request %d of slot %d: there are %d slots, and numbers begin at 1", r.Number, r.Slot, layout.ClientSlots)
	}
	err = s.do(ctx, func(ss *session) error {
		q := &clientRequest{r: r, ss: ss, n: ss.nodes.get(uint64(r.Session))}
		defer ss.nodes.put(q.n)
		if err := q.checkOwner(ctx); err != nil {
			return err
		}
		admitted, err := ss.nodes.pinOne(ctx, q.n, exclusive(uint64(r.Session)))
		if err != nil {
			return err
		}
		defer ss.nodes.unpin(pin{n: q.n, admitted: admitted})
		if err := q.look(ctx); err != nil {
			return err
		}
		if q.found.State == layout.ClientDone && q.found.Number == r.Number {
			done = &Outcome{Ino: Ino(q.found.Ino), At: q.found.At}
			return ss.replies.retryIfEnded(ss.flushNode(ctx, q.n))
		}
		return ss.replies.retryIfEnded(f(context.WithValue(ctx, clientRequestKey{}, q)))
	})
	return done, err
}

// SyncClient implements Sessions.
func (s *Server) SyncClient(ctx context.Context) error {
	return s.do(ctx, func(ss *session) error { return ss.replies.retryIfEnded(ss.flush(ctx, 0)) })
}

// OpenSession implements Sessions.
func (s *Server) OpenSession(ctx context.Context, who [16]byte, old Ino) (ino Ino, generation uint64, h Handle, err error) {
	err = s.do(ctx, func(ss *session) error {
		if err := ss.admit(ctx, admitSmall); err != nil {
			return err
		}
		var n *node
		err := errors.Of(errors.KindStale)
		if old != 0 {
			n, generation, err = ss.replies.resume(ctx, who, uint64(old))
		}
		if errors.Is(err, errors.KindStale) {
			n, generation, err = ss.replies.create(ctx, who)
		}
		if err != nil {
			return err
		}
		ino = Ino(n.ino)
		h = s.handles.add(ss, nil, n.ino, syscall.O_RDWR, false, false).id
		defer ss.nodes.put(n)
		return ss.replies.retryIfEnded(ss.flushNode(ctx, n))
	})
	if err != nil && h != 0 {
		s.abandon(ctx, h)
		h = 0
	}
	return ino, generation, h, err
}

// CloseSession implements Sessions.
func (s *Server) CloseSession(ctx context.Context, who [16]byte, old Ino) error {
	return s.do(ctx, func(ss *session) error {
		if err := ss.replies.checkOwner(ctx, who, uint64(old)); err != nil {
			return err
		}
		return ss.nodes.withInode(ctx, exclusive(uint64(old)), func(n *node, in *layout.Inode) error {
			if _, err := clientHead(in, who); err != nil {
				return err
			}
			t := ss.newTx()
			defer t.done()
			t.free(n)
			t.clearOrphan(n.ino, layout.OrphanUnlinked)
			return t.commit(ctx)
		})
	})
}
