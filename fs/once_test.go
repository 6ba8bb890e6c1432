package fs

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/fs/fsck"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

var somebody = [16]byte{1, 2, 3}

// TestOnceAtEachRecord: a file server fails after each number of records of a request; another does the request again. It is done once, whole.
func TestOnceAtEachRecord(t *testing.T) {
	long := strings.Repeat("0123456789abcdef", 1<<16) // 1 MiB: several records
	for name, do := range map[string]func(ctx context.Context, m *mount, h Handle) error{
		"append": func(ctx context.Context, m *mount, h Handle) error {
			_, err := m.Write(ctx, h, []byte(long), 0, WriteOptions{Position: AtEnd})
			return err
		},
		"write": func(ctx context.Context, m *mount, h Handle) error {
			_, err := m.Write(ctx, h, []byte(long), 5, WriteOptions{Position: AtOffset})
			return err
		},
		"mkdir": func(ctx context.Context, m *mount, _ Handle) error {
			_, err := m.Mkdir(ctx, root, RootIno, "d", 0o755)
			return err
		},
	} {
		want := map[string]string{"append": "head" + long, "write": "head\x00" + long, "mkdir": "head"}[name]
		for records := 0; ; records++ {
			w := newWorld(t, 1<<20)
			a, b := w.mount(Options{}), w.mount(Options{})
			ino, h := a.create(RootIno, "f")
			a.write(h, "head", 0)
			s, g, _, err := a.OpenSession(ctx, somebody, 0)
			a.must(err)
			a.must(a.SyncAll(ctx))
			w.disk.CutAfter(records)
			r := Request{Session: s, Who: somebody, Generation: g, Slot: 3, Number: 9}
			_, err = a.Once(ctx, r, func(ctx context.Context) error { return do(ctx, a, h) })
			a.must(err)
			short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
			all := a.SyncAll(short) == nil
			cancel()
			a.store.Fence()
			w.disk.CutAfter(-1)
			a.clerk.End(errors.Of(errors.KindSessionEnded))

			s2, g2, _, err := b.OpenSession(ctx, somebody, s)
			b.must(err)
			if s2 != s || g2 != g+1 {
				t.Fatalf("session %d of generation %d became %d of %d", s, g, s2, g2)
			}
			r.Generation = g2
			hb, _, err := b.Open(ctx, root, ino, syscall.O_RDWR)
			b.must(err)
			for range 2 { // the second time it is known in any case
				if _, err := b.Once(ctx, r, func(ctx context.Context) error { return do(ctx, b, hb) }); err != nil {
					t.Fatalf("%s after %d records: %v", name, records, err)
				}
			}
			if got := b.read(hb, 2<<20, 0); got != want {
				t.Errorf("%s after %d records: %d bytes, want %d", name, records, len(got), len(want))
			}
			b.must(b.SyncAll(ctx))
			checkDisk(t, w)
			if all {
				if records < 1 {
					t.Errorf("%s needs no record", name)
				}
				break
			}
		}
	}
}

// checkDisk runs fsck, which must find nothing.
func checkDisk(t *testing.T, w *world) {
	t.Helper()
	report, err := fsck.Check(ctx, w.disk.Checked(), fsck.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range report.Problems {
		t.Errorf("fsck: %s of %d: %s", p.Kind, p.Ino, p.Text)
	}
}

// TestAppendThatCannotGoOn: the rest of an append, whose beginning a server wrote that failed, is told as not written where another has appended since.
func TestAppendThatCannotGoOn(t *testing.T) { synctest.Test(t, testAppendThatCannotGoOn) }

func testAppendThatCannotGoOn(t *testing.T) {
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{}), w.mount(Options{})
	ino, h := a.create(RootIno, "f")
	s, g, _, err := a.OpenSession(ctx, somebody, 0)
	a.must(err)
	a.must(a.SyncAll(ctx))
	w.disk.CutAfter(2)
	long := make([]byte, 1<<20)
	r := Request{Session: s, Who: somebody, Generation: g, Number: 1}
	_, err = a.Once(ctx, r, func(ctx context.Context) error {
		_, err := a.Write(ctx, h, long, 0, WriteOptions{Position: AtEnd})
		return err
	})
	a.must(err)
	short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	want(t, "flushing to a disk that takes no more", a.SyncAll(short), syscall.ETIMEDOUT)
	a.store.Fence()
	w.disk.CutAfter(-1)
	a.clerk.End(errors.Of(errors.KindSessionEnded))
	hb, _, err := b.Open(ctx, root, ino, syscall.O_RDWR)
	b.must(err)
	before := b.attr(ino).Size
	if before == 0 || before >= uint64(len(long)) {
		t.Fatalf("%d bytes are there", before)
	}
	b.write(hb, "another's", before)
	if _, r.Generation, _, err = b.OpenSession(ctx, somebody, s); err != nil {
		t.Fatal(err)
	}
	_, err = b.Once(ctx, r, func(ctx context.Context) error {
		_, err := b.Write(ctx, hb, long, 0, WriteOptions{Position: AtEnd})
		return err
	})
	want(t, "the rest of the append", err, syscall.EIO)
	if got := b.attr(ino).Size; got != before+9 {
		t.Errorf("the file has %d bytes, want %d", got, before+9)
	}
}

