package applier

import "testing"

func TestReadsWaitForTheFloorOfTheCopy(t *testing.T) {
	var p Progress
	p.init(10, nil)
	p.copying.Store(true)
	if p.Settled() {
		t.Fatal("readable while copying")
	}
	p.copying.Store(false)
	p.RaiseCopyFloor(12)
	if p.Settled() {
		t.Fatal("readable below the floor of a copy")
	}
	p.note(12, 1)
	if !p.Settled() {
		t.Fatal("not readable at the floor")
	}
	p.setStart(20, 3)
	if p.Settled() {
		t.Fatal("readable before the log was replayed")
	}
	p.note(13, 3)
	if p.Settled() {
		t.Fatal("an entry of the same term does not stand behind all that was there at the start")
	}
	p.note(14, 4)
	if !p.Settled() {
		t.Fatal("an entry of a later term does")
	}
}

func TestRedoEndsOnce(t *testing.T) {
	for _, tc := range []struct {
		what        string
		index, term uint64
		want        bool
	}{
		{"below the end", 19, 3, false}, {"an unknown term", 19, 0, false}, {"at the end", 20, 0, true}, {"beyond", 21, 3, true},
		{"before an entry of a later term", 15, 4, true},
	} {
		var p Progress
		p.init(10, nil)
		p.setStart(20, 3)
		if got := p.redoEnds(tc.index, tc.term); got != tc.want {
			t.Errorf("%s: %v", tc.what, got)
		}
		if tc.want && p.redoEnds(tc.index, tc.term) {
			t.Errorf("%s: told twice", tc.what)
		}
	}
}
