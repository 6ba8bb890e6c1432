package fileconn

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/oflag"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/filepb"
)

// CloseWait bounds what Close of an Open waits for a node's answer. One that is stopped or cut off has been given up by then, which is no error.
const CloseWait = cluster.SilenceMax + 5*time.Second

// reopenFlags are the flags that a file keeps when it is opened again: not those that say how it was found or made.
const reopenFlags = ^uint32(syscall.O_CREAT | syscall.O_EXCL | syscall.O_TRUNC | oflag.Directory | oflag.Unnamed)

// Open is an open file or directory. It survives the failure of the node it was opened on; not so the locks set
// through it: while one is held, what is done through it on another node fails with KindIO.
type Open struct {
	c      *Conn
	ino    uint64
	flags  uint32 // as opened, less those that say how it is found or made
	dir    bool
	caller *filepb.Caller
	turn   Gate // held while it is opened again

	unlocking atomic.Pointer[Attachment] // whose lockCalls count the Close of this file

	mu      sync.Mutex
	wanted  uint64                   // the number that a node is asked to give it
	numbers map[string]uint64        // on the nodes, by the incarnation under which it was given
	asked   map[string]uint64        // likewise, where the answer was lost: it may be open there
	locks   map[lockOwner]*heldLocks // that were set through it; let go through it or another
	closed  error                    // what every call gets after Close
}

// NewOpen makes an Open that is open nowhere yet: On, First or Make opens it. The file is opened with these O_* flags for caller.
func (c *Conn) NewOpen(ino uint64, flags uint32, dir bool, caller *filepb.Caller) *Open {
	return &Open{c: c, ino: ino, flags: flags & reopenFlags, dir: dir, caller: caller, turn: NewGate(), wanted: c.opened.Add(1),
		numbers: map[string]uint64{}, asked: map[string]uint64{}}
}

// Ino is the inode number, 0 before Make.
func (o *Open) Ino() uint64 { return o.ino }

// Flags are the O_* flags that it keeps.
func (o *Open) Flags() uint32 { return o.flags }

// Made notes the answer of node a to a call that made the file and opened it.
func (o *Open) Made(a *Attachment, r *filepb.OpenResponse) {
	o.ino = r.GetAttr().GetIno()
	_ = o.setNumber(a, r) // it is new, so nobody has closed it
}

// setNumber notes the file's number on the node of a; after Close it returns what that was told.
func (o *Open) setNumber(a *Attachment, r *filepb.OpenResponse) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed != nil {
		return o.closed
	}
	o.numbers[a.Incarnation] = r.GetNumber()
	o.c.proofs.addTicket(o, r.GetTicket())
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	o.c.opens[o] = struct{}{}
	return nil
}

// unanswered notes that the node of a was asked to open the file, and err.
func (o *Open) unanswered(a *Attachment, err error) {
	if !Lost(err) {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed == nil {
		o.asked[a.Incarnation] = o.wanted
		return
	}
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	o.c.leaveLocked(a.Incarnation, o, o.wanted)
}

// forget drops the handle h, which the node of a does not know any more. The locks that were set through it are lost.
func (o *Open) forget(a *Attachment, h *filepb.Handle) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.numbers[a.Incarnation] == h.GetNumber() {
		delete(o.numbers, a.Incarnation)
		o.wanted = o.c.opened.Add(1) // others may have met the same, and would take the old number for known again
		o.loseLocks()
	}
}

// number is the file's number on the node of a, 0 if it is not open there.
func (o *Open) number(a *Attachment) (uint64, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed != nil {
		return 0, o.closed
	}
	return o.numbers[a.Incarnation], o.locksOn(a)
}

// Wanted is the number that a node is asked to give it: asked twice, as an answer was lost, it has it open once.
func (o *Open) Wanted() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.wanted
}

// Alive is what Close was told, nil before it.
func (o *Open) Alive() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.closed
}

// On is the file's handle on the node of a, where it is opened first if need be.
func (o *Open) On(ctx context.Context, a *Attachment) (*filepb.Handle, error) {
	n, err := o.number(a)
	if err == nil && n == 0 {
		n, err = o.reopen(ctx, a)
	}
	if err != nil {
		return nil, &notOpened{err}
	}
	return &filepb.Handle{Client: o.c.id, Number: n, Attachment: a.number}, nil
}

// notOpened is the error of a call through an Open that could not be made, as the file is not open on the node in use.
type notOpened struct{ error }

func (e *notOpened) Unwrap() error { return e.error }

