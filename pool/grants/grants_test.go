package grants

import (
	"context"
	"slices"
	"testing"

	"dfs/internal/base/errors"
	"dfs/pool"
	"dfs/pool/table"
)

// leader logs the sizes of its grants, and the events since the last one.
type leader struct {
	pool.Client
	before   func() error // its error is that of a request that takes effect
	sizes    []int
	promised int // requests
	events   table.Events
}

func (l *leader) Grant(_ context.Context, number uint64, slots int) (pool.Grant, error) {
	err := l.before()
	l.sizes, l.events = append(l.sizes, slots), nil
	return pool.Grant{Number: number, Count: slots}, err
}

func (l *leader) GrantPromised(ctx context.Context, number uint64, slots int) (pool.Grant, error) {
	l.promised++
	return l.Grant(ctx, number, slots)
}

func (l *leader) commit(events table.Events) error {
	l.events = append(l.events, events...)
	return nil
}

func (l *leader) endedLast() bool {
	var want table.Events
	want.EndGrants(uint64(len(l.sizes)), uint64(len(l.sizes)))
	return slices.Equal(l.events, want)
}

func TestGrantsDoubleAndEndAfterTheirLastRun(t *testing.T) {
	l := &leader{before: func() error { return nil }}
	s := New(l, l.commit)
	for range 6 {
		first, _ := s.Take(t.Context(), 1)
		rest, _ := s.Take(t.Context(), 1000)
		if rest.Release(); first.Err() != nil || rest.Ref(0) != first.Ref(1) {
			t.Fatal("the grant ended early, or the runs are not adjacent")
		}
		if first.Release(); !l.endedLast() {
			t.Fatal("a spent grant stays")
		}
	}
	if !slices.Equal(l.sizes, []int{16, 32, 64, 128, 256, 256}) {
		t.Errorf("requested %v", l.sizes)
	}
}

func TestPromisedGrantsKeepTheirSizeAndEndAfterTheirLastSlot(t *testing.T) {
	l := &leader{before: func() error { return nil }}
	s := NewPromised(l, l.commit, 5)
	for range 2 {
		run, _ := s.Take(t.Context(), 1000)
		for i := range run.Count {
			one := run.Slot(i)
			if one.Err() != nil || one.Ref(0) != run.Ref(i) {
				t.Fatalf("slot %d is %v: %v", i, one.Ref(0), one.Err())
			}
			one.Release()
		}
		if !l.endedLast() {
			t.Fatal("a spent grant stays")
		}
	}
	if !slices.Equal(l.sizes, []int{5, 5}) || l.promised != 2 {
		t.Errorf("requested %v, %d of them promised", l.sizes, l.promised)
	}
}

func TestDoubtfulGrantIsEnded(t *testing.T) {
	l := new(leader)
	s := New(l, l.commit)
	for name, before := range map[string]func() error{
		"recall": s.EndAll, "lost reply": func() error { return errors.Of(errors.KindTimeout) },
	} {
		l.before = before
		if _, err := s.Take(t.Context(), 1); err == nil || !l.endedLast() || !s.Empty() {
			t.Errorf("%s: events %v: %v", name, l.events, err)
		}
	}
}
