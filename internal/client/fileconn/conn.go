// Package fileconn is a thin client's connection to the file service of the nodes: to one node at a
// time, to another when that one fails. It knows the wire and no file system; the client library
// (posixclient) and the remote file system of a mount (filerpc.Remote) stand on it.
//
// # Contract
//
// A call that a node does not answer goes to another node, for at most the connection's wait. One that changes something is
// done once all the same (once.go): the nodes keep its number and its outcome with the change itself. Where they cannot tell any more, that
// is told (KindIO). An Open (an open file or directory) is opened again, by its inode number, on whichever node is in use, and
// that as soon as the node changes, so that a file that has lost its name stays.
//
// The other nodes are those that were dialled, and the members as the node in use last listed them (members.go).
//
// A connection belongs to one history of the store (package history). In another one, all its calls fail.
//
// File locks live on one node. If the connection to it breaks, the client returns there if it can (detour.go).
package fileconn

import (
	"cmp"
	"context"
	"crypto/rand"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/net/history"
	"dfs/internal/net/link"
	"dfs/internal/wire/filepb"
)

// attachWait bounds one attempt to reach one node.
const attachWait = 5 * time.Second

// retryPause is the pause between two rounds over all nodes.
const retryPause = 200 * time.Millisecond

// Conn is the client's connection to the file service of one node at a time;
// when that node fails, the next call goes to another.
type Conn struct {
	dial cluster.Dialer // nil: plain TCP
	id   []byte         // this client's secret name
	wait time.Duration
	turn Gate // held by who searches a node

	link    link.Link
	members members
	opt     Options

	session session
	proofs  proofs
	history history.Tracker
	ended   sync.Once // calls Options.Ended

	lockWaits chan struct{} // a token for each call that waits for a file lock on a node

	opened atomic.Uint64 // the last number given to an open file
	outage atomic.Bool   // see waitRanOut

	mu        sync.Mutex
	cluster   string // the id of the nodes' cluster, "" while it is not known
	current   *Attachment
	opens     map[*Open]struct{}
	locks     map[lockOwner]*heldLocks
	visited   map[string]string     // the incarnation that each address had last
	left      map[string][]leftOpen // by incarnation
	lastTried string                // the address after which a search begins
	closed    bool
	uses      uint64  // the number of the latest attachment
	detour    *detour // nil: there is no node to return to
}

// Attachment is a live Attach stream to one node.
type Attachment struct {
	Addr        string
	CC          *cluster.Conn
	Files       filepb.FilesClient
	Incarnation string // of what the node keeps for this client: handles belong to it
	stop        context.CancelFunc
	dead        chan struct{} // closed when the stream broke
	tidy        chan struct{} // closed when what was left open there is closed

	turn    Gate                    // held by who opens the session
	session *filepb.SessionResponse // the client's, as opened here; nil: not yet

	number    uint64       // see filepb.Handle.Attachment
	lockCalls atomic.Int64 // calls without a reply that may have changed a file lock
	heard     time.Time    // when the node last listed the members; guarded by Conn.mu
}

// New makes a connection to the cluster with these nodes, without a node yet. wait bounds the search for one that
// answers, and all tries of one call; not above 0: for ever.
func New(addrs []string, wait time.Duration) *Conn {
	c := &Conn{members: members{dialled: addrs}, id: make([]byte, 16), wait: wait, turn: NewGate(), opens: map[*Open]struct{}{}, locks: map[lockOwner]*heldLocks{},
		visited: map[string]string{}, left: map[string][]leftOpen{}}
	_, _ = rand.Read(c.id)  // never fails: crypto/rand
	c.opened.Store(1 << 32) // nodes of older versions number files themselves, from 1 on
	c.session.init()
	c.lockWaits = make(chan struct{}, lockWaitsMax)
	return c
}

