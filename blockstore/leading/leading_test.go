package leading

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/vocab/membership"
)

const cleanUp = time.Second

// node runs work that takes cleanUp to end, and notes what happens.
type node struct {
	t       *testing.T
	changes chan membership.Leadership
	stop    context.CancelFunc
	events  chan string
}

func simulate(t *testing.T, script func(n *node)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		n := &node{t: t, changes: make(chan membership.Leadership, 1), stop: stop, events: make(chan string, 16)}
		go func() {
			Run(ctx, n, n.work)
			n.events <- "returned"
		}()
		script(n)
	})
}

func (n *node) WatchLeadership(context.Context) <-chan membership.Leadership { return n.changes }

func (n *node) work(ctx context.Context, term uint64) {
	n.events <- fmt.Sprint("began ", term)
	<-ctx.Done()
	if Lifetime(ctx).Err() != nil {
		n.events <- "stopping"
	}
	time.Sleep(cleanUp)
	n.events <- fmt.Sprint("ended ", term)
}

func (n *node) expect(want ...string) {
	n.t.Helper()
	time.Sleep(2 * cleanUp)
	var got []string
	for len(n.events) > 0 {
		got = append(got, <-n.events)
	}
	if !slices.Equal(got, want) {
		n.t.Errorf("got %q, want %q", got, want)
	}
}

func TestWorkLastsForOneTerm(t *testing.T) {
	simulate(t, func(n *node) {
		n.changes <- membership.Leadership{Term: 1}
		n.expect()
		n.changes <- membership.Leadership{Term: 1, Self: true}
		n.expect("began 1")
		n.changes <- membership.Leadership{Term: 1, Self: true, Address: "moved"}
		n.expect()
		n.changes <- membership.Leadership{Term: 3, Self: true} // the loss in between was not delivered
		n.expect("ended 1", "began 3")
		n.changes <- membership.Leadership{Term: 3}
		n.expect("ended 3")
	})
}

func TestRunWaitsForTheWorkWhenTheNodeStops(t *testing.T) {
	simulate(t, func(n *node) {
		n.changes <- membership.Leadership{Term: 1, Self: true}
		n.expect("began 1")
		n.stop()
		n.expect("stopping", "ended 1", "returned")
	})
}

func TestRunEndsWithTheReplica(t *testing.T) {
	simulate(t, func(n *node) {
		n.changes <- membership.Leadership{Term: 1, Self: true}
		n.expect("began 1")
		close(n.changes)
		n.expect("ended 1", "returned")
	})
}
