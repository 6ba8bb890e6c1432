package posixclient

import (
	"os"
	"testing"
	"time"

	"dfs/fs/filerpc"
	"dfs/internal/base/errors"
)

// TestNodeStopsAmidACall: a call that is under way when its node is stopped is done on another one.
func TestNodeStopsAmidACall(t *testing.T) {
	w := newWorld(t, 2, filerpc.Options{StopWait: time.Second})
	c := w.client()
	f := open(t, c, "/f", os.O_RDWR|os.O_CREATE)
	used, _ := w.inUse(c)
	used.hook.write = func() error { used.rpc.Close(); return nil }
	if _, err := f.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	if got := content(t, c, "/f"); got != "x" {
		t.Errorf("%q", got)
	}
}

// TestNamelessFileOutlivesAStoppedNode: a file without a name that is open stays when its node is stopped, as for an upgrade.
func TestNamelessFileOutlivesAStoppedNode(t *testing.T) {
	for range 3 {
		w := newWorld(t, 2, filerpc.Options{StopWait: time.Second})
		c := w.client()
		f := open(t, c, "/f", os.O_RDWR|os.O_CREATE)
		must(t, c.Unlink("/f"))
		used, _ := w.inUse(c)
		used.rpc.Close()
		_, err := f.Write([]byte("x"))
		must(t, err)
	}
}

// TestNamelessFileOfALateClient: a file without a name that is open stays when its node is stopped for good before its client has opened it elsewhere.
func TestNamelessFileOfALateClient(t *testing.T) {
	w := newWorld(t, 2, filerpc.Options{})
	c := w.client()
	f := open(t, c, "/f", os.O_RDWR|os.O_CREATE)
	must(t, c.Mkdir("/d", 0o755))
	d := open(t, c, "/d", os.O_RDONLY)
	must(t, c.Unlink("/f"))
	must(t, c.Rmdir("/d"))
	used, others := w.inUse(c)
	stopped := make(chan struct{})
	others[0].hook.open = func() { <-stopped }
	used.rpc.Close()
	time.Sleep(100 * time.Millisecond) // whatever it frees is free then
	must(t, used.files.Close(t.Context()))
	must(t, used.log.Flush(t.Context(), 0)) // as its clerk has it done
	used.clerk.End(errors.Of(errors.KindSessionEnded))
	close(stopped)
	_, err := f.Write([]byte("x"))
	must(t, err)
	_, err = d.ReadDir(-1)
	must(t, err)
}

// TestClientMissesTheStop: a client that has not heard of the stop of its node, as it was held up, is sent to another one by the answer.
func TestClientMissesTheStop(t *testing.T) {
	w := newWorld(t, 2, filerpc.Options{})
	c := w.client()
	must(t, c.Mkdir("/d", 0o755))
	used, _ := w.inUse(c)
	must(t, used.files.Close(t.Context()))
	used.clerk.End(errors.Of(errors.KindSessionEnded))
	_, err := c.Stat("/d")
	want(t, "stat", err, 0)
}
