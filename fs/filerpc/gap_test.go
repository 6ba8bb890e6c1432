package filerpc_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/base/errors"
	"dfs/internal/client/fileconn"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/filepb"
	"dfs/tests/support/filetest"
	"dfs/tests/support/fstest"
	"dfs/tests/support/historytest"
)

const (
	// userTimeout is how long a client's kernel keeps a connection over a dead link.
	userTimeout = 5 * time.Second
	shortGap    = 9900 * time.Millisecond
)

// linkedNode is a node, and a client's link to it.
type linkedNode struct {
	*service
	listener *bufconn.Listener
	server   *grpc.Server

	cut, dead   atomic.Bool
	failsWrites atomic.Bool
	loseReplies atomic.Bool // a cut link still carries requests

	mu    sync.Mutex
	conns []*linkedConn
}

func (*linkedNode) Info() cluster.Info { return cluster.Info{ClusterID: "one"} }

// linkedConn is a connection whose node learns nothing of its end while the link is cut.
type linkedConn struct {
	net.Conn
	node *linkedNode
}

func (c *linkedConn) Write(p []byte) (int, error) {
	if c.node.cut.Load() && !c.node.loseReplies.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *linkedConn) Read(p []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(p); err != nil || !c.node.cut.Load() {
			return n, err
		}
	}
}

func (c *linkedConn) Close() error {
	if c.node.cut.Load() {
		return c.SetReadDeadline(time.Now())
	}
	return c.Conn.Close()
}

func (n *linkedNode) dial(ctx context.Context) (net.Conn, error) {
	if n.cut.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if n.dead.Load() {
		return nil, syscall.ECONNREFUSED
	}
	conn, err := n.listener.DialContext(ctx)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	linked := &linkedConn{conn, n}
	n.conns = append(n.conns, linked)
	return linked, nil
}

// gap cuts the link from now on, for longer than userTimeout.
func (n *linkedNode) gap(t *testing.T, length time.Duration) {
	n.cut.Store(true)
	timeout := time.AfterFunc(userTimeout, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, conn := range n.conns {
			_ = conn.Close()
		}
	})
	end := time.AfterFunc(length, func() { n.cut.Store(false) })
	t.Cleanup(func() {
		timeout.Stop()
		end.Stop()
	})
}

// nodeFiles is the file system of a linkedNode.
type nodeFiles struct {
	*fs.Server
	node *linkedNode
}

func (f nodeFiles) Once(ctx context.Context, r fs.Request, do func(context.Context) error) (*fs.Outcome, error) {
	if f.node.failsWrites.Load() {
		return nil, errors.Of(errors.KindUnavailable)
	}
	return f.Server.Once(ctx, r, do)
}

func startLinked(t *testing.T, disk *fstest.Disk, locks *fstest.Locks) *linkedNode {
	n := &linkedNode{listener: bufconn.Listen(1 << 20)}
	n.service = serveOn(t, disk, locks, filerpc.Options{Identity: allow, StopWait: time.Millisecond,
		Open: func(context.Context) (filerpc.FileSystem, error) {
			return filetest.WithoutSnapshots(nodeFiles{n.files, n}), nil
		}})
	n.server = grpc.NewServer(cluster.ServerOptions(nil)...)
	n.rpc.Register(n.server)
	cluster.Register(n.server, n)
	historytest.Register(n.server)
	go func() { _ = n.server.Serve(n.listener) }()
	t.Cleanup(n.server.Stop)
	return n
}

// gapWorld has a client of the node first, with the file "f" open for appends. A rival uses the node other directly.
type gapWorld struct {
	*filerpc.Remote
	t            *testing.T
	first, other *linkedNode
	ino          fs.Ino
	file, rivals fs.Handle
}

func inGapWorld(t *testing.T, name string, test func(t *testing.T, w *gapWorld)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(time.Minute) }) // for the client's searches to end
			disk, locks := fstest.NewDisk(1<<20), fstest.NewLocks()
			w := &gapWorld{t: t, first: startLinked(t, disk, locks), other: startLinked(t, disk, locks)}
			w.connect()
			var err error
			w.rivals, _, err = w.other.files.Open(ctx, nil, w.ino, syscall.O_RDWR)
			must(t, err)
			test(t, w)
		})
	})
}

func (w *gapWorld) connect() {
	nodes := map[string]*linkedNode{"first:1": w.first, "other:1": w.other}
	remote, err := filerpc.Dial(ctx, []string{"first:1", "other:1"}, 2*time.Minute,
		func(ctx context.Context, addr string) (net.Conn, error) { return nodes[addr].dial(ctx) }, fileconn.Unrestricted())
	must(w.t, err)
	w.t.Cleanup(func() { _ = remote.Close(ctx) })
	w.Remote = remote
	w.ino, w.file = w.create("f")
}

