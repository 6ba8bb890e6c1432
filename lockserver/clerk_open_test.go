package lockserver

import (
	"context"
	"testing"
	"time"

	"dfs/internal/base/progress"
)

// delayedLink delivers each message of the leader a round trip late.
type delayedLink struct {
	Transport
	roundTrip    time.Duration
	welcomeDelay time.Duration // adds to the first message
}

type delayedMsg struct {
	msg *ServerMsg
	err error
	due time.Time
}

type delayedEnd struct {
	ClientStream
	arriving chan delayedMsg
}

func (l delayedLink) Dial(ctx context.Context) (ClientStream, error) {
	stream, err := l.Transport.Dial(ctx)
	if err != nil {
		return nil, err
	}
	end := delayedEnd{stream, make(chan delayedMsg, 100)}
	go func() {
		time.Sleep(l.welcomeDelay)
		for m := (delayedMsg{}); m.err == nil; {
			m.msg, m.err = stream.Recv()
			m.due = time.Now().Add(l.roundTrip)
			end.arriving <- m
		}
	}()
	return end, nil
}

func (e delayedEnd) Recv() (*ServerMsg, error) {
	m := <-e.arriving
	time.Sleep(time.Until(m.due))
	return m.msg, m.err
}

func TestFirstLeaseTakesOneRoundTrip(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		const roundTrip = 200 * time.Millisecond
		c.client(ClerkOptions{}) // waits for the leader
		start := time.Now()
		clerk := startOver(t, progress.FixedLink{}, delayedLink{Transport: &link{c: c}, roundTrip: roundTrip})
		defer clerk.abandon()
		if trips := int(time.Since(start) / roundTrip); trips != 1 {
			t.Errorf("the first lease took %d round trips", trips)
		}
		if left, most := clerk.LeaseLeft(), clerk.Lease()-margin(clerk.Lease())-roundTrip; left > most {
			t.Errorf("%v of the lease are left, but at most %v if it counts from the keep-alive", left, most)
		}
	})
}

func TestSlowWelcomeDoesNotShortenTheFirstLease(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		slow := delayedLink{Transport: &link{c: c}, roundTrip: time.Millisecond, welcomeDelay: 4 * time.Second}
		clerk := startOver(t, progress.FixedLink{Delay: slow.welcomeDelay}, slow)
		defer clerk.abandon()
		if left := clerk.LeaseLeft(); left < clerk.Lease()-slow.welcomeDelay {
			t.Errorf("the session starts with %v of its lease", left)
		}
	})
}
