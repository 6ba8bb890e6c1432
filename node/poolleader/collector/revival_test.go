package collector

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/expect"
)

// story is a cluster with a real table, and one slot. It is its own second member.
type story struct {
	t         *testing.T
	table     table.Table
	index     uint64
	points    map[blockstore.View]bool // of the live view and each snapshot
	isLost    bool
	meanwhile func() // runs before and after each step of the collector
	collector *Collector
}

// newStory begins with a live slot. No copy has a lost one.
func newStory(t *testing.T, isLost bool) *story {
	s := &story{t: t, points: map[blockstore.View]bool{blockstore.Live: true}, isLost: isLost, meanwhile: func() {}}
	s.collector = New(s, slog.New(slog.DiscardHandler))
	expect.NoError(t, s.Propose(t.Context(), table.SetSettings{Copies: 2}, table.SetNode{ID: "a"}, table.SetNode{ID: "b"},
		table.SetDisk{ID: 1, Node: "a"}, table.SetDisk{ID: 2, Node: "b"},
		table.CreateSegment{Slots: 1, Disks: []slot.DiskID{1, 2}}, table.GrantSlots{Number: 1, Segment: 1, Count: 1}))
	s.record((*table.Events).Adopt)
	if isLost {
		for _, c := range s.segment().Copies {
			expect.NoError(t, s.Propose(t.Context(), table.SetMissing{Copy: s.segment().NameOf(c), Missing: slot.SetOf(0)}))
		}
	}
	return s
}

func (s *story) segment() *table.Segment { return s.table.Segment(1) }

func (s *story) record(add func(*table.Events, slot.Ref, int)) {
	var events table.Events
	add(&events, dropped.Ref, dropped.Mask.Count())
	draft, err := s.table.Prepare(1, events)
	if err != nil {
		s.t.Error(err)
		return
	}
	s.index++
	draft.Commit(s.index)
	s.points[blockstore.Live] = s.segment().IsLive(0)
}

func (s *story) drop()   { s.record((*table.Events).Drop) }
func (s *story) revive() { s.record((*table.Events).Revive) }
func (s *story) round()  { s.collector.Round(s.t.Context(), s.table.Clone(), s.index) }

func (s *story) snapshot() blockstore.View {
	s.index++
	s.points[blockstore.View(s.index)] = s.points[blockstore.Live]
	return blockstore.View(s.index)
}

func (s *story) holders() []blockstore.View {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.points)), func(v blockstore.View) bool { return !s.points[v] })
}

// check fails if data is lost, or the collector has stopped.
func (s *story) check(when ...any) {
	s.t.Helper()
	if _, stopped := s.collector.Status(); stopped != "" || s.segment().Free != "" && len(s.holders()) > 0 {
		s.t.Fatalf("%v: the views %v point to %+v; stopped is %q", when, s.holders(), s.segment(), stopped)
	}
}

func (s *story) Summary(context.Context, slot.DiskID, slot.Part) ([]slot.Info, error) {
	if s.isLost {
		return nil, nil
	}
	return []slot.Info{dropped}, nil
}

func (s *story) Page(_ context.Context, v blockstore.View, _ filemap.PageAddr, _ uint64) ([]byte, error) {
	s.meanwhile()
	defer s.meanwhile()
	points, exists := s.points[v]
	if !exists {
		return nil, errors.Of(errors.KindStale)
	}
	return page(points), nil
}

func (s *story) EachPage(_ context.Context, _ blockstore.View, _ uint64, f func(filemap.PageAddr) error) error {
	return f(filemap.PageOf(dropped.Owner))
}

func (s *story) Snapshots() []blockstore.View {
	defer s.meanwhile()
	return slices.Sorted(maps.Keys(s.points))[1:]
}

func (s *story) RevivedAfter(_ slot.SegmentID, index uint64) bool { return s.segment().Revived > index }

func (s *story) Confirm(ctx context.Context, unused []slot.Info, index uint64) bool {
	used, err := FindUse(ctx, s, unused, index)
	if used {
		s.t.Error("the second member contradicts the collector")
	}
	return !used && err == nil
}

func (s *story) Propose(_ context.Context, changes ...table.Change) error {
	s.meanwhile()
	s.index++
	return s.table.Apply(table.Entry{Index: s.index, Writer: 1}, changes...)
}

