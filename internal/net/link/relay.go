package link

import (
	"net"
	"time"

	"dfs/internal/base/progress"
	"dfs/internal/net/transport"
)

const (
	// askEvery is the least time from a reply to the next question.
	askEvery = 250 * time.Millisecond
	// asksFor is how long the questions go on after data has moved. A relay passes data on in large pieces.
	asksFor = 2 * time.Second
	// promptReply is how much longer than the quickest one a reply may take if no data was ahead of it.
	promptReply = 50 * time.Millisecond
	// overtaking is how long after an upload a question may still pass it inside the relay.
	overtaking = 100 * time.Millisecond
	// relayBytesPerSecondMin is half the rate of the slowest link. It ends an upload whose replies stay late for another
	// reason, such as a download.
	relayBytesPerSecondMin = 16 << 10
)

// relay is a program that ends a socket's TCP connection and forwards its bytes, such as ssh -L. It acknowledges
// megabytes at once, so the kernel's counters show a fast link on which the upload has ended. The time that the node
// takes to reply shows the truth: while replies come late, the upload is still moving ahead of the questions.
//
// Link.mu guards it.
type relay struct {
	ask      func()
	isAsking bool
	askAfter time.Time

	unanswered       time.Time // when the first question since the last reply was asked; zero if none was
	replied          time.Time
	latest, quickest time.Duration // that replies have taken
	delivered        time.Time     // what the sockets had sent by then has left the relay
}

// NoteRelayedReply tells the link that conn leads through a relay, and that the node has replied on it to a small
// question. The link calls ask when it needs a further such reply.
func (l *Link) NoteRelayedReply(conn net.Conn, asked time.Time, ask func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sockets[tcpOf(conn)]
	if s == nil {
		return
	}
	took := time.Since(asked)
	if s.relay == nil {
		s.relay = &relay{ask: ask, quickest: took}
	}
	r := s.relay
	r.unanswered = time.Time{}
	r.replied = time.Now()
	r.latest = took
	if took < r.quickest+promptReply {
		r.delivered = later(r.delivered, asked.Add(-overtaking))
	}
	r.quickest = min(r.quickest, took)
}

// roundTrip returns the time that a reply takes now, as far as that is known, and whether the node still replies.
func (r *relay) roundTrip(now time.Time) (d time.Duration, isAlive bool) {
	if now.Sub(r.replied) < transport.SlackMax {
		d = r.latest
	}
	if r.unanswered.IsZero() {
		return d, true
	}
	waited := now.Sub(r.unanswered)
	return max(d, waited), waited < transport.SlackMax
}

// noteHandedOver records that the next hop, which may be a relay, has taken bytes of s.
func (r *reading) noteHandedOver(s *socket, bytes uint64) {
	s.handedOver = r.at
	seconds := min(float64(bytes)/relayBytesPerSecondMin, progress.ExcusedMax.Seconds())
	left := max(r.deliveredBy.Sub(r.at), 0) + time.Duration(seconds*float64(time.Second))
	r.deliveredBy = r.at.Add(min(left, progress.ExcusedMax))
}

// readRelaysLocked adds to the reading what the kernel cannot see.
func (l *Link) readRelaysLocked() {
	r := &l.reading
	r.isRelayed = false
	delivered := r.at
	for _, s := range l.sockets {
		if s.relay == nil {
			continue
		}
		r.isRelayed = true
		roundTrip, isAlive := s.relay.roundTrip(r.at)
		if isAlive {
			r.slack = max(r.slack, transport.TCPState{RoundTrip: roundTrip}.Slack())
		}
		if isAlive && s.relay.delivered.Before(delivered) {
			delivered = s.relay.delivered
		}
	}
	for _, s := range l.sockets {
		if s.handedOver.After(delivered) && r.at.Before(r.deliveredBy) {
			s.moved, r.moved, r.sent = r.at, r.at, r.at
		}
	}
	if !r.isRelayed || !r.isRecent(r.sent) {
		r.deliveredBy = time.Time{}
	}
	isActive := r.at.Sub(r.moved) < asksFor
	for _, s := range l.sockets {
		if s.relay != nil && isActive {
			l.askLocked(s.relay)
		}
	}
}

func (l *Link) askLocked(r *relay) {
	if r.isAsking || time.Now().Before(r.askAfter) {
		return
	}
	r.isAsking = true
	if r.unanswered.IsZero() {
		r.unanswered = time.Now()
	}
	go func() {
		r.ask()
		l.mu.Lock()
		defer l.mu.Unlock()
		r.isAsking = false
		r.askAfter = time.Now().Add(askEvery)
	}()
}
