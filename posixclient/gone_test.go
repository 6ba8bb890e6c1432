package posixclient

import (
	"os"
	"testing"
	"time"

	dfsfs "dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/base/errors"
	"dfs/tests/support/filetest"
)

// TestCopyFromGoneFile: a file that is gone, as the node that had it open was cut off, costs a file that is open beside it nothing: not its lock either.
func TestCopyFromGoneFile(t *testing.T) {
	w := newWorld(t, 2, filerpc.Options{})
	node, other := w.nodes[0], w.nodes[1]
	r, err := filetest.Dial(t.Context(), []string{node.addr}, 10*time.Second)
	must(t, err)
	defer r.Close(t.Context())
	var fds [2]dfsfs.Handle
	for i, name := range []string{"gone", "here"} {
		_, fds[i], _, err = r.Create(t.Context(), nil, dfsfs.RootIno, name, 0o644, uint32(os.O_RDWR))
		must(t, err)
	}
	node.fence()
	must(t, other.files.Unlink(t.Context(), nil, dfsfs.RootIno, "gone"))
	w.session(node)
	must(t, r.SetLock(t.Context(), fds[1], dfsfs.FileLock{Owner: 1, End: 1<<63 - 1, Type: dfsfs.LockWrite, Flock: true}, false))
	if _, err := r.CopyRange(t.Context(), nil, fds[0], 0, fds[1], 0, 1); !errors.Is(err, errors.KindStale) {
		t.Errorf("a copy of the file that is gone: %v", err)
	}
	if _, err := r.Write(t.Context(), fds[1], []byte("x"), 0, dfsfs.WriteOptions{}); err != nil {
		t.Errorf("a write to the other file: %v", err)
	}
	if _, err := r.Write(t.Context(), fds[0], []byte("x"), 0, dfsfs.WriteOptions{}); !errors.Is(err, errors.KindStale) {
		t.Errorf("a write to the file that is gone: %v", err)
	}
}

// TestNamelessFileOfABrokenConnection: a file without a name stays for its maker, who asks again, if the connection breaks before it is durable.
func TestNamelessFileOfABrokenConnection(t *testing.T) {
	w := newWorld(t, 1, filerpc.Options{})
	c := w.client()
	must(t, c.Mkdir("/d", 0o755))
	a, err := c.conn.Live()
	must(t, err)
	w.nodes[0].hook.opened = func() {
		_ = a.CC.Close()
		time.Sleep(100 * time.Millisecond) // the node hears of it
	}
	f, err := c.Open("/d", os.O_RDWR|oTmpfile, 0o644)
	want(t, "open", err, 0)
	if err == nil {
		_, err = f.Write([]byte("x"))
		want(t, "write", err, 0)
	}
}
