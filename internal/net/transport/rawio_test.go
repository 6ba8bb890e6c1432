package transport

import (
	"bytes"
	"crypto/rand"
	stderrors "errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"dfs/tests/support/expect"
)

func socketPair(t *testing.T) (near, far *net.TCPConn) {
	l := expect.Value(Listen("127.0.0.1:0"))
	defer l.Close()
	near, far = expect.Value(Dial(t.Context(), l.Addr().String())).(*net.TCPConn), expect.Value(l.Accept()).(*net.TCPConn)
	t.Cleanup(func() {
		_ = near.Close()
		_ = far.Close()
	})
	return near, far
}

func TestRawIOCarriesMoreThanTheSocketHolds(t *testing.T) {
	near, far := socketPair(t)
	sent := make([]byte, 8<<20)
	expect.Value(rand.Read(sent))
	go func() {
		defer func() { _ = near.Close() }()
		if n, err := rawIO(near).Write(sent); n != len(sent) || err != nil {
			t.Errorf("%d bytes were written: %v", n, err)
		}
	}()
	if got, err := io.ReadAll(rawIO(far)); !bytes.Equal(got, sent) || err != nil {
		t.Errorf("%d bytes arrived, or others: %v", len(got), err)
	}
}

func TestRawIOFailsLikeAConn(t *testing.T) {
	for want, cause := range map[error]func(near, far *net.TCPConn) error{
		os.ErrDeadlineExceeded: func(near, _ *net.TCPConn) error { return near.SetDeadline(time.Now().Add(time.Millisecond)) },
		net.ErrClosed:          func(near, _ *net.TCPConn) error { return near.Close() },
		syscall.ECONNRESET:     func(_, far *net.TCPConn) error { return stderrors.Join(far.SetLinger(0), far.Close()) },
	} {
		near, far := socketPair(t)
		raw := rawIO(near)
		if err := cause(near, far); err != nil {
			t.Fatal(err)
		}
		n, err := raw.Read(make([]byte, 1))
		if failed, ok := err.(*net.OpError); !ok || failed.Op != "read" || n != 0 || !stderrors.Is(err, want) {
			t.Errorf("a read returned %d and %v, want %v", n, err, want)
		}
		if n, err := raw.Write([]byte{1}); n != 0 || err == nil {
			t.Errorf("after %v, a write returned %d and %v", want, n, err)
		}
	}
}
