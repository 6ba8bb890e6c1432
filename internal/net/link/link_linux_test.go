package link

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/base/progress"
	"dfs/tests/support/expect"
)

func TestAFullPeerIsNotStuck(t *testing.T) {
	listener := expect.Value(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	conn := expect.Value(net.Dial("tcp", listener.Addr().String()))
	defer conn.Close()
	synctest.Test(t, func(t *testing.T) {
		k := kernel{conn: {}}
		l := &Link{stateOf: k.stateOf}
		l.add(conn)
		l.CloseWhenStuck(conn, time.Second)
		for _, isFull := range []bool{true, false} {
			time.Sleep(pollEvery)
			k[conn].PeerIsFull = isFull
			l.read()
			expect.NoError(t, expect.Value(tcpOf(conn).SyscallConn()).Control(func(fd uintptr) {
				millis := expect.Value(unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT))
				if isLifted := int64(millis) > progress.ExcusedMax.Milliseconds(); isLifted != isFull {
					t.Errorf("the peer is full: %v; the kernel waits %d ms", isFull, millis)
				}
			}))
		}
	})
}