// TestPunchGoesOn: the next server goes on with a hole where the one that failed was: what another has written into its beginning since stays.
func TestPunchGoesOn(t *testing.T) {
	const size = 2 * trimWindow * blockSize
	w := newWorld(t, 1<<20)
	a := w.mount(Options{})
	_, h := a.create(RootIno, "f")
	a.write(h, "old", 0)
	a.write(h, "old", size-3)
	s, g, _, err := a.OpenSession(ctx, somebody, 0)
	a.must(err)
	a.must(a.SyncAll(ctx))
	r := Request{Session: s, Who: somebody, Generation: g, Number: 1}
	punch := func(m *mount, h Handle) {
		_, err := m.Once(ctx, r, func(ctx context.Context) error {
			return m.Allocate(ctx, nil, h, 0, size, fallocPunchHole|fallocKeepSize)
		})
		m.must(err)
	}
	w.disk.Keep()
	punch(a, h)
	after := newWorld(t, 1<<20)
	after.disk = w.disk.Kept()[1]
	b := after.mount(Options{})
	h = h0(t, b, "f")
	ends := func(want string) {
		t.Helper()
		if got := b.read(h, 3, 0) + b.read(h, 3, size-3); got != want {
			t.Fatalf("the file begins and ends with %q, want %q", got, want)
		}
	}
	ends("\x00\x00\x00old")
	b.write(h, "new", 0)
	_, r.Generation, _, err = b.OpenSession(ctx, somebody, s)
	b.must(err)
	punch(b, h)
	ends("new\x00\x00\x00")
}