func (o *Open) reopen(ctx context.Context, a *Attachment) (uint64, error) {
	if err := o.turn.Enter(ctx); err != nil {
		return 0, err
	}
	if n, err := o.number(a); n != 0 || err != nil {
		o.turn.Leave()
		return n, err
	}
	r, err := toTheEnd(ctx, func(ctx context.Context) (*filepb.OpenResponse, error) {
		defer o.turn.Leave()
		return o.open(ctx, a, o.flags, true)
	}, func() {}) // it is wanted still
	return r.GetNumber(), err
}

// First opens it on the node of a for the first time, with all the flags given.
func (o *Open) First(ctx context.Context, a *Attachment, flags uint32) error {
	call := func(ctx context.Context) (*filepb.OpenResponse, error) { return o.open(ctx, a, flags, false) }
	var err error
	if flags&syscall.O_TRUNC != 0 {
		_, err = o.changing(ctx, a, call)
	} else {
		_, err = toTheEnd(ctx, call, o.giveUp)
	}
	return err
}

// Make has the node of a make the file and open it, by call.
func (o *Open) Make(ctx context.Context, a *Attachment, call func(ctx context.Context) (*filepb.OpenResponse, error)) (*filepb.OpenResponse, error) {
	r, err := o.changing(ctx, a, call)
	if err == nil {
		o.Made(a, r)
	} else {
		o.unanswered(a, err)
	}
	return r, err
}

// changing runs a call that opens the file on the node of a and changes something. When ctx ends first the call ends on the node, too, or the change
// would come over what is done afterwards; the file may be open there all the same.
func (o *Open) changing(ctx context.Context, a *Attachment, call func(ctx context.Context) (*filepb.OpenResponse, error)) (*filepb.OpenResponse, error) {
	r, err := call(ctx)
	if err != nil && over(ctx, err) {
		go func() { _ = o.closeOn(context.Background(), a, o.Wanted(), false) }()
	}
	return r, err
}

// giveUp closes what was opened for nobody.
func (o *Open) giveUp() { _ = o.Close(context.Background(), false, errors.Of(errors.KindBadHandle)) }

// toTheEnd runs a call that opens a file and changes nothing. When ctx ends first the call goes on, and late follows if it opens the file: with its answer lost
// that would stay open on the node for as long as the client lives.
func toTheEnd(ctx context.Context, call func(ctx context.Context) (*filepb.OpenResponse, error), late func()) (*filepb.OpenResponse, error) {
	type answer struct {
		r   *filepb.OpenResponse
		err error
	}
	answers := make(chan answer, 1)
	go func() {
		r, err := call(context.WithoutCancel(ctx))
		answers <- answer{r, err}
	}()
	select {
	case got := <-answers:
		return got.r, got.err
	case <-ctx.Done():
		go func() {
			if got := <-answers; got.err == nil {
				late()
			}
		}()
		return nil, errors.New(errors.KindOf(ctx.Err()), "opening a file: %w", ctx.Err())
	}
}

func (o *Open) open(ctx context.Context, a *Attachment, flags uint32, again bool) (*filepb.OpenResponse, error) {
	var r *filepb.OpenResponse
	var err error
	if o.dir {
		r, err = a.Files.OpenDir(ctx, &filepb.InodeRequest{Caller: o.caller, Ino: o.ino, Client: o.c.id, Number: o.Wanted()})
	} else {
		r, err = a.Files.Open(ctx, &filepb.OpenRequest{Caller: o.caller, Ino: o.ino, Flags: filepb.OpenFlagsToWire(flags),
			Client: o.c.id, Reopen: again, Number: o.Wanted()})
	}
	if err != nil {
		o.unanswered(a, err)
		return nil, err
	}
	if err := o.setNumber(a, r); err != nil { // closed meanwhile, by who did not know of this number
		_ = o.release(ctx, a, r.GetNumber(), false)
		return nil, err
	}
	return r, nil
}

// Call runs one operation that changes nothing on the open file, opening it again first where the node changed; see Conn.Call.
func (o *Open) Call(ctx context.Context, what string, op func(ctx context.Context, a *Attachment, h *filepb.Handle) error) error {
	return o.c.Call(ctx, what, o.Through(op))
}

// Wait is Call of an operation that waits on the node for as long as it takes, for a lock: when that node fails, it waits on another.
func (o *Open) Wait(ctx context.Context, what string, op func(ctx context.Context, a *Attachment, h *filepb.Handle) error) error {
	return o.c.call(ctx, what, true, func() bool { return false }, o.Through(op))
}

// Change is Call of an operation that changes something; see Conn.Change.
func (o *Open) Change(ctx context.Context, what string, op func(ctx context.Context, a *Attachment, h *filepb.Handle) error) error {
	return o.c.change(ctx, what, o, o.Through(op))
}

