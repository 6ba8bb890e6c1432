package fileserver

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/leading"
	"dfs/fileserver/backlog"
)

type elections chan blockstore.Leadership

func (e elections) WatchLeadership(context.Context) <-chan blockstore.Leadership { return e }

func TestOnlyAStopOfTheNodeHurriesTheEndOfASession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stopNode := context.WithCancel(t.Context())
		replica, allowed := make(elections), make(chan time.Duration)
		go leading.Run(ctx, replica, func(term context.Context, _ uint64) {
			<-term.Done()
			began := time.Now()
			closing, release := closingContext(term)
			defer release()
			<-closing.Done()
			allowed <- time.Since(began)
		})
		replica <- blockstore.Leadership{Self: true, Term: 1}
		replica <- blockstore.Leadership{Self: true, Term: 2}
		if got := <-allowed; got != closeWait {
			t.Errorf("after a term, a session has %v to end", got)
		}
		stopNode()
		if got := <-allowed; got != time.Second {
			t.Errorf("after a stop, a session has %v to end", got)
		}
	})
}

func TestTheMoverForgetsItsCountWithTheTerm(t *testing.T) {
	m := NewMover(nil, nil, nil, "", slog.New(slog.DiscardHandler))
	m.state = func() (storeState, bool) { return storeState{}, true }
	m.scanned.at = time.Now()
	m.totals = backlog.Totals{Due: 1}
	ended, end := context.WithCancel(t.Context())
	end()
	m.Run(ended)
	if status := m.Status(); status.Known || status.Bytes > 0 {
		t.Errorf("the next term begins with %+v", status)
	}
}
