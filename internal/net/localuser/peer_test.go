package localuser

import (
	"net"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/expect"
)

func TestPeerIsKnownWithoutInetDiag(t *testing.T) {
	sendRequest = func(request) (reply, error) { return reply{}, unix.ENOENT }
	t.Cleanup(func() { sendRequest = request.send })
	TestPeerIsKnownOnlyWhileItsSocketIsOpen(t)
}

func TestPeerIsKnownOnlyWhileItsSocketIsOpen(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "127.0.0.2", "[::1]"} {
		l, err := net.Listen("tcp", host+":0")
		if err != nil && host == "[::1]" { // the machine has no IPv6
			continue
		}
		expect.NoError(t, err)
		defer l.Close()
		for _, linger := range []int{-1, 0} { // 0 resets the connection
			// Binding reserves the client's port, on which the test listens below. Otherwise another connection may share it.
			dialer := net.Dialer{LocalAddr: &net.TCPAddr{}}
			client := expect.Value(dialer.Dial("tcp", l.Addr().String())).(*net.TCPConn)
			server := expect.Value(l.Accept())
			defer server.Close()
			if uid, err := peerUID(server); err != nil || int(uid) != os.Geteuid() {
				t.Errorf("%s: user %d, %v", host, uid, err)
			}
			expect.NoError(t, client.SetLinger(linger))
			expect.NoError(t, client.Close())
			if linger == 0 {
				defer expect.Value(net.Listen("tcp", client.LocalAddr().String())).Close()
			}
			if uid, err := peerUID(server); !os.IsNotExist(err) {
				t.Errorf("%s, closed with linger %d: user %d, %v", host, linger, uid, err)
			}
		}
	}
}
