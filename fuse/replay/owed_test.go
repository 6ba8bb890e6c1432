package replay

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/vocab/feed"
)

// raisedOwed returns the events of one look at the owed ones. Each fails with err.
func (w *world) raisedOwed(t *testing.T, err error) (raised []feed.Notice) {
	w.raiseOwed(t.Context(), func(_ context.Context, n feed.Queued) error {
		raised = append(raised, n.Notice)
		return err
	})
	return raised
}

func TestOwedEventsContradictNoLaterOne(t *testing.T) {
	const former = 5
	type list = []feed.Notice
	about := func(kind feed.Kind, ino uint64) feed.Notice { return feed.Notice{Kind: kind, Ino: ino, At: atFile} }
	move := func(ino uint64, from, to feed.Place) feed.Notice {
		return feed.Notice{Kind: feed.Move, Ino: ino, At: from, To: to}
	}
	create, write, closed := about(feed.Create, file), about(feed.Modify, file), about(feed.CloseWrite, file)
	removal := about(feed.Delete, former)
	for name, c := range map[string]struct{ weak, later, want list }{
		"a new file":            {weak: list{create}, later: list{write, closed, closed}, want: list{create, closed}},
		"written again":         {weak: list{create}, later: list{closed, write}, want: list{create}},
		"a write":               {weak: list{write}},
		"replaced since":        {weak: list{about(feed.Create, former), about(feed.CloseWrite, former)}},
		"removed and made anew": {weak: list{removal, create}, want: list{removal, create}},
		"made anew, and shown":  {weak: list{removal}, later: list{create}},
		"a move":                {weak: list{move(file, atNothing, atFile)}, want: list{move(file, atNothing, atFile)}},
		"its old name is taken": {weak: list{move(file, atDir, atFile)}, want: list{move(file, outsidePlace, atFile)}},
		"its new name is taken": {weak: list{move(former, atNothing, atFile)}, want: list{move(former, atNothing, outsidePlace)}},
		"both names are taken":  {weak: list{move(former, atDir, atFile)}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			w.lookUp(atFile)
			w.Nodes.CountOpen(file, 0, 1)
			for _, n := range c.weak {
				w.owed.add(feed.Queued{Notice: n})
			}
			for _, n := range c.later {
				w.owed.follow(feed.Queued{Notice: n})
			}
			time.Sleep(quiet)
			if got := w.raisedOwed(t, nil); got != nil {
				t.Errorf("%s: while the file is open: %v", name, got)
			}
			w.Nodes.CountOpen(file, 0, -1)
			if got := w.raisedOwed(t, nil); !slices.Equal(got, c.want) || w.owed.alarm() != nil {
				t.Errorf("%s: got %v with %v left, want %v", name, got, w.owed.notices, c.want)
			}
		})
	}
}

func TestOwedEventsOfANameKeepTheirOrder(t *testing.T) {
	w := newWorld()
	want := []feed.Notice{{Kind: feed.Delete, Ino: 5, At: atFile}, {Kind: feed.Create, Ino: file, At: atFile}}
	for _, n := range want {
		w.owed.add(feed.Queued{Notice: n})
	}
	if got := w.raisedOwed(t, errCameIntoUse); !slices.Equal(got, want[:1]) {
		t.Errorf("while the name comes into use again: %v", got)
	}
	if got := w.raisedOwed(t, nil); !slices.Equal(got, want) {
		t.Errorf("afterwards: %v", got)
	}
}

func TestOwedEventsAreBounded(t *testing.T) {
	var o owedEvents
	for ino := range uint64(owedMax + 1) {
		if got := o.add(feed.Queued{Kind: feed.Create, Ino: ino, At: atFile}); got != (ino < owedMax) {
			t.Fatalf("event %d is owed: %v", ino, got)
		}
	}
}
