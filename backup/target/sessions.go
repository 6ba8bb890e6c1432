package target

import (
	"context"
	"sync"
	"time"
)

const (
	// sessionsMax allows for four long transfers and the renewal of a lock.
	sessionsMax = 5
	// ownSessionWait is how long a call waits for a new session before it shares one.
	ownSessionWait = 2 * time.Second
	// refusalPause is the time between requests for a further session that fail. Servers ban clients that insist.
	refusalPause = 10 * time.Minute
)

// sessionPool holds the connections to one SFTP server. A call gets a session to itself if possible, because OpenSSH
// serves a session's requests one by one: an fsync stalls every other upload. If the server allows no more
// connections, calls share them. They do not take turns, since a lock could expire during a slow upload.
type sessionPool struct {
	dial func(context.Context) (*session, error)

	mu      sync.Mutex
	calls   map[*session]int // how many use each open session
	dialing *dialAttempt     // nil if none is under way
	refused time.Time        // when a dial last failed beside an open session
}

type dialAttempt struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error // valid after done
}

// acquire returns a session, for release or discard. It fails only if the pool has none.
func (p *sessionPool) acquire(ctx context.Context) (*session, error) {
	waited := time.After(ownSessionWait)
	for share := false; ; {
		s, attempt := p.takeOrDial(share)
		if s != nil {
			return s, nil
		}
		select {
		case <-attempt.done:
			if attempt.err != nil {
				return nil, attempt.err
			}
		case <-waited:
			share = true
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// takeOrDial returns the least busy session, or else an attempt to wait for.
func (p *sessionPool) takeOrDial(share bool) (*session, *dialAttempt) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var best *session
	for s, calls := range p.calls {
		if best == nil || calls < p.calls[best] {
			best = s
		}
	}
	atLimit := len(p.calls) >= sessionsMax || time.Since(p.refused) < refusalPause
	if goodEnough := p.calls[best] == 0 || share || atLimit; best != nil && goodEnough {
		p.calls[best]++
		return best, nil
	}
	if p.dialing == nil {
		ctx, cancel := context.WithCancel(context.Background())
		p.dialing = &dialAttempt{cancel: cancel, done: make(chan struct{})}
		go p.grow(ctx, p.dialing)
	}
	return nil, p.dialing
}

func (p *sessionPool) grow(ctx context.Context, attempt *dialAttempt) {
	s, err := p.dial(ctx)
	attempt.cancel()
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil:
		p.calls[s] = 0
	case len(p.calls) > 0:
		p.refused = time.Now()
	default:
		attempt.err = err
	}
	p.dialing = nil
	close(attempt.done)
}

func (p *sessionPool) release(s *session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, open := p.calls[s]; open {
		p.calls[s]--
	}
}

func (p *sessionPool) discard(s *session) {
	p.mu.Lock()
	delete(p.calls, s)
	p.mu.Unlock()
	s.close()
}

func (p *sessionPool) close() {
	p.mu.Lock()
	attempt := p.dialing
	p.mu.Unlock()
	if attempt != nil {
		attempt.cancel()
		<-attempt.done
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for s := range p.calls {
		s.close()
	}
	clear(p.calls)
}
