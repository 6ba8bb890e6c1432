package poolrpc

import (
	"context"
	stderrors "errors"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/pool"
	"dfs/pool/slot"
)

var (
	errNotSent = errors.New(errors.KindUnavailable, "the next copy has stopped receiving")
	// errResend is the verdict of a Put that has only lost its connection, through the failure of an earlier Put.
	errResend = errors.New(errors.KindUnavailable, "an earlier write on the connection has failed")
)

// sendFunc passes a slot on to the next copy.
type sendFunc func(net.Buffers) error

// pipes sends the Puts of one source, in the order of the calls. The Puts along one route share a connection, and
// each follows the one before without waiting for its reply. It is safe for concurrent use.
type pipes struct {
	ctx   context.Context // ends all pipes
	peers *peers

	mu      sync.Mutex
	byRoute map[pipeKey]*pipe // the newest, until its call has returned
}

// route is the addresses of a chain's nodes, in order.
type route []string

func routeAlong(copies []pool.Location) (r route) {
	for _, at := range copies {
		r = append(r, at.Address)
	}
	return r
}

// pipeKey is equal for the Puts that share a pipe.
type pipeKey struct {
	route string
	disk  slot.DiskID // 0, except for a leg of a stripe
}

// keyFor gives the legs of a stripe a pipe for each disk. If two legs to one node had one pipe, the second would wait
// for the whole Put of the first, and the first for slots that are not cut while the second's queue is full.
func (r route) keyFor(q request) pipeKey {
	key := pipeKey{route: strings.Join(r, " ")}
	if isLeg := q.typ == framePut && q.shard != slot.Whole; isLeg {
		key.disk = q.disk
	}
	return key
}

// pipe is one call that carries several Puts. It closes when no reply is owed, or with the first failure.
type pipe struct {
	cancel  context.CancelFunc
	socket  net.Conn      // set before begun is closed
	begun   chan struct{} // closed when the node has begun to reply
	ended   chan struct{} // closed when the call has returned
	sending permits       // held from a Put's request to its last slot

	mu     sync.Mutex
	owed   []*pipedPut // oldest first; after a failure, the first one has failed
	closed bool        // takes no more Puts
	err    error       // a *CopyError from the node, or an error of the connection
}

// pipedPut is a Put in a pipe.
type pipedPut struct {
	request
	pipe    *pipe
	sent    chan struct{} // closed when its sender no longer uses the socket
	done    chan struct{} // closed when all copies have synced
	aborted bool          // its slots are incomplete; guarded by pipe.mu

	diskTime time.Duration // from the reply; set before done is closed
}

func newPipes(ctx context.Context, ps *peers) *pipes {
	return &pipes{ctx: ctx, peers: ps, byRoute: map[pipeKey]*pipe{}}
}

// send sends q, and runs produce, which sends the slots. The caller then waits for the Put's verdict. Neither an error
// of produce nor the end of ctx harms the other Puts.
func (ps *pipes) send(ctx context.Context, to route, q request, produce func(sendFunc) error) (*pipedPut, error) {
	put := &pipedPut{request: q, sent: make(chan struct{}), done: make(chan struct{})}
	isFirst, err := ps.enter(ctx, to, put)
	if err != nil {
		return nil, err
	}
	p := put.pipe
	defer p.sending.release()
	err = p.write(ctx, func(send sendFunc) error {
		if !isFirst {
			if err := send(net.Buffers{q.encode()}); err != nil {
				return err
			}
		}
		return produce(send)
	})
	if err != nil && err != errNotSent {
		p.abort(put)
	}
	close(put.sent)
	if err == errNotSent {
		return nil, put.failure(ctx)
	}
	return put, err
}

// enter waits until put is the last Put of a pipe, and has the permit to send. The request of a pipe's first Put is
// sent with the start of the call.
func (ps *pipes) enter(ctx context.Context, to route, put *pipedPut) (isFirst bool, _ error) {
	for ctx.Err() == nil {
		p, isNew := ps.open(to, put)
		if isNew {
			return true, nil
		}
		if err := p.sending.acquire(ctx); err != nil {
			return false, err
		}
		if p.add(put) {
			return false, nil
		}
		p.sending.release()
		if err := p.errorFor(put); err != errResend {
			return false, err
		}
	}
	return false, context.Cause(ctx)
}

// open returns the pipe that takes Puts along a route. If there is none, it starts one with put.
func (ps *pipes) open(to route, put *pipedPut) (_ *pipe, isNew bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	key := to.keyFor(put.request)
	if p := ps.byRoute[key]; p != nil && !p.isClosed() {
		return p, false
	}
	ctx, cancel := context.WithCancel(ps.ctx)
	p := &pipe{cancel: cancel, begun: make(chan struct{}), ended: make(chan struct{}), sending: make(permits, 1)}
	p.sending <- struct{}{}
	p.add(put)
	ps.byRoute[key] = p
	go func() {
		defer cancel()
		p.end(ps.peers.exchange(ctx, ps.peers.at(to[0]), nil, put.request, p.readVerdicts))
		ps.forget(key, p)
	}()
	return p, true
}

