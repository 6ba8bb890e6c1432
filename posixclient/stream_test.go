package posixclient

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"

	"google.golang.org/grpc"

	dfsfs "dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/base/errors"
	"dfs/internal/client/fileconn"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/filepb"
	"dfs/tests/support/historytest"
)

const (
	streamBytes = 9*fileconn.ChunkBytes + 5
	lateOffset  = 3 * fileconn.ChunkBytes
)

// streamNode is a file service at which the write after lateOffset overtakes the write at lateOffset.
type streamNode struct {
	*filerpc.Server
	t         *testing.T
	late      func() error // runs before the overtaken write; nil: nothing is overtaken
	overtaken chan struct{}
	once      sync.Once
}

func (n *streamNode) Write(ctx context.Context, r *filepb.WriteRequest) (*filepb.WriteResponse, error) {
	switch {
	case n.late == nil:
	case r.Offset == lateOffset:
		<-n.overtaken
		if err := n.late(); err != nil {
			return nil, err
		}
	case r.Offset > lateOffset:
		defer n.once.Do(func() { close(n.overtaken) })
	}
	return n.Server.Write(ctx, r)
}

func (n *streamNode) replace(node *testNode) {
	node.kill()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(n.t, err)
	n.Server = node.rpc
	n.overtaken = make(chan struct{})
	node.addr = l.Addr().String()
	node.grpc = grpc.NewServer(cluster.ServerOptions(nil)...)
	filepb.RegisterFilesServer(node.grpc, n)
	cluster.Register(node.grpc, node)
	historytest.Register(node.grpc)
	go func() { _ = node.grpc.Serve(l) }()
}

func TestStreamLeavesAPrefix(t *testing.T) {
	data := make([]byte, streamBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	for name, c := range map[string]struct {
		nodeDies, interrupt bool
		failure             error
		errno               syscall.Errno
		size                int
	}{
		"a write is late":           {size: streamBytes},
		"a write fails":             {failure: errors.Of(errors.KindNoSpace), errno: syscall.ENOSPC, size: lateOffset},
		"the client is interrupted": {interrupt: true, failure: context.Canceled, errno: syscall.EINTR, size: lateOffset},
		"failover":                  {nodeDies: true, failure: context.Canceled, size: streamBytes},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 3, filerpc.Options{})
			reader, err := Dial(t.Context(), w.addrs()[2:], Options{})
			must(t, err)
			defer func() { _ = reader.Close() }()
			first := w.nodes[0]
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			late := func() error {
				if got, err := reader.ReadFile("/f"); err != nil || !bytes.HasPrefix(data, got) {
					t.Errorf("while a write is late, the file's %d bytes are no prefix: %v", len(got), err)
				}
				if c.interrupt {
					cancel()
				}
				if c.nodeDies {
					first.kill()
					first.fence()
				}
				return c.failure
			}
			(&streamNode{t: t, late: late}).replace(first)
			(&streamNode{t: t}).replace(w.nodes[1])
			w.nodes = w.nodes[:2]
			client := w.client()
			for used, _ := w.inUse(client); used != first; used, _ = w.inUse(client) {
				client = w.client()
			}

			stream := fileconn.NewStream(open(t, client.WithContext(ctx), "/f", os.O_WRONLY|os.O_CREATE).StreamTarget(), 0)
			_, _ = stream.Write(data) // Flush repeats the error
			want(t, "the stream", stream.Flush(), c.errno)
			got := []byte(content(t, reader, "/f"))
			if !bytes.HasPrefix(data[:c.size], got) || len(got) < c.size && !c.interrupt {
				t.Errorf("the file's %d bytes are not the first %d", len(got), c.size)
			}
		})
	}
}

// The size that lets a write proceed is not durable yet, and is lost before that write is applied.
func TestOrderedWriteDoesNotOutliveItsPredecessor(t *testing.T) {
	w := newWorld(t, 1, filerpc.Options{})
	n, c := w.nodes[0], w.client()
	f := open(t, c, "/f", os.O_WRONLY|os.O_CREATE)
	h, _, err := n.files.Open(t.Context(), nil, dfsfs.Ino(f.Ino()), syscall.O_WRONLY)
	must(t, err)
	n.store.Hold(true)
	_, err = n.files.Write(t.Context(), h, []byte("first"), 0, dfsfs.WriteOptions{})
	must(t, err)
	n.hook.write = sync.OnceValue(func() error {
		n.fence()
		w.session(n)
		return nil
	})
	written, err := streamTarget{f}.WriteInOrder([]byte("second"), 5)
	if got := content(t, c, "/f"); written != 0 || err != nil || got != "" {
		t.Errorf("%d bytes written, %v; the file holds %q", written, err, got)
	}
}