func TestOnceRefuses(t *testing.T) {
	w := newWorld(t, 1<<20)
	m := w.mount(Options{})
	s, g, _, err := m.OpenSession(ctx, somebody, 0)
	m.must(err)
	n := 0
	try := func(r Request) error {
		_, err := m.Once(ctx, r, func(ctx context.Context) error {
			n++
			_, err := m.Mkdir(ctx, root, RootIno, fmt.Sprint(n), 0o755)
			return err
		})
		return err
	}
	good := Request{Session: s, Who: somebody, Generation: g, Slot: 1, Number: 5}
	m.must(try(good))
	m.must(try(good)) // is known
	if n != 1 {
		t.Errorf("done %d times", n)
	}
	for name, c := range map[string]struct {
		change func(r *Request)
		kind   errors.Kind
	}{
		"an older number":    {func(r *Request) { r.Number = 4 }, errors.KindUnavailable},
		"an old generation":  {func(r *Request) { r.Generation--; r.Number = 6 }, errors.KindUnavailable},
		"another client":     {func(r *Request) { r.Who = [16]byte{9}; r.Number = 6 }, errors.KindAccess},
		"no session":         {func(r *Request) { r.Session = 4000 }, errors.KindUnavailable},
		"a file":             {func(r *Request) { r.Session, _ = m.create(RootIno, "f") }, errors.KindUnavailable},
		"a slot that is not": {func(r *Request) { r.Slot = layout.ClientSlots }, errors.KindInvalid},
		"number 0":           {func(r *Request) { r.Number = 0 }, errors.KindInvalid},
	} {
		r := good
		c.change(&r)
		if err := try(r); !errors.Is(err, c.kind) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if n != 1 {
		t.Errorf("a request that is to be refused was begun: %d", n)
	}
	// A file, another client's session and one that never was are no sessions to go on with.
	for _, old := range []Ino{m.names(RootIno)["f"], 4000, RootIno} {
		if got, _, _, err := m.OpenSession(ctx, somebody, old); err != nil || got == old {
			t.Errorf("session %d: %d %v", old, got, err)
		}
	}
	if got, _, _, err := m.OpenSession(ctx, [16]byte{7}, s); err != nil || got == s {
		t.Errorf("another client's session: %d %v", got, err)
	}
}

// TestSessionsAreReclaimed: a session is kept for a while after its server closed it, then it is freed; one that its client ended, at once.
func TestSessionsAreReclaimed(t *testing.T) {
	w := newWorld(t, 1<<20)
	now := time.Unix(1e9, 0)
	m := w.mount(Options{Now: func() time.Time { return now }})
	gone := func(ino Ino) bool { _, err := m.GetAttr(ctx, root, ino); return errors.Is(err, errors.KindStale) }
	s, _, h, err := m.OpenSession(ctx, somebody, 0)
	m.must(err)
	now = now.Add(time.Hour)
	sweep := func() { m.must(m.cur.Load().sweeper.sweep(ctx, nil)) }
	sweep()
	if gone(s) {
		t.Fatal("a session that is open was freed")
	}
	_, _, h2, err := m.OpenSession(ctx, somebody, s) // the client comes again
	m.must(err)
	m.must(m.Release(ctx, h))
	m.must(m.Release(ctx, h2))
	now = now.Add(clientKeep)
	sweep()
	if gone(s) {
		t.Fatal("a session was freed before its client could come back")
	}
	now = now.Add(2 * clientTouch)
	sweep()
	if !gone(s) {
		t.Error("an old session is not freed")
	}
	s, _, h, err = m.OpenSession(ctx, somebody, s)
	m.must(err)
	want(t, "the end of another's session", m.CloseSession(ctx, [16]byte{7}, s), syscall.ESTALE)
	m.must(m.CloseSession(ctx, somebody, s))
	m.must(m.Release(ctx, h))
	if !gone(s) {
		t.Error("a session that was closed is there")
	}
	m.must(m.SyncAll(ctx))
	checkDisk(t, w)
}

// TestRetiredListsAreLeftOneRound: what a file server that failed had open without a name can be opened through another until the second look.
func TestRetiredListsAreLeftOneRound(t *testing.T) {
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{}), w.mount(Options{})
	ino, h := a.create(RootIno, "f")
	a.write(h, "here", 0)
	a.must(a.Unlink(ctx, root, RootIno, "f"))
	a.must(a.SyncAll(ctx))
	a.clerk.End(errors.Of(errors.KindSessionEnded))
	seen := map[blockstore.WriterID]bool{}
	b.must(b.cur.Load().sweeper.sweep(ctx, seen))
	h, _, err := b.Open(ctx, root, ino, syscall.O_RDWR)
	b.must(err)
	for range 2 {
		b.must(b.cur.Load().sweeper.sweep(ctx, seen))
	}
	if got := b.read(h, 10, 0); got != "here" {
		t.Errorf("%q", got)
	}
	b.must(b.Release(ctx, h))
	b.cur.Load().bg.Wait() // the last close frees it in the background
	if _, err := b.GetAttr(ctx, root, ino); !errors.Is(err, errors.KindStale) {
		t.Errorf("the file is not freed: %v", err)
	}
}

// TestCopyOnceToTheEnd: a thin client's copy of more than the source has, whose answer was lost, is not done again over what was written since.
func TestCopyOnceToTheEnd(t *testing.T) {
	for _, size := range []int{copyStep - 1, copyStep, copyStep + 1, 2 * copyStep} {
		w := newWorld(t, 1<<20)
		m := w.mount(Options{})
		_, from := m.create(RootIno, "from")
		m.write(from, strings.Repeat("x", size), 0)
		_, to := m.create(RootIno, "to")
		s, g, _, err := m.OpenSession(ctx, somebody, 0)
		m.must(err)
		r := Request{Session: s, Who: somebody, Generation: g, Number: 1}
		again := func(ctx context.Context) error {
			n, err := m.CopyRange(ctx, nil, from, 0, to, 0, 10*copyStep)
			if n != uint64(size) {
				t.Errorf("%d bytes of %d were copied", n, size)
			}
			return err
		}
		_, err = m.Once(ctx, r, again)
		m.must(err)
		m.write(to, "later", 0)
		done, err := m.Once(ctx, r, again)
		m.must(err)
		if got := m.read(to, 5, 0); got != "later" || done == nil || done.At != uint64(size) {
			t.Errorf("a copy of %d bytes, asked again: the file begins with %q, the answer is %v", size, got, done)
		}
	}
}