// DialWith is New, with a dialer such as transport.Dialer and a node that answers. KindUnavailable if none does;
// KindForeign if the nodes are of several clusters. It fails at once with KindForeign if no node accepts the client and
// one refuses its certificate, or the lack of one.
func DialWith(ctx context.Context, addrs []string, wait time.Duration, dial cluster.Dialer, opt Options) (*Conn, error) {
	if opt.Ticket == "" {
		return nil, errors.New(errors.KindInvalid, "a connection needs an account's ticket, or NoTicket")
	}
	c := New(addrs, wait)
	c.dial = dial
	c.opt = opt
	a, err := c.Get(ctx)
	if err == nil {
		err = c.learnCluster(ctx, a)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// learnCluster asks all nodes of which cluster they are, and that of a, which is in use, if need be again: the others do not wait for a slow one. From
// then on a node of another cluster is not used, whoever has its address.
func (c *Conn) learnCluster(ctx context.Context, a *Attachment) error {
	cl, err := cluster.Dial(c.members.dialled, cluster.Options{Dialer: c.dial})
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := cl.Refresh(ctx); errors.Is(err, errors.KindForeign) { // that some do not answer is no matter
		return err
	}
	c.mu.Lock()
	c.cluster = cmp.Or(cl.ID(), c.cluster)
	c.mu.Unlock()
	if err := c.learnMembers(ctx, a); errors.Is(err, errors.KindForeign) {
		return err
	}
	return nil
}

// belongs refuses a node of another cluster than the one that was dialled.
func (c *Conn) belongs(ctx context.Context, a *Attachment) error {
	c.mu.Lock()
	want := c.cluster
	c.mu.Unlock()
	if want == "" {
		return nil
	}
	return c.learnMembers(ctx, a)
}

// join refuses a node whose store is of another history.
func (c *Conn) join(ctx, life context.Context, a *Attachment) error {
	ctx, cancel := context.WithTimeout(ctx, attachWait+c.link.Slack())
	defer cancel()
	return c.history.Join(ctx, life, a.CC)
}

// ID is the client's secret name, 16 random bytes.
func (c *Conn) ID() []byte { return c.id }

// Live returns the attachment in use, nil if there is none.
func (c *Conn) Live() (*Attachment, error) {
	if err := c.history.Err(); err != nil {
		if c.opt.Ended != nil {
			c.ended.Do(func() { c.opt.Ended(err) })
		}
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, errors.New(errors.KindBadHandle, "the client is closed")
	}
	if c.current != nil && c.current.isDead() {
		c.dropLocked()
	}
	return c.current, nil
}

// Get returns a live attachment, searching a node until ctx ends or the client's wait is over (KindUnavailable).
func (c *Conn) Get(ctx context.Context) (*Attachment, error) {
	if a, err := c.Live(); a != nil || err != nil {
		return a, err
	}
	search := ctx
	if c.wait > 0 {
		var cancel context.CancelFunc
		search, cancel = context.WithTimeout(ctx, c.wait)
		defer cancel()
	}
	if err := c.turn.Enter(search); err != nil {
		return nil, c.unreachable(ctx, err)
	}
	defer c.turn.Leave()
	var last error
	for {
		if a, err := c.Live(); a != nil || err != nil {
			return a, err
		}
		a, err := c.attachAny(search)
		if err == nil {
			return c.use(a)
		}
		if c.history.Err() != nil {
			return c.Live()
		}
		if errors.Is(err, errors.KindForeign) || c.opt.isTicketRefused(err) {
			return nil, err
		}
		if last == nil || search.Err() == nil { // else it says no more than that the time is over
			last = err
		}
		if retry.Sleep(search, retryPause) != nil {
			return nil, c.unreachable(ctx, last)
		}
	}
}

func (c *Conn) use(a *Attachment) (*Attachment, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		a.close()
		return nil, errors.New(errors.KindBadHandle, "the client is closed")
	}
	c.useLocked(a)
	return a, nil
}

func (c *Conn) useLocked(a *Attachment) {
	c.uses++
	a.number = c.uses
	a.heard = time.Now()
	c.current = a
	c.lastTried = a.Addr // others may have been asked meanwhile
	c.arrivedLocked(a)
	c.continueDetourLocked(a)
	go c.follow(a)
	go c.watchMembers(a)
}

// unreachable is the error of a search that found no node: of the context, if that ended it.
func (c *Conn) unreachable(ctx context.Context, last error) error {
	if err := ctx.Err(); err != nil {
		return errors.New(errors.KindOf(err), "searching a node of %v: %w", c.addrs(), err)
	}
	c.waitRanOut()
	return errors.New(errors.KindUnavailable, "no file service of the nodes %v answers (%w); check that they run and that a majority of them is up (dfs status)", c.addrs(), last)
}

// attach opens the client's session on the node at addr.
func (c *Conn) attach(ctx context.Context, addr string, watch *cluster.RefusalWatch) (*Attachment, error) {
	label := rand.Text()
	cc, err := c.connect(addr, label, watch)
	if err != nil {
		return nil, errors.New(errors.KindInvalid, "address %s: %w", addr, err)
	}
	life, stop := context.WithCancel(context.Background())
	a := &Attachment{Addr: addr, CC: cc, Files: filepb.NewFilesClient(cc), stop: stop, dead: make(chan struct{}), tidy: make(chan struct{}), turn: NewGate()}
	first := make(chan attached, 1)
	go a.listen(c.opt.introduce(life, label), c.id, first)
	began := time.Now() // only the new connection may show the slack
	patient, cancel := progress.WithTimeoutWhile(life, attachWait, func() bool { return time.Since(began) < c.link.Slack() })
	defer cancel()
	var got attached
	select {
	case got = <-first:
	case <-patient.Done():
		got.err = errors.New(errors.KindTimeout, "%s did not answer within %s", addr, attachWait)
	case <-ctx.Done():
		got.err = errors.New(errors.KindOf(ctx.Err()), "%s did not answer in time: %w", addr, ctx.Err())
	}
	if got.err == nil {
		got.err = c.belongs(ctx, a)
	}
	if got.err == nil {
		got.err = c.join(ctx, life, a)
	}
	if got.err != nil {
		a.close()
		if refusal := watch.Refusal(addr, got.err); refusal != nil {
			return nil, refusedError{refusal}
		}
		return nil, got.err
	}
	a.Incarnation = got.incarnation
	var calls grpc.ClientConnInterface = optionalConn{cc}
	if got.confined {
		calls = provingConn{calls, &c.proofs}
	}
	if c.opt.Allow != allPrivileges {
		calls = restrictedConn{calls, c.opt.Allow}
	}
	a.Files = filepb.NewFilesClient(calls)
	return a, nil
}

// attached is the first answer of an Attach stream.
type attached struct {
	incarnation string
	confined    bool
	err         error
}

// listen keeps the Attach stream until it breaks; calls that are under way then end, too.
func (a *Attachment) listen(life context.Context, id []byte, first chan<- attached) {
	stream, err := a.Files.Attach(life, &filepb.AttachRequest{Client: id})
	if err == nil {
		var answer *filepb.AttachResponse
		answer, err = stream.Recv()
		first <- attached{string(answer.GetIncarnation()), answer.GetConfined(), err}
	} else {
		first <- attached{err: err}
	}
	for err == nil {
		_, err = stream.Recv()
	}
	close(a.dead)
	_ = a.CC.Close()
}

func (a *Attachment) isDead() bool { return chans.Closed(a.dead) }

func (a *Attachment) close() {
	a.stop()
	_ = a.CC.Close()
}

// failed gives an attachment up after an error of the connection.
func (c *Conn) failed(a *Attachment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == a {
		c.dropLocked()
	}
}

// Leave gives up the node in use; the next call goes to another.
func (c *Conn) Leave() {
	if a, _ := c.Live(); a != nil {
		c.failed(a)
	}
}

// Close gives the connection up; what is under way on it fails.
func (c *Conn) Close() {
	c.closeSession()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if c.current != nil {
		c.current.close()
		c.current = nil
	}
}

// Lost reports whether err, of a call whose context lives, says that the node, not the file system, failed.
func Lost(err error) bool {
	switch errors.KindOf(err) {
	case errors.KindUnavailable, errors.KindNotLeader, errors.KindSessionEnded, errors.KindDeadWriter,
		errors.KindInterrupted: // the connection was given up
		return true
	}
	return false
}

// Call runs f, which changes nothing, on a live attachment, and again on another node when that fails, for at most the
// connection's wait.
func (c *Conn) Call(ctx context.Context, what string, f func(ctx context.Context, a *Attachment) error) error {
	return c.call(ctx, what, false, func() bool { return false }, f)
}

// call is Call, Change and Open.Wait; doubt reports whether a change may have been done when its context ends, or the wait. With patient, the
// time that a node took does not count as a search for one.
func (c *Conn) call(ctx context.Context, what string, patient bool, doubt func() bool, f func(ctx context.Context, a *Attachment) error) error {
	started := time.Now()
	setbacks := 0
	for tries := 1; ; tries++ {
		a, err := c.Get(ctx)
		if err != nil {
			return unsure(doubt(), what, err)
		}
		asked := time.Now()
		err = f(ctx, a)
		if patient {
			started = started.Add(time.Since(asked))
		}
		switch {
		case err == nil:
			return nil
		case over(ctx, err):
			return ended(ctx, what, doubt())
		case !Lost(err):
			return err
		}
		c.failed(a)
		setbacks = c.countSetback(a, setbacks)
		if c.wait > 0 && time.Since(started) > c.wait {
			c.waitRanOut()
			return unsure(doubt(), what, errors.New(errors.KindUnavailable, "%s: no node could do it within %s: %w", what, c.wait, err))
		}
		if tries%len(c.addrs()) != 0 {
			continue
		}
		if retry.Sleep(ctx, retryPause) != nil {
			return ended(ctx, what, doubt())
		}
	}
}

// unsure says of the end of a call that its change may have been done all the same.
func unsure(doubt bool, what string, err error) error {
	if !doubt {
		return err
	}
	return errors.New(errors.KindIO, "%s: whether it was done is unknown: look, then decide (%w)", what, err)
}

// over reports whether ctx has ended. gRPC tells of a deadline a moment before the context does.
func over(ctx context.Context, err error) bool {
	if deadline, ok := ctx.Deadline(); ok && errors.Is(err, errors.KindTimeout) && time.Until(deadline) < time.Second {
		<-ctx.Done()
	}
	return ctx.Err() != nil
}

// ended is the error of a call whose context ended first.
func ended(ctx context.Context, what string, doubt bool) error {
	if !doubt {
		return errors.New(errors.KindOf(ctx.Err()), "%s: %w", what, ctx.Err())
	}
	return errors.New(errors.KindOf(ctx.Err()), "%s: whether it was done is unknown: %w", what, ctx.Err())
}
