package posixclient

import (
	"os"
	"testing"
	"time"

	dfsfs "dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/base/errors"
)

// moveTo brings the client to node n, as failures of the others do.
func (w *world) moveTo(c *Client, n *testNode) {
	w.t.Helper()
	for range 100 {
		_, err := c.Stat("/")
		w.must(err)
		if used, _ := w.inUse(c); used == n {
			return
		}
		c.conn.Leave()
	}
	w.t.Fatal("the client does not come to", n.addr)
}

// TestForgottenClientsNumbers: a node that has forgotten a client opens its files anew when it comes back. A number that it gave before then never
// stands for another file.
func TestForgottenClientsNumbers(t *testing.T) {
	w := newWorld(t, 2, filerpc.Options{Grace: 10 * time.Millisecond})
	c := w.client()
	first, others := w.inUse(c)
	f, g := open(t, c, "/f", os.O_RDWR|os.O_CREATE), open(t, c, "/g", os.O_RDWR|os.O_CREATE)
	w.moveTo(c, others[0])
	time.Sleep(100 * time.Millisecond) // the grace is over
	w.moveTo(c, first)
	for _, file := range []*File{g, f} {
		_, err := file.Write([]byte(file.Name()))
		must(t, err)
	}
	for _, name := range []string{"/f", "/g"} {
		if got := content(t, c, name); got != name {
			t.Errorf("%s holds what was written to %q", name, got)
		}
	}
}

// TestForgottenClientsNamelessFile: a file without a name that is open stays when the client comes back to a node that has forgotten it.
func TestForgottenClientsNamelessFile(t *testing.T) {
	t.Parallel()
	const grace = 3 * time.Second // the file is to be open on the next node before it is over
	w := newWorld(t, 2, filerpc.Options{Grace: grace})
	c := w.client()
	first, others := w.inUse(c)
	f := open(t, c, "/f", os.O_RDWR|os.O_CREATE)
	must(t, c.Unlink("/f"))
	w.moveTo(c, others[0])
	time.Sleep(grace + 500*time.Millisecond) // the first node's grace is over
	w.moveTo(c, first)
	time.Sleep(grace + 500*time.Millisecond) // the other's, too
	if _, err := first.files.GetAttr(t.Context(), nil, dfsfs.Ino(f.Ino())); errors.Is(err, errors.KindStale) {
		t.Error("the file is gone, though it is open")
	}
	_, err := f.Write([]byte("x"))
	must(t, err)
}

// TestClosedAwayFromItsNode: a file that is closed while its node is not in use is closed there when the client comes back.
func TestClosedAwayFromItsNode(t *testing.T) {
	w := newWorld(t, 2, filerpc.Options{})
	c := w.client()
	first, others := w.inUse(c)
	f := open(t, c, "/f", os.O_RDWR|os.O_CREATE)
	must(t, c.Unlink("/f"))
	w.moveTo(c, others[0])
	_, err := f.Write([]byte("x")) // it is open there by then
	must(t, err)
	must(t, f.Close())
	w.moveTo(c, first)
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		_, err := first.files.GetAttr(t.Context(), nil, dfsfs.Ino(f.Ino()))
		if errors.Is(err, errors.KindStale) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the file is open still: %v", err)
		}
	}
}

// TestClosedWhereAnswerWasLost: nor does a file stay open on a node whose answer to the open was lost, when it was opened and closed on another since.
func TestClosedWhereAnswerWasLost(t *testing.T) {
	for _, tt := range opens {
		w := newWorld(t, 2, filerpc.Options{})
		c := w.client()
		must(t, open(t, c, "/f", os.O_CREATE|os.O_RDWR).Close())
		first, others := w.inUse(c)
		closed := make(chan struct{}, 1)
		first.hook.opened = func() { first.hook.opened = nil; c.conn.Leave() }
		f := open(t, c, tt.path, tt.flags)
		if used, _ := w.inUse(c); used != others[0] {
			t.Fatal("the client did not go on elsewhere")
		}
		first.hook.closed = func() { closed <- struct{}{} }
		must(t, f.Close())
		w.moveTo(c, first)
		select {
		case <-closed:
		case <-time.After(time.Minute):
			t.Errorf("%s, opened with %#x, stays open", tt.path, tt.flags)
		}
		first.hook.closed = nil
	}
}