// TestLargeTruncateOnce: a truncation that frees its blocks in steps is one request for a thin client.
func TestLargeTruncateOnce(t *testing.T) {
	w := newWorld(t, 1<<20)
	m := w.mount(Options{})
	ino, h := m.create(RootIno, "big")
	s, g, _, err := m.OpenSession(ctx, somebody, 0)
	m.must(err)
	size := uint64(5000)
	for n, do := range []func(ctx context.Context) error{
		func(ctx context.Context) error {
			_, err := m.SetAttr(ctx, root, ino, 0, SetAttr{Size: &size})
			return err
		},
		func(ctx context.Context) error {
			_, _, err := m.Open(ctx, root, ino, syscall.O_RDWR|syscall.O_TRUNC)
			return err
		},
	} {
		m.must(m.Allocate(ctx, nil, h, 0, 600<<20, 0))
		_, err = m.Once(ctx, Request{Session: s, Who: somebody, Generation: g, Number: uint64(n + 1)}, do)
		m.must(err)
		if got := m.attr(ino).Blocks; got > 2*8 {
			t.Errorf("%d sectors are left", got)
		}
	}
	m.must(m.SyncAll(ctx))
	checkDisk(t, w)
}

// TestLongRequestLeftBehind: a client whose connection broke without its file server noticing comes to another, which need not wait for the end
// of a long request.
func TestLongRequestLeftBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<20)
		a, b := w.mount(Options{}), w.mount(Options{})
		ino, h := a.create(RootIno, "f")
		s, g, _, err := a.OpenSession(ctx, somebody, 0)
		a.must(err)
		moved := make(chan error, 1)
		a.decorateLog(&hookedLog{Log: a.log, f: func() {
			go func() {
				_, _, _, err := b.OpenSession(ctx, somebody, s)
				moved <- err
			}()
			time.Sleep(revokePatience + time.Second) // a slow cluster
		}})
		_, err = a.Once(ctx, Request{Session: s, Who: somebody, Generation: g, Number: 1}, func(ctx context.Context) error {
			return a.Allocate(ctx, nil, h, 0, 600<<20, 0)
		})
		if !errors.Is(err, errors.KindUnavailable) {
			t.Errorf("the request that was left behind: %v", err)
		}
		b.must(<-moved)
		if size := b.attr(ino).Size; size != trimWindow*blockSize {
			t.Errorf("the file has %d bytes", size)
		}
	})
}

// TestSessionEndsBeneathARequest: what a file server cannot make durable any more, as it is fenced and does not know yet, is to be asked of another.
func TestSessionEndsBeneathARequest(t *testing.T) {
	w := newWorld(t, 1<<20)
	for name, ask := range map[string]func(m *mount, r Request) error{
		"a request": func(m *mount, r Request) error {
			_, err := m.Once(ctx, r, func(ctx context.Context) error {
				if _, err := m.Mkdir(ctx, root, RootIno, "d", 0o755); err != nil {
					return err
				}
				return m.SyncAll(ctx)
			})
			return err
		},
		"a request that was done": func(m *mount, r Request) error {
			mkdir := func(ctx context.Context) error { _, err := m.Mkdir(ctx, root, RootIno, "d", 0o755); return err }
			_, err := m.Once(ctx, r, mkdir)
			m.must(err)
			_, err = m.Once(ctx, r, mkdir)
			return err
		},
		"a new session": func(m *mount, _ Request) error { _, _, _, err := m.OpenSession(ctx, [16]byte{7}, 0); return err },
	} {
		m := w.mount(Options{})
		s, g, _, err := m.OpenSession(ctx, somebody, 0)
		m.must(err)
		m.decorateLog(&hookedLog{Log: m.log, f: m.store.Fence})
		if err := ask(m, Request{Session: s, Who: somebody, Generation: g, Number: 1}); !errors.Is(err, errors.KindUnavailable) {
			t.Errorf("%s: %v", name, err)
		}
		m.clerk.End(errors.Of(errors.KindSessionEnded))
	}
}

// TestOnceGivenUp: a request that was held up until its client gave it up does not land over what that client has done since.
func TestOnceGivenUp(t *testing.T) {
	m := newWorld(t, 1<<16).mount(Options{})
	_, h := m.create(RootIno, "f")
	s, g, _, err := m.OpenSession(ctx, somebody, 0)
	m.must(err)
	asked, giveUp := context.WithCancel(ctx)
	defer giveUp()
	_, err = m.Once(asked, Request{Session: s, Who: somebody, Generation: g, Number: 1}, func(ctx context.Context) error {
		giveUp()
		m.write(h, "new", 0)
		_, err := m.Write(ctx, h, []byte("old"), 0, WriteOptions{})
		return err
	})
	if got := m.read(h, 10, 0); err == nil || got != "new" {
		t.Errorf("%q is read; the request: %v", got, err)
	}
}