// The restore's records may commit at any point of a round, even just after the removal of its snapshot.
func TestARevivalDuringARoundLosesNothingAndStopsNothing(t *testing.T) {
	for name, events := range map[string]func(*story){
		"revived":                      (*story).revive,
		"revived, held, dropped again": func(s *story) { s.revive(); s.snapshot(); s.drop() },
	} {
		for _, isLost := range []bool{false, true} {
			for at, hasHappened := 1, true; hasHappened; at++ {
				s := newStory(t, isLost)
				s.drop()
				s.snapshot()
				steps := 0
				s.meanwhile = func() {
					steps++
					if steps == at {
						events(s)
					}
				}
				s.round()
				s.meanwhile = func() {}
				hasHappened = steps >= at
				s.check(name, isLost, at)
				if !isLost && s.collector.Stalled() {
					t.Errorf("%s at step %d: the collector waits as after a failure", name, at)
				}
			}
		}
	}
}

func TestAWrongPointerStopsTheCollectorDespiteAnEarlierRevival(t *testing.T) {
	for _, isLost := range []bool{false, true} {
		s := newStory(t, isLost)
		s.drop()
		s.revive()
		s.drop()
		s.points[blockstore.Live] = true
		s.round()
		if _, stopped := s.collector.Status(); stopped == "" {
			t.Errorf("lost is %v: the collector goes on", isLost)
		}
	}
}

func TestARevivedSlotIsNotHeldUntilItsNextDrop(t *testing.T) {
	s := newStory(t, false)
	first := s.snapshot()
	s.drop()
	gap := s.snapshot()
	s.round()
	s.revive()
	s.round()
	if held, _ := s.collector.Status(); held != 0 || len(s.collector.Runs()) > 0 {
		t.Errorf("a live slot counts as %d held blocks, in %v", held, s.collector.Runs())
	}
	last := s.snapshot()
	s.drop()
	s.round()
	want := []BrokenRun{{Oldest: first, Newest: last, Gaps: []blockstore.View{gap}, Blocks: 3}}
	if got := s.collector.BrokenRuns(); !reflect.DeepEqual(got, want) || len(s.collector.Runs()) > 0 {
		t.Errorf("got %v and %v, want only %v", got, s.collector.Runs(), want)
	}
}

// reportedHolders returns the snapshots that the collector's reports name, and their blocks.
func (s *story) reportedHolders() (views []blockstore.View, blocks uint64) {
	runs := s.collector.BrokenRuns()
	for ends, n := range s.collector.Runs() {
		runs = append(runs, BrokenRun{Oldest: ends[0], Newest: ends[1], Blocks: n})
	}
	for _, run := range runs {
		blocks += run.Blocks
		for _, v := range s.Snapshots() {
			if run.Oldest <= v && v <= run.Newest && !slices.Contains(run.Gaps, v) {
				views = append(views, v)
			}
		}
	}
	return views, blocks
}

// act takes one step of a user.
func (s *story) act(random *rand.Rand) {
	snapshots := slices.Sorted(maps.Keys(s.points))[1:]
	switch choice := random.IntN(4); {
	case choice == 0:
		s.drop()
	case choice == 1 && s.segment().Free == "":
		s.revive()
	case choice == 2:
		s.snapshot()
	case len(snapshots) > 0:
		delete(s.points, snapshots[random.IntN(len(snapshots))])
	}
}

func TestRandomRevivalsBesideTheCollector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var freed, broken int
		for seed := range uint64(500) {
			s, random := newStory(t, seed%4 == 0), rand.New(rand.NewPCG(seed, 0))
			for range 20 {
				s.act(random)
				s.meanwhile = func() {
					for random.IntN(3) == 0 {
						s.act(random)
					}
				}
				s.round()
				s.meanwhile = func() {}
				s.check("seed", seed)

				time.Sleep(retryAfter)
				s.round()
				if s.check("seed", seed); len(s.holders()) == 0 && s.segment().Free == "" {
					t.Fatalf("seed %d: the slot outlives its views", seed)
				}
				broken += len(s.collector.BrokenRuns())
				if !s.isLost {
					s.checkReports(seed)
				}
			}
			freed += s.segment().Free.Count()
		}
		if freed == 0 || broken == 0 {
			t.Errorf("%d slots were freed, and %d runs broken", freed, broken)
		}
	})
}

func (s *story) checkReports(seed uint64) {
	s.t.Helper()
	var want []blockstore.View
	if s.segment().Dropped != "" {
		want = s.holders()
	}
	held, _ := s.collector.Status()
	if got, blocks := s.reportedHolders(); !slices.Equal(got, want) || blocks != held || held != s.table.DroppedBlocks {
		s.t.Fatalf("seed %d: %v hold %d blocks of %d, want %v with %d", seed, got, blocks, held, want, s.table.DroppedBlocks)
	}
}
