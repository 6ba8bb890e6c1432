package fileconn

import (
	"fmt"
	"testing"

	"dfs/internal/wire/filepb"
)

// TestHeld: what is noted of the locks of an owner, byte by byte, is what it has.
func TestHeld(t *testing.T) {
	o, a := New(nil, 0).NewOpen(1, 0, false, nil), &Attachment{Incarnation: "a"}
	note := func(start, end uint64, kind uint32) {
		o.NoteLock(a, &filepb.Lock{Owner: 1, Start: start, End: end, Type: kind})
	}
	want := func(start, end uint64, want string) {
		t.Helper()
		got := ""
		for _, l := range o.Held(&filepb.Lock{Owner: 1, Start: start, End: end, Type: 1}) {
			got += fmt.Sprintf("%d-%d:%d ", l.GetStart(), l.GetEnd(), l.GetType())
		}
		if got != want {
			t.Errorf("of bytes %d to %d: got %s, want %s", start, end, got, want)
		}
	}
	want(0, 9, "0-9:2 ")
	note(10, 19, 0)
	note(20, 29, 0)
	want(0, 99, "0-9:2 10-29:0 30-99:2 ")
	note(15, 24, 1)
	want(12, 26, "12-14:0 15-24:1 25-26:0 ")
	note(0, 17, Unlock)
	want(0, 1<<64-1, fmt.Sprintf("0-17:2 18-24:1 25-29:0 30-%d:2 ", uint64(LockEnd)))
	note(18, 1<<64-1, Unlock)
	if len(o.locks)+len(o.c.locks) > 0 {
		t.Errorf("all was let go, and %v %v is left", o.locks, o.c.locks)
	}
}
