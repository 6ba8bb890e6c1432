package blockrpc

import (
	"context"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/net/linger"
	"dfs/internal/net/readconn"
	"dfs/internal/net/transport"
	"dfs/internal/wire/blockpb"
	"dfs/tests/support/expect"
	"dfs/wal"
)

// readConnCredentials hand read connections to their server, as those of a node do.
type readConnCredentials struct {
	credentials.TransportCredentials
	conns *readconn.Server
}

func (c readConnCredentials) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	first := make([]byte, len(readconn.Magic))
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, nil, err
	}
	if string(first) != readconn.Magic {
		return c.TransportCredentials.ServerHandshake(transport.Unread(conn, first))
	}
	c.conns.Serve(conn)
	return nil, nil, credentials.ErrConnDispatched
}

// loneWriter is a log on a client of three nodes with read connections.
type loneWriter struct {
	*group
	client   *Client
	log      *wal.Writer
	payloads []uint64 // that were committed
	hits     int      // commits that the shortcut has completed
}

// withLoneWriter runs a test once the writer has begun to take the shortcut.
func withLoneWriter(t *testing.T, test func(*testing.T, *loneWriter)) {
	synctest.Test(t, func(t *testing.T) {
		g, ses := newGroup(t, 3)
		g.stop()
		for _, r := range g.nodes {
			r.ln, r.conns = bufconn.Listen(1<<20), readconn.NewServer()
			r.start(grpc.Creds(readConnCredentials{insecure.NewCredentials(), r.conns}))
			defer r.conns.Close()
		}
		defer g.stop()
		client, end := g.client(ses, 1, ClientOptions{})
		defer end()
		w := newLoneWriter(g, client)
		defer func() { _ = w.log.Close() }()
		w.regainShortcut(t)
		test(t, w)
	})
}

func newLoneWriter(g *group, client *Client) *loneWriter {
	w := &loneWriter{group: g, client: client}
	shortcut := func(record []byte) (uint64, bool) {
		index, ok := client.Shortcut(record)
		if ok {
			w.hits++
		}
		return index, ok
	}
	w.log = expect.Value(wal.NewWriter(client, wal.Options{Shortcut: shortcut}))
	return w
}

// sync commits the next payload, and flushes.
func (w *loneWriter) sync(ctx context.Context) error {
	w.payloads = append(w.payloads, uint64(len(w.payloads)+1))
	var op wal.Op
	op.Write(wal.Addr{VDisk: 9}, 0, []byte{byte(len(w.payloads)), 0, 0, 0, 0, 0, 0, 0})
	return w.log.Flush(ctx, expect.Value(w.log.Commit(&op)))
}

// regainShortcut syncs until a commit takes the shortcut, and checks that each payload was applied once, in order.
func (w *loneWriter) regainShortcut(t *testing.T) {
	t.Helper()
	for before, tries := w.hits, 0; w.hits == before; tries++ {
		if tries == 4 {
			t.Fatal("no commit takes the shortcut")
		}
		time.Sleep(time.Second)
		expect.NoError(t, w.sync(t.Context()))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.order, w.payloads) || w.client.LastIndex() != w.index || w.log.LastIndex() != w.index {
		t.Fatalf("applied %v of %v, up to index %d; the client has %d", w.order, w.payloads, w.index, w.client.LastIndex())
	}
}

func TestLoneCommitsTakeTheShortcutOnce(t *testing.T) {
	withLoneWriter(t, func(t *testing.T, w *loneWriter) {
		hits, proposals := w.hits, w.nodes[0].proposals()
		for range 10 {
			expect.NoError(t, w.sync(t.Context()))
		}
		if w.hits != hits+10 || w.nodes[0].proposals() != proposals+10 {
			t.Errorf("%d hits and %d proposals for 10 commits", w.hits-hits, w.nodes[0].proposals()-proposals)
		}
		w.regainShortcut(t)
	})
}

func TestAWriterDoesNotShareTheLaneWithItself(t *testing.T) {
	withLoneWriter(t, func(t *testing.T, w *loneWriter) {
		time.Sleep(2 * sharingLasts)
		var bulk acks
		bulk.wg.Add(1)
		w.client.Submit(record(0, 2*bulkRecordBytes), func(uint64, error) { bulk.wg.Done() })
		bulk.wg.Wait()
		for _, wantShared := range []bool{false, true} { // the second time, the bulk record is long past
			hits := w.hits
			expect.NoError(t, w.sync(t.Context()))
			expect.NoError(t, w.sync(t.Context()))
			if isShared := time.Now().Before(w.nodes[0].bs.lane.sharedUntil); isShared != wantShared || w.hits != hits+2 {
				t.Errorf("after %d shortcuts the lane is shared: %v", w.hits-hits, isShared)
			}
			time.Sleep(2 * sharingLasts)
		}
	})
}

func TestANodeWithoutAnOfferGetsNoShortcut(t *testing.T) {
	withClient(t, 1, 1, func(t *testing.T, g *group, c *Client) {
		w := newLoneWriter(g, c)
		defer func() { _ = w.log.Close() }()
		expect.NoError(t, w.sync(t.Context()))
		if st, _ := c.w.nextLone(); st != nil {
			t.Error("the next record would try the shortcut")
		}
	})
}