// Through is op on the open file as a call of a node, where the file is opened first if need be.
func (o *Open) Through(op func(ctx context.Context, a *Attachment, h *filepb.Handle) error) func(ctx context.Context, a *Attachment) error {
	return func(ctx context.Context, a *Attachment) error {
		if err := o.c.awaitDetour(ctx, a, o.isLockedOn); err != nil {
			return &notOpened{err}
		}
		h, err := o.On(ctx, a)
		if err != nil {
			return err
		}
		if err = op(ctx, a, h); !errors.Is(err, errors.KindStale) {
			return err
		}
		// Either an inode is gone, or the node forgot the handle before it did anything. A question about locks needs the handle alone.
		_, asked := a.Files.TestLock(ctx, &filepb.LockRequest{Handle: h, Lock: &filepb.Lock{End: LockEnd}})
		switch {
		case asked != nil && Lost(asked):
			return asked
		case !errors.Is(asked, errors.KindStale):
			return err
		}
		o.forget(a, h) // and open again, once more
		if h, err = o.On(ctx, a); err != nil {
			return err
		}
		return op(ctx, a, h)
	}
}

// Close closes the file; every later call gets the error after. On a node that is not in use it is closed if that comes back. The
// result of a first Close is that of the node; flush asks for it beforehand, as close(2) does.
func (o *Open) Close(ctx context.Context, flush bool, after error) error {
	o.mu.Lock()
	closed := o.closed
	o.closed = after
	o.c.proofs.removeTicket(o)
	o.c.mu.Lock()
	delete(o.c.opens, o)
	o.beginUnlockingLocked()
	o.forgetLocks()
	o.c.mu.Unlock()
	o.mu.Unlock()
	if closed != nil {
		return closed
	}
	if a, n := o.leaveOthers(); n != 0 {
		return o.release(ctx, a, n, flush)
	}
	return nil
}

// release closes the file's number n on the node of a, also when ctx has ended. A node that takes longer than CloseWait does it without being waited for.
func (o *Open) release(ctx context.Context, a *Attachment, n uint64, flush bool) error {
	answer := make(chan error, 1)
	go func() { answer <- o.closeOn(context.WithoutCancel(ctx), a, n, flush) }()
	timer := time.NewTimer(CloseWait)
	defer timer.Stop()
	select {
	case err := <-answer:
		return err
	case <-timer.C:
		return errors.New(errors.KindTimeout, "%s did not answer within %s; it closes the file as soon as it can", a.Addr, CloseWait)
	}
}

// closeOn is release that waits until the node has answered or failed.
func (o *Open) closeOn(ctx context.Context, a *Attachment, n uint64, flush bool) error {
	r := &filepb.HandleRequest{Handle: &filepb.Handle{Client: o.c.id, Number: n}}
	var flushed, closed error
	if o.dir {
		_, closed = a.Files.ReleaseDir(ctx, r)
	} else {
		if flush {
			_, flushed = a.Files.Flush(ctx, r)
		}
		_, closed = a.Files.Release(ctx, r)
	}
	if !Lost(closed) && o.unlocking.CompareAndSwap(a, nil) {
		a.lockCalls.Add(-1)
	}
	if closed != nil && Lost(closed) {
		if back := o.leave(a, n); back != nil {
			closed = o.closeOn(ctx, back, n, false)
		}
	}
	for _, err := range []error{flushed, closed} {
		if err != nil && !Lost(err) && !errors.Is(err, errors.KindStale) {
			return err
		}
	}
	return nil
}

// follow waits for the end of attachment a, while it is the one in use, and then opens what is open on another
// node at once: a file without a name lives only as long as somebody has it open.
func (c *Conn) follow(a *Attachment) {
	c.closeLeft(a)
	c.reopenAll(a)
	<-a.dead
	c.failed(a)
	for c.needsOther(a) {
		if _, err := c.Get(context.Background()); err == nil { // else the wait is over; whoever needs a node gets the error
			return
		}
	}
}

// needsOther reports whether something is open or may be locked, and no node is in use but that of a, which has failed.
func (c *Conn) needsOther(a *Attachment) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.closed && c.history.Err() == nil && (c.current == nil || c.current == a) && (len(c.opens) > 0 || c.detour != nil)
}

// reopenAll opens on the node of a what is open and is not so there.
func (c *Conn) reopenAll(a *Attachment) {
	c.mu.Lock()
	list := slices.Collect(maps.Keys(c.opens))
	c.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-a.dead:
			cancel()
		case <-ctx.Done():
		}
	}()
	for _, o := range list {
		if a.isDead() {
			return
		}
		_, _ = o.On(ctx, a) // the next call through it gets the error
	}
}