func (w *gapWorld) create(name string) (fs.Ino, fs.Handle) {
	e, h, _, err := w.Create(ctx, nil, fs.RootIno, name, 0o666, syscall.O_RDWR|syscall.O_APPEND)
	must(w.t, err)
	return e.Attr.Ino, h
}

// gap cuts both links. That to the first node comes back a little later, so the other node answers first.
func (w *gapWorld) gap(length time.Duration) {
	synctest.Wait()
	w.first.gap(w.t, length)
	w.other.gap(w.t, max(length-3*time.Second, userTimeout+time.Millisecond))
}

func whole(kind fs.LockType) fs.FileLock { return fs.FileLock{Owner: 1, End: 1<<63 - 1, Type: kind} }

func (w *gapWorld) lock(kind fs.LockType) error { return w.SetLock(ctx, w.file, whole(kind), false) }

func (w *gapWorld) rivalLock(kind fs.LockType) error {
	return w.other.files.SetLock(ctx, w.rivals, whole(kind), false)
}

func (w *gapWorld) write(text string) error {
	_, err := w.Write(ctx, w.file, []byte(text), 0, fs.WriteOptions{})
	return err
}

// wantLocked checks that the client still has its lock, long after a node would have forgotten a client that left.
func (w *gapWorld) wantLocked(content string) {
	w.t.Helper()
	time.Sleep(2 * time.Minute)
	wantKind(w.t, "the rival's lock", w.rivalLock(fs.LockWrite), errors.KindAgain)
	got := make([]byte, 100)
	n, err := w.Read(ctx, w.file, got, 0, fs.ReadOptions{})
	if err != nil || string(got[:n]) != content {
		w.t.Errorf("the file holds %q, %v; want %q", got[:n], err, content)
	}
	must(w.t, w.lock(fs.LockUnlock))
	must(w.t, w.rivalLock(fs.LockWrite))
}

func TestLocksOutlastAGap(t *testing.T) {
	inGapWorld(t, "idle", func(t *testing.T, w *gapWorld) {
		must(t, w.lock(fs.LockWrite))
		w.gap(shortGap)
		w.wantLocked("")
	})
	inGapWorld(t, "appends whose replies are lost, in gap after gap", func(t *testing.T, w *gapWorld) {
		must(t, w.lock(fs.LockWrite))
		w.first.loseReplies.Store(true)
		for _, text := range []string{"a", "b", "c", "d"} {
			w.gap(shortGap)
			must(t, w.write(text))
		}
		w.wantLocked("abcd")
	})
	inGapWorld(t, "a long gap of all links", func(t *testing.T, w *gapWorld) {
		must(t, w.lock(fs.LockWrite))
		w.first.gap(t, 25*time.Second)
		w.other.gap(t, 25*time.Second)
		must(t, w.write("a"))
		w.wantLocked("a")
	})
	inGapWorld(t, "the first lock, whose reply is lost", func(t *testing.T, w *gapWorld) {
		w.first.loseReplies.Store(true)
		w.gap(shortGap)
		must(t, w.lock(fs.LockWrite))
		w.wantLocked("")
	})
	inGapWorld(t, "a lock of another file", func(t *testing.T, w *gapWorld) {
		_, second := w.create("second")
		must(t, w.lock(fs.LockWrite))
		w.gap(shortGap)
		must(t, w.SetLock(ctx, second, whole(fs.LockWrite), false))
		w.wantLocked("")
		_, err := w.Write(ctx, second, []byte("a"), 0, fs.WriteOptions{})
		must(t, err)
	})
}

func TestUnlockInAGap(t *testing.T) {
	for name, unlock := range map[string]func(w *gapWorld, second fs.Handle) error{
		"unlock":                      func(w *gapWorld, _ fs.Handle) error { return w.lock(fs.LockUnlock) },
		"close of another descriptor": func(w *gapWorld, second fs.Handle) error { return w.Flush(ctx, second, 1) },
		"release of all descriptors": func(w *gapWorld, second fs.Handle) error {
			go func() { _ = w.Release(ctx, second) }()
			return w.Release(ctx, w.file)
		},
	} {
		inGapWorld(t, name, func(t *testing.T, w *gapWorld) {
			second, _, err := w.Open(ctx, nil, w.ino, syscall.O_RDWR)
			must(t, err)
			must(t, w.lock(fs.LockWrite))
			w.gap(shortGap)
			start := time.Now()
			must(t, unlock(w, second))
			time.Sleep(15*time.Second - time.Since(start))
			must(t, w.rivalLock(fs.LockWrite))
		})
	}
}