func TestSlowCommitsStayOnTheStream(t *testing.T) {
	for _, delay := range []time.Duration{linger.ForCommit, 2 * shortcutPatience} {
		withLoneWriter(t, func(t *testing.T, w *loneWriter) {
			w.writeDelay = delay
			expect.NoError(t, w.sync(t.Context()))
			hits, proposals := w.hits, w.nodes[0].proposals()
			for range 10 {
				expect.NoError(t, w.sync(t.Context()))
			}
			if w.hits != hits || w.nodes[0].proposals() != proposals+10 {
				t.Errorf("%v: %d hits and %d proposals", delay, w.hits-hits, w.nodes[0].proposals()-proposals)
			}
			w.writeDelay = 0
			w.regainShortcut(t)
		})
	}
}

func TestAShortcutWithALostReplyIsAppliedOnce(t *testing.T) {
	withLoneWriter(t, func(t *testing.T, w *loneWriter) {
		proposals := w.nodes[0].proposals()
		w.loseAnswer = func() bool { return w.nodes[0].proposals() == proposals+1 }
		expect.NoError(t, w.sync(t.Context()))
		if again := w.nodes[0].proposals() - proposals; again != 2 {
			t.Errorf("%d proposals", again)
		}
		w.regainShortcut(t)
	})
}

// The stuck try is proposed only after the new leader has applied its record and later ones.
func TestTheLeaderChangesDuringAShortcut(t *testing.T) {
	withLoneWriter(t, func(t *testing.T, w *loneWriter) {
		hang := make(chan struct{})
		w.nodes[0].set(func(r *fakeReplica) { r.hang = hang })
		time.AfterFunc(shortcutPatience/2, func() { w.client.SetEpoch(w.lead(1, w.client.session)) })
		expect.NoError(t, w.sync(t.Context()))
		expect.NoError(t, w.sync(t.Context()))
		w.nodes[0].set(func(r *fakeReplica) { r.hang, r.leader = nil, true })
		close(hang)
		synctest.Wait()
		w.nodes[0].set(func(r *fakeReplica) { r.leader = false })
		w.regainShortcut(t)
	})
}

func TestAHangingLeaderKeepsTheCallersTimeOut(t *testing.T) {
	withLoneWriter(t, func(t *testing.T, w *loneWriter) {
		hang := make(chan struct{})
		w.nodes[0].set(func(r *fakeReplica) { r.hang = hang })
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		begun := time.Now()
		if err := w.sync(ctx); err != context.DeadlineExceeded || time.Since(begun) > shortcutPatience {
			t.Errorf("after %v: %v", time.Since(begun), err)
		}
		w.nodes[0].set(func(r *fakeReplica) { r.hang = nil })
		close(hang)
		w.regainShortcut(t)
	})
}

func TestAFencedSessionCommitsNothingByShortcut(t *testing.T) {
	withLoneWriter(t, func(t *testing.T, w *loneWriter) {
		ses := w.client.session
		expect.NoError(t, w.apply(blockstore.Command{Kind: blockstore.CmdFenceWriter, Writer: ses.Writer, Epoch: 1}).Err)
		if err := w.sync(t.Context()); !errors.Is(err, errors.KindDeadWriter) || len(w.order) == len(w.payloads) {
			t.Errorf("%v; %d of %d records were applied", err, len(w.order), len(w.payloads))
		}
	})
}

func TestTheShortcutRefusesWhatTheStreamRefuses(t *testing.T) {
	withLoneWriter(t, func(t *testing.T, w *loneWriter) {
		for name, c := range map[string]struct {
			node       int
			spoil      func(*blockpb.WriteRequest)
			want       errors.Kind
			isProposed bool
		}{
			"a follower":    {node: 1, spoil: func(*blockpb.WriteRequest) {}, want: errors.KindNotLeader},
			"a flipped bit": {spoil: func(r *blockpb.WriteRequest) { r.Record[len(r.Record)-1]++ }, want: errors.KindCorrupt},
			"no number":     {spoil: func(r *blockpb.WriteRequest) { r.Seq = 0 }, want: errors.KindInvalid},
			"a short token": {spoil: func(r *blockpb.WriteRequest) { r.Token = r.Token[1:] }, want: errors.KindInvalid},
			"a wrong token": {spoil: func(r *blockpb.WriteRequest) { r.Token[0]++ }, want: errors.KindWrongToken, isProposed: true},
			"an old epoch":  {spoil: func(r *blockpb.WriteRequest) { r.Epoch-- }, want: errors.KindStaleEpoch, isProposed: true},
		} {
			st, seq := w.client.w.nextLone()
			request := proto.CloneOf(w.client.firstRequest(st, seq, record(99, 0)))
			c.spoil(request)
			node := w.nodes[c.node]
			before := node.proposals()
			_, err := (&blockServer{s: node.bs}).serveShortcut(t.Context(), expect.Value(proto.Marshal(request)))
			if !errors.Is(err, c.want) || (node.proposals() > before) != c.isProposed {
				t.Errorf("%s: %v, after %d proposals", name, err, node.proposals()-before)
			}
		}
		w.regainShortcut(t)
	})
}
