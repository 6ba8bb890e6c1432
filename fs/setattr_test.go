package fs

import (
	"strings"
	"testing"
	"time"
)

// TestSetAttrOneRecord: a size and whatever is set with it are one record, so that a crash leaves both or neither.
func TestSetAttrOneRecord(t *testing.T) {
	const most = 300_000 // bytes; freed in one record
	for _, tt := range []struct {
		what       string
		from, size uint64
	}{
		{"in the inode", 10, 100}, {"out of the inode", 10, 50_000}, {"into the inode", 5000, 3}, {"grown", 5000, most},
		{"shrunk", most, 5000}, {"to nothing", most, 0}, {"the same", 5000, 5000},
	} {
		t.Run(tt.what, func(t *testing.T) {
			w := newWorld(t, 1<<20)
			w.walTarget = 1 // each operation makes a record of its own
			m := w.mount(Options{})
			ino, h := m.create(RootIno, "f")
			m.write(h, strings.Repeat("x", int(tt.from)), 0)
			m.must(m.SyncAll(ctx))
			_, before, _ := w.disk.Counts()
			mode, uid, when := uint32(0o4711), uint32(7), time.Unix(1234567890, 5)
			e, err := m.SetAttr(ctx, root, ino, h, SetAttr{Size: &tt.size, Mode: &mode, UID: &uid, Mtime: &when})
			m.must(err)
			m.must(m.SyncAll(ctx))
			if _, after, _ := w.disk.Counts(); after != before+1 {
				t.Errorf("%d records", after-before)
			}
			a := e.Attr
			if a.Size != tt.size || a.Mode&0o7777 != mode || a.UID != uid || !a.Mtime.Equal(when) {
				t.Errorf("%+v", a)
			}
			if got := m.read(h, most+1, 0); uint64(len(got)) != tt.size || strings.Trim(got[:min(tt.from, tt.size)], "x") != "" || strings.Trim(got[min(tt.from, tt.size):], "\x00") != "" {
				t.Errorf("%d bytes that are not what they should be", len(got))
			}
		})
	}
}

// TestTakesBack: a kernel that takes back a failed write, to the size that it knew, takes back what was added by that, and neither what others have
// added nor what they have cut off, nor what was appended and answered: it does not know where that went.
func TestTakesBack(t *testing.T) {
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{}), w.mount(Options{})
	ino, h := a.create(RootIno, "f")
	hb := h0(t, b, "f")
	knows := uint64(1000)
	takeBack := func(what string, want uint64) {
		t.Helper()
		e, err := a.SetAttr(ctx, root, ino, h, SetAttr{Size: &knows, TakesBack: true})
		a.must(err)
		if e.Attr.Size != want {
			t.Errorf("%s: %d bytes are left, want %d", what, e.Attr.Size, want)
		}
	}
	direct := func(off uint64, atEnd bool) {
		t.Helper()
		_, err := a.Write(ctx, h, []byte("own"), off, WriteOptions{Kind: IODirect, Position: AtEndIf(atEnd)})
		a.must(err)
	}
	direct(20_000, false)
	takeBack("alone", knows)
	b.write(hb, "theirs", 50_000)
	direct(60_000, false)
	takeBack("after another has written", 50_006)
	direct(0, true)
	takeBack("after an append", 50_009)
	direct(60_000, false)
	takeBack("after an append and a write", 50_009)
	a.write(h, "a thin client's", 70_000)
	takeBack("after a thin client has written here", 70_015)
	cut := uint64(10)
	_, err := b.SetAttr(ctx, root, ino, hb, SetAttr{Size: &cut})
	b.must(err)
	takeBack("after another has truncated", cut)
	direct(60_000, false)
	takeBack("and a write here", knows)
}
