package fs

import (
	"context"
	stderrors "errors"
	"syscall"
	"time"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

const (
	// clientKeep is how long a client session that is open nowhere waits for its client to return.
	clientKeep = 2 * time.Minute
	// clientTouch is how old the time of a client session's last use may become before a commit updates it.
	clientTouch = 10 * time.Second
)

// replyCache makes a thin client's changes happen exactly once. The client has a session: an inode without a name
// that holds the outcome of the last request in each slot (layout.ClientSlot). For each request the server:
//
//  1. Pins the client session's lock exclusive, before any other lock. Work that another server did for this client
//     is then flushed or fenced.
//  2. Looks the request's number up. If the request is done, it replies with the recorded outcome.
//  3. Runs the request. Each commit checks that the generation and the lock are still those of step 1. The last
//     commit records the outcome in the same log record as the change.
//
// The generation rises whenever the client attaches to a node. A request that was delayed in a socket or in a
// stopped process then has an old generation, and changes nothing.
type replyCache struct{ ss *session }

// clientRequest is a thin client's request in progress. It travels in the context of the operation.
type clientRequest struct {
	r     Request
	ss    *session
	n     *node             // the client session's inode, pinned
	found layout.ClientSlot // the request's slot when it began
}

type clientRequestKey struct{}

// completion is what a commit records of the request that it belongs to.
type completion struct {
	state layout.ClientState // ClientNone: nothing
	ino   uint64
	at    uint64
	done  uint64
}

// completes marks the tx as the last one of its request.
func (t *tx) completes(c completion) {
	c.state = layout.ClientDone
	t.completion = c
}

// clientRequestOf returns the request that ctx belongs to, or nil.
func clientRequestOf(ctx context.Context) *clientRequest {
	q, _ := ctx.Value(clientRequestKey{}).(*clientRequest)
	return q
}

// partDone returns the progress that a failed server recorded for the request of ctx, if any.
func partDone(ctx context.Context) (layout.ClientSlot, bool) {
	q := clientRequestOf(ctx)
	if q == nil {
		return layout.ClientSlot{}, false
	}
	return q.found, q.found.State == layout.ClientPart && q.found.Number == q.r.Number
}

// WithoutClientRequest detaches work from the request of ctx. It is for idempotent work that may go on after the
// request is recorded as done.
func WithoutClientRequest(ctx context.Context) context.Context {
	return context.WithValue(ctx, clientRequestKey{}, (*clientRequest)(nil))
}

// look reads the request's slot, and refuses a request that is void.
func (q *clientRequest) look(ctx context.Context) error {
	if err := q.ss.nodes.lockLocal(ctx, q.n, false); err != nil {
		return err
	}
	defer q.n.lk.unlock(false)
	in, err := q.ss.nodes.load(ctx, q.n)
	if errors.Is(err, errors.KindStale) {
		return q.void("it is gone")
	}
	if err != nil {
		return err
	}
	q.found, err = q.check(in)
	return err
}

// checkOwner refuses a request whose session is not its client's, before that session is locked.
func (q *clientRequest) checkOwner(ctx context.Context) error {
	in, err := q.ss.replies.peek(ctx, q.n.ino)
	if err == nil || errors.Is(err, errors.KindStale) {
		_, err = q.head(in)
	}
	return err
}

// head decodes the head of the request's session. in is nil if that inode is gone.
func (q *clientRequest) head(in *layout.Inode) (h layout.ClientHead, err error) {
	if in == nil || in.Flags&layout.FlagClient == 0 {
		return h, q.void("it is gone")
	}
	if h, err = layout.DecodeClientHead(q.n.ino, in.Inline); err == nil && h.Who != q.r.Who {
		err = errors.New(errors.KindAccess, "the session of a request is another client's")
	}
	return h, err
}

// check finds the request's slot in the client session's inode. KindUnavailable if the request is void.
func (q *clientRequest) check(in *layout.Inode) (slot layout.ClientSlot, err error) {
	h, err := q.head(in)
	if err != nil {
		return slot, err
	}
	if h.Generation != q.r.Generation {
		return slot, q.void("the client has come to a node again since")
	}
	slot, err = layout.ClientGet(q.n.ino, in.Inline, int(q.r.Slot))
	if err == nil && slot.Number > q.r.Number {
		return slot, q.void("a later request of its slot was done")
	}
	return slot, err
}

func (q *clientRequest) void(why string) error {
	return errors.New(errors.KindUnavailable, "request %d of slot %d of the thin client's session %d is void: %s", q.r.Number, q.r.Slot, q.n.ino, why)
}

// enter precedes each commit of the request. It locks the client session's inode, which is last in the lock order,
// refuses a request that has become void, and adds the tx's completion to the record. leave must follow.
func (q *clientRequest) enter(ctx context.Context, t *tx) error {
	if t.ss != q.ss {
		return q.void("the file server has another session with the cluster")
	}
	if t.ss.wanted.longFor(q.n.id()) {
		// The client may have moved on silently. A long request would hold the lock until this session is fenced.
		return q.void("another file server has waited long for the client's session")
	}
	if err := t.ss.nodes.lockLocal(ctx, q.n, true); err != nil {
		return err
	}
	in := q.n.in.Load()
	slot, err := q.check(in)
	if err == nil && ctx.Err() != nil { // the client's later requests in other slots may be done
		err = q.void("it was given up")
	}
	if err == nil && slot.Number == q.r.Number && slot.State == layout.ClientDone {
		err = q.void("it was done meanwhile")
	}
	if err != nil {
		q.leave()
		return err
	}
	if c := t.completion; c.state != layout.ClientNone {
		e := t.edit(q.n)
		e.Inline = layout.ClientSet(e.Inline, int(q.r.Slot), layout.ClientSlot{Number: q.r.Number, State: c.state, Ino: c.ino, At: c.at, Done: c.done})
		if now := t.ss.now(); now.Sec-e.Mtime.Sec > int64(clientTouch/time.Second) {
			e.Mtime = now
		}
	}
	return nil
}

func (q *clientRequest) leave() { q.n.lk.unlock(true) }

// complete records the request of ctx as done, with the reply at, in a record of its own.
func (c replyCache) complete(ctx context.Context, at uint64) error {
	if clientRequestOf(ctx) == nil {
		return nil
	}
	t := c.ss.newTx()
	defer t.done()
	t.completes(completion{at: at})
	return t.commit(ctx)
}

// retryIfEnded turns the outcome of a request into KindUnavailable if the session with the cluster has ended. The
// client then retries, and the cache tells what became of the request.
func (c replyCache) retryIfEnded(err error) error {
	over := c.ss.hasReached(stateStopped)
	for cause := err; cause != nil && !over; cause = stderrors.Unwrap(cause) { // the log fails before SessionEnded is called
		over = isSessionEnd(cause)
	}
	if over {
		return errors.New(errors.KindUnavailable, "the file server's session with the cluster ended: what became of the request is to be asked again (%v)", err)
	}
	return err
}

// keeps reports whether in is the session of a thin client that may still return.
func (c replyCache) keeps(in *layout.Inode) bool {
	return in.Flags&layout.FlagClient != 0 && time.Duration(c.ss.now().Sec-in.Mtime.Sec)*time.Second < clientKeep+clientTouch
}

// resume begins a new generation of a client session and returns its node, referenced. KindStale if ino is not this
// client's session.
func (c replyCache) resume(ctx context.Context, who [16]byte, ino uint64) (*node, uint64, error) {
	ss := c.ss
	if err := c.checkOwner(ctx, who, ino); err != nil {
		return nil, 0, err
	}
	var generation uint64
	err := ss.nodes.withInode(ctx, exclusive(ino), func(n *node, in *layout.Inode) error {
		head, err := clientHead(in, who)
		if err != nil {
			return err
		}
		head.Generation++
		generation = head.Generation
		t := ss.newTx()
		defer t.done()
		e := t.edit(n)
		e.Inline, e.Mtime = layout.ClientSetHead(e.Inline, head), ss.now()
		return t.commit(ctx)
	})
	if err != nil {
		return nil, 0, err
	}
	return ss.nodes.get(ino), generation, nil
}

// peek returns the inode that a client calls its session. It comes before the exclusive lock, with which a client could
// take any file away from the mounts. A session's owner never changes, so an old copy of the inode is good enough.
// Only an inode that the replica does not have yet is read under its shared lock.
func (c replyCache) peek(ctx context.Context, ino uint64) (in *layout.Inode, err error) {
	ss := c.ss
	n := ss.nodes.get(ino)
	defer ss.nodes.put(n)
	if in = n.in.Load(); in != nil {
		return n.found(in)
	}
	if in, err = ss.nodes.fetchInode(ctx, ino, ss.nodes.minIndex(n.id())); errors.Is(err, errors.KindStale) {
		err = ss.nodes.do1(ctx, shared(ino), func(n *node) (err error) {
			in, err = ss.nodes.load(ctx, n)
			return err
		})
	}
	return in, err
}

// checkOwner fails with KindStale unless ino is this client's session.
func (c replyCache) checkOwner(ctx context.Context, who [16]byte, ino uint64) error {
	in, err := c.peek(ctx, ino)
	if err == nil {
		_, err = clientHead(in, who)
	}
	return err
}

// refuseSession keeps file operations away from a client session, whose inode number a thin client can guess.
func refuseSession(in *layout.Inode) error {
	if in.Flags&layout.FlagClient != 0 {
		return staleInode(in.Ino)
	}
	return nil
}

// clientHead decodes the head of this client's session. KindStale if in is something else.
func clientHead(in *layout.Inode, who [16]byte) (head layout.ClientHead, err error) {
	if in.Flags&layout.FlagClient == 0 {
		return head, staleInode(in.Ino)
	}
	if head, err = layout.DecodeClientHead(in.Ino, in.Inline); err == nil && head.Who != who {
		err = staleInode(in.Ino)
	}
	return head, err
}

// create makes a client session and returns its node, referenced.
func (c replyCache) create(ctx context.Context, who [16]byte) (*node, uint64, error) {
	ss := c.ss
	ino, err := ss.newInode(ctx)
	if err != nil {
		return nil, 0, err
	}
	err = ss.nodes.do1(ctx, exclusive(ino), func(n *node) error {
		now := ss.now()
		t := ss.newTx()
		defer t.done()
		t.create(n, &layout.Inode{Ino: ino, Mode: syscall.S_IFREG, Flags: layout.FlagInline | layout.FlagOrphan | layout.FlagClient,
			Size: layout.ClientTableSize, Inline: layout.NewClientTable(layout.ClientHead{Who: who, Generation: 1}),
			Atime: now, Mtime: now, Ctime: now, Btime: now})
		t.addOrphan(ino, layout.OrphanUnlinked)
		t.mayOverdraw = true // the client may want to remove files from a full store
		return t.commit(ctx)
	})
	if err != nil {
		ss.inodes.Return(ino)
		return nil, 0, err
	}
	return ss.nodes.get(ino), 1, nil
}