func TestLockWaitInAGap(t *testing.T) {
	inGapWorld(t, "repeated", func(t *testing.T, w *gapWorld) {
		must(t, w.rivalLock(fs.LockWrite))
		granted := make(chan error)
		go func() { granted <- w.SetLock(ctx, w.file, whole(fs.LockWrite), true) }()
		w.gap(shortGap)
		time.Sleep(15 * time.Second)
		must(t, w.rivalLock(fs.LockUnlock))
		must(t, <-granted)
		w.wantLocked("")
	})
	inGapWorld(t, "canceled, while the node still has the old connection", func(t *testing.T, w *gapWorld) {
		must(t, w.rivalLock(fs.LockWrite))
		brief, cancel := context.WithCancel(ctx) // the node would know a deadline
		time.AfterFunc(15*time.Second, cancel)
		granted := make(chan error)
		go func() { granted <- w.SetLock(brief, w.file, whole(fs.LockWrite), true) }()
		w.gap(shortGap)
		wantKind(t, "the wait", <-granted, errors.KindInterrupted)
		must(t, w.rivalLock(fs.LockUnlock))
		time.Sleep(time.Second)
		must(t, w.rivalLock(fs.LockWrite))
	})
}

func TestLostLocksAreReported(t *testing.T) {
	wantLost := func(w *gapWorld, within time.Duration) {
		w.t.Helper()
		start := time.Now()
		wantKind(w.t, "a write under the lock", w.write("a"), errors.KindIO)
		if took := time.Since(start); took > within {
			w.t.Errorf("the loss was reported after %v, want at most %v", took, within)
		}
	}
	inGapWorld(t, "the node's process is dead", func(t *testing.T, w *gapWorld) {
		must(t, w.lock(fs.LockWrite))
		w.first.dead.Store(true)
		w.first.server.Stop()
		wantLost(w, 0)
	})
	inGapWorld(t, "the node shuts down", func(t *testing.T, w *gapWorld) {
		must(t, w.lock(fs.LockWrite))
		w.first.rpc.Close()
		wantLost(w, 0)
	})
	inGapWorld(t, "the node answers and cannot serve", func(t *testing.T, w *gapWorld) {
		must(t, w.lock(fs.LockWrite))
		w.first.failsWrites.Store(true)
		wantLost(w, time.Second)
	})
	inGapWorld(t, "the node is silent", func(t *testing.T, w *gapWorld) {
		_, unlocked := w.create("unlocked")
		must(t, w.lock(fs.LockWrite))
		w.first.gap(t, time.Hour)
		start := time.Now()
		_, err := w.Write(ctx, unlocked, []byte("a"), 0, fs.WriteOptions{})
		must(t, err)
		if took := time.Since(start); took > userTimeout {
			t.Errorf("a file without a lock failed over after %v", took)
		}
		wantLost(w, 15*time.Second-userTimeout)
	})
	inGapWorld(t, "a rival has come and gone", func(t *testing.T, w *gapWorld) {
		must(t, w.lock(fs.LockWrite))
		w.first.gap(t, 80*time.Second)
		w.other.gap(t, 80*time.Second)
		time.Sleep(30 * time.Second)
		wantKind(t, "the rival's early lock", w.rivalLock(fs.LockWrite), errors.KindAgain)
		time.Sleep(41 * time.Second)
		must(t, w.rivalLock(fs.LockWrite))
		must(t, w.rivalLock(fs.LockUnlock))
		wantLost(w, 15*time.Second)
	})
	inGapWorld(t, "a canceled downgrade that cannot be undone", func(t *testing.T, w *gapWorld) {
		must(t, w.lock(fs.LockWrite))
		w.first.loseReplies.Store(true)
		w.gap(shortGap)
		brief, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		wantKind(t, "the downgrade", w.SetLock(brief, w.file, whole(fs.LockRead), false), errors.KindTimeout)
		wantLost(w, 15*time.Second)
	})
}

// TestLateUnlockIsVoid: what arrives over a connection that the client has replaced releases no lock.
func TestLateUnlockIsVoid(t *testing.T) {
	s := start(t, filerpc.Options{Identity: allow})
	id, _ := s.attach(1)
	file, err := s.create(id, as(0), "f", 0o600)
	must(t, err)
	request := func(attachment, owner uint64, kind fs.LockType) *filepb.LockRequest {
		return &filepb.LockRequest{Handle: &filepb.Handle{Client: id, Number: file.GetNumber(), Attachment: attachment},
			Lock: &filepb.Lock{Owner: owner, End: 9, Type: uint32(kind)}}
	}
	_, err = s.SetLock(ctx, request(2, 1, fs.LockWrite))
	must(t, err)
	late := request(1, 1, fs.LockUnlock)
	_, err = s.SetLock(ctx, late)
	wantKind(t, "a late unlock", err, errors.KindInvalid)
	_, err = s.Flush(ctx, &filepb.HandleRequest{Handle: late.GetHandle(), Owner: 1})
	wantKind(t, "a late close", err, errors.KindInvalid)
	_, err = s.SetLock(ctx, request(2, 2, fs.LockWrite))
	wantKind(t, "another owner's lock", err, errors.KindAgain)
}