func (ps *pipes) forget(key pipeKey, p *pipe) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.byRoute[key] == p {
		delete(ps.byRoute, key)
	}
}

func (p *pipe) isClosed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

// add reports false if the pipe is closed. The caller has the permit to send.
func (p *pipe) add(put *pipedPut) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		put.pipe = p
		p.owed = append(p.owed, put)
	}
	return !p.closed
}

// write runs produce once the node has begun to reply. It returns errNotSent if the connection has failed.
func (p *pipe) write(ctx context.Context, produce func(sendFunc) error) error {
	select {
	case <-p.begun:
	case <-p.ended:
		return errNotSent
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	// A deadline ends a blocked write, and leaves the replies to earlier Puts readable.
	detach := context.AfterFunc(ctx, func() { _ = p.socket.SetWriteDeadline(time.Now()) })
	out := newSlotSender(p.socket)
	err := produce(out.send)
	broken := out.close()
	switch {
	case !detach():
		return context.Cause(ctx)
	case broken:
		return errNotSent
	}
	return err
}

// abort closes the pipe. The call ends when the Puts before this one have their replies.
func (p *pipe) abort(put *pipedPut) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	put.aborted = true
	if p.owed[0] == put {
		p.cancel()
	}
}

// readVerdicts is the call's exchange. It returns nil when no reply is owed.
func (p *pipe) readVerdicts(c *call) error {
	p.socket = c.socket
	close(p.begun)
	for put := p.oldest(); put != nil; put = p.acknowledge() {
		if p.isAborted(put) {
			return context.Canceled
		}
		f, err := readFrame(c, bodyBytesMax)
		if err != nil {
			return err
		}
		if f.typ != frameDone {
			return f.failure()
		}
		put.diskTime = f.diskTime()
		c.peers.noteDelay(0) // the pipe takes no samples after its first reply
		<-put.sent
		if p.isAborted(put) {
			return context.Canceled
		}
	}
	return nil
}

func (p *pipe) oldest() *pipedPut {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.owed[0]
}

func (p *pipe) isAborted(put *pipedPut) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return put.aborted
}

// acknowledge ends the oldest Put, and returns the next one. If there is none, it closes the pipe.
func (p *pipe) acknowledge() *pipedPut {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.owed[0].done)
	p.owed = slices.Delete(p.owed, 0, 1)
	if len(p.owed) == 0 {
		p.closed = true
		return nil
	}
	return p.owed[0]
}

func (p *pipe) end(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	if err != nil && !p.owed[0].aborted {
		p.err = err
	}
	close(p.ended)
}

// errorFor returns the result of an unfinished Put after its pipe has closed. The Put inherits the pipe's failure if a
// retry would fail in the same way, so the Puts to a silent node time out together. Otherwise the result is errResend.
func (p *pipe) errorFor(put *pipedPut) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		return errResend
	}
	failure, fromNode := stderrors.AsType[*CopyError](p.err)
	if !fromNode || put == p.owed[0] {
		return blame(put.disk, p.err)
	}
	position := slices.Index(p.owed[0].disks(), failure.Disk)
	switch {
	case position < 0, concernsOneSegment(failure):
		return errResend
	case slices.Contains(put.disks(), failure.Disk): // at any position, if a node has several of the disks
		return failure
	case errors.Is(failure, errors.KindUnavailable): // the whole node, probably
		return &CopyError{Disk: put.disks()[position], Err: failure.Err}
	}
	return errResend
}

func concernsOneSegment(err error) bool {
	switch errors.KindOf(err) {
	case errors.KindStale, errors.KindNotExist, errors.KindExist, errors.KindInvalid:
		return true
	}
	return false
}

// disks returns the Put's disks in the order of its route.
func (put *pipedPut) disks() []slot.DiskID { return append([]slot.DiskID{put.disk}, put.chain...) }

// verdict returns nil once all copies have synced the Put. Other results are a *CopyError, errResend and the end of ctx.
func (put *pipedPut) verdict(ctx context.Context) error {
	select {
	case <-put.done:
	case <-put.pipe.ended:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if chans.Closed(put.done) {
		return nil
	}
	return put.pipe.errorFor(put)
}

// failure waits for the reason why the Put could not be sent. It never returns nil.
func (put *pipedPut) failure(ctx context.Context) error {
	if err := put.verdict(ctx); err != nil {
		return err
	}
	return blame(put.disk, errNotSent)
}
