package transport

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/base/pagemem"
	"dfs/tests/support/expect"
)

func lendingPair(t *testing.T) (lender *localConn, reader net.Conn) {
	if !mayVmsplice() {
		t.Skip("vmsplice is forbidden here")
	}
	l := expect.Value(net.Listen("unix", localName(rand.Text())))
	defer l.Close()
	reader = expect.Value(net.Dial("unix", l.Addr().String()))
	socket := expect.Value(l.Accept())
	t.Cleanup(func() { socket.Close(); reader.Close() })
	return newLocalConn(socket, nil), reader
}

func randomPages(t *testing.T, size int) []byte {
	memory := expect.Value(pagemem.Map(size))
	t.Cleanup(func() { pagemem.Unmap(memory) })
	expect.Value(rand.Read(memory))
	return memory
}

func TestLentMemoryMayChangeOnceLendReturns(t *testing.T) {
	for _, size := range []int{200, 300 << 10, 9 << 20} {
		lender, reader := lendingPair(t)
		memory := randomPages(t, size)
		want := bytes.Clone(memory[7:])
		var lent int64
		ended := make(chan error)
		go func() {
			var err error
			lent, err = Lend(lender, net.Buffers{memory[7:100], memory[100:]})
			clear(memory)
			ended <- err
		}()
		got := make([]byte, len(want))
		for at := 0; at < len(got); {
			at += expect.Value(reader.Read(got[at:min(at+1000, len(got))]))
		}
		expect.NoError(t, <-ended)
		if !bytes.Equal(got, want) || lent != int64(len(want)) {
			t.Errorf("of %d bytes, %d were lent, and others have arrived", len(want), lent)
		}
	}
}

func TestLendWaitsForTheLastByte(t *testing.T) {
	lender, reader := lendingPair(t)
	ended := make(chan error)
	memory := randomPages(t, 8192)
	go func() { _, err := Lend(lender, net.Buffers{memory}); ended <- err }()
	expect.Value(io.CopyN(io.Discard, reader, 8191))
	expect.NoError(t, lender.SetWriteDeadline(time.Now()))
	if err := <-ended; !os.IsTimeout(err) {
		t.Errorf("with a byte unread, Lend ends with %v", err)
	}
}

func TestLendEndsWithItsReader(t *testing.T) {
	lender, reader := lendingPair(t)
	go func() { _, _ = reader.Read(make([]byte, 1)); reader.Close() }()
	if _, err := Lend(lender, net.Buffers{randomPages(t, 16<<20)}); err == nil {
		t.Error("Lend has succeeded")
	}
}

func TestOnlyRootAndTheOwnUserAreLentTo(t *testing.T) {
	lender, _ := lendingPair(t)
	own := uint32(os.Geteuid())
	for uid, want := range map[uint32]bool{0: true, own: true, own + 1: false} {
		if lender.peer.uid = uid; CanLend(lender) != want {
			t.Errorf("user %d: want %v", uid, want)
		}
	}
	lender.peer.uid = own
	routed := Unread(lender, []byte("magic"))
	expect.Value(routed.Read(make([]byte, 5)))
	if !CanLend(routed) {
		t.Error("nothing is lent once the mux has routed a connection")
	}
	ca := expect.Value(pki.NewCA())
	overTCP := startEchoNodeAt(t, ca, nodeID, expect.Value(Listen("127.0.0.1:0")))
	if !CanLend(wantWay(t, startLocalNode(t, ca), true)) || CanLend(wantWay(t, overTCP, false)) {
		t.Error("a local socket is not told from TCP")
	}
}
