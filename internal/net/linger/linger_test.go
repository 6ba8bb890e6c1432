package linger

import (
	"crypto/tls"
	"net"
	"runtime"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

type countingSocket struct {
	syscall.RawConn
	calls int
}

func (s *countingSocket) Control(func(uintptr)) error {
	s.calls++
	return nil
}

func TestTheSocketBelowAWrapperIsFound(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	if On(conn).socket != nil {
		t.Error("the only processor would wait")
	}
	runtime.GOMAXPROCS(2)
	w := On(tls.Client(conn, nil))
	if w.socket == nil {
		t.Fatal("no socket")
	}
	w.took = time.Microsecond
	w.Wait(ForRead) // returns although no input comes
}

func TestLingeringFollowsThePaceOfInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		socket := &countingSocket{}
		w := Waiter{socket: socket}
		for i, step := range []struct {
			limit time.Duration
			input time.Duration // comes after this
			other bool          // another thread lingers
			waits bool
		}{
			{limit: ForRead},
			{limit: ForRead, waits: true},
			{limit: 0},
			{limit: ForRead, other: true},
			{limit: ForRead, input: ForRead, waits: true},
			{limit: ForRead, input: ForRead},
			{limit: ForCommit, input: ForCommit, waits: true},
			{limit: ForCommit},
		} {
			lingering.Store(step.other)
			socket.calls = 0
			w.Wait(step.limit)
			time.Sleep(step.input)
			w.Arrived()
			if (socket.calls == 1) != step.waits || lingering.Load() != step.other {
				t.Errorf("step %d: %d waits; lingering afterwards: %v", i, socket.calls, lingering.Load())
			}
		}
	})
}
