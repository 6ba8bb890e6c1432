package feed

import (
	"math"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func file(kind Kind, ino uint64, name string) Notice {
	return Notice{Kind: kind, Type: syscall.S_IFREG, Ino: ino, At: Place{1, name}}
}

func move(ino uint64, from, to string) Notice {
	n := file(Move, ino, from)
	n.To = Place{1, to}
	return n
}

func wantNotices(t *testing.T, got []Notice, want ...Notice) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOutboxQueuesOnlyOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var wakes atomic.Int32
		o, write := NewOutbox(func() { wakes.Add(1) }), file(Modify, 2, "a")
		(*Outbox)(nil).Add(write)
		o.Add(write)
		time.Sleep(time.Second)
		wantNotices(t, o.TakeAll())
		o.Obey(1)
		o.Add(file(Create, 2, "a"))
		o.Add(write)
		o.Add(write)
		time.Sleep(2 * sendDelay)
		if wakes.Load() != 1 {
			t.Errorf("the sender was woken %d times", wakes.Load())
		}
		o.Obey(2)
		wantNotices(t, o.TakeAll())
	})
}

func TestOutboxMergesWritesAndKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := NewOutbox(func() {})
		o.Obey(1)
		a, b, closed := file(Modify, 2, "a"), file(Modify, 3, "b"), file(CloseWrite, 2, "a")
		for range 100 {
			o.Add(a)
			o.Add(b)
		}
		wantNotices(t, o.Take(), a, b)
		time.Sleep(mergePeriod + sendDelay)
		wantNotices(t, o.Take(), a, b)
		o.Add(b)
		o.Add(a)
		wantNotices(t, o.Take())
		o.Add(closed)
		o.Add(a)
		wantNotices(t, o.Take(), b, a, closed, a)
		o.Add(a)
		wantNotices(t, o.TakeAll(), a)
		time.Sleep(3 * mergePeriod)
		wantNotices(t, o.Take())
	})
}

func heapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestMemoryIsBounded(t *testing.T) {
	for _, nameBytes := range []int{33, nameBytesMax} { // the allocator rounds 33 up the most
		o, moves, before := NewOutbox(func() {}), new(Moves), heapBytes()
		o.Obey(1)
		for ino := range uint64(30_000) {
			n := move(ino, strings.Repeat("a", nameBytes), strings.Repeat("b", nameBytes))
			n.Victim = ino + 1
			moves.Correct(&n)
			o.Add(n)
			o.Add(file(Modify, ino, n.To.Name))
		}
		if grown := heapBytes() - before; grown > 2*QueueBytesMax {
			t.Errorf("names of %d bytes: the heap has grown by %d bytes", nameBytes, grown)
		}
		runtime.KeepAlive(moves)
		all := o.TakeAll()
		if gap := slices.IndexFunc(all, func(n Notice) bool { return n.Kind == Gap }); gap != len(all)-1 {
			t.Errorf("the first gap is notice %d of %d", gap, len(all))
		}
	}
}

func TestFullQueueResumesWhenHalfEmpty(t *testing.T) {
	q, dropped, kept := NewQueue("full"), file(Delete, 2, "d"), file(Delete, 2, "k")
	room := QueueBytesMax / kept.bytes()
	for ino := range uint64(room + 10) {
		q.Push(file(Create, ino, "a"))
	}
	q.Take(10)
	q.Push(dropped)
	q.Take(room - 10)
	q.Push(kept, kept, NewGap("first"), NewGap("second"))
	wantNotices(t, q.Take(math.MaxInt), NewGap("full"), kept, NewGap("first"))
}

func TestMovesCorrectAClose(t *testing.T) {
	replacement := move(3, "x", "a")
	replacement.Victim = 2
	for name, c := range map[string]struct {
		before []Notice
		want   string // "" for no notice
	}{
		"moved twice":  {[]Notice{move(2, "a", "b"), move(2, "b", "c")}, "c"},
		"moved back":   {[]Notice{move(2, "a", "b"), move(2, "b", "a")}, "a"},
		"another file": {[]Notice{move(3, "a", "b")}, "a"},
		"linked again": {[]Notice{move(2, "a", "b"), file(Create, 2, "a")}, "a"},
		"after a gap":  {[]Notice{move(2, "a", "b"), NewGap("")}, "a"},
		"removed":      {[]Notice{move(2, "a", "b"), file(Delete, 2, "b"), file(Create, 3, "b")}, ""},
		"replaced":     {[]Notice{replacement}, ""},
		"restored":     {[]Notice{file(Delete, 2, "a"), move(2, "b", "a")}, "a"},
	} {
		var m Moves
		for _, n := range c.before {
			m.Correct(&n)
		}
		n, got := file(CloseWrite, 2, "a"), ""
		if m.Correct(&n) {
			got = n.At.Name
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
