package transport

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	stderrors "errors"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc/test/bufconn"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
)

func startLocalNode(t *testing.T, ca *pki.CA) *echoNode {
	port := expect.Value(Listen("127.0.0.1:0"))
	return startEchoNodeAt(t, ca, nodeID, port, port.Addr().String())
}

func wantWay(t *testing.T, n *echoNode, local bool) net.Conn {
	t.Helper()
	conn, err := n.dial(t)
	expect.NoError(t, err)
	if IsOpenLocal(conn) != local {
		t.Fatalf("the connection leads through %s %s", conn.RemoteAddr().Network(), conn.RemoteAddr())
	}
	wantEcho(t, conn)
	return conn
}

func TestGoldenStatement(t *testing.T) {
	golden.Check(t, "statement-v1.hex", process{pid: 300, uid: 1000}.statement([]byte("boot")))
}

func TestLocalSocketCarriesPlainDataOfAVerifiedPeer(t *testing.T) {
	n := startLocalNode(t, expect.Value(pki.NewCA()))
	conn := wantWay(t, n, true)
	if peer, _ := PeerOf(conn); peer.Name != nodeID.Name {
		t.Errorf("the peer is %v", peer)
	}
	sent := make([]byte, 9<<20)
	expect.Value(rand.Read(sent))
	go func() { _, _ = WriteBuffers(conn, net.Buffers{sent[:40], nil, sent[40:]}) }()
	if echoed := expect.Value(io.ReadAll(io.LimitReader(SocketOf(conn), int64(len(sent))))); !bytes.Equal(echoed, sent) {
		t.Error("the socket has other bytes than were sent")
	}
}

func TestLocalSocketGetsThePrefaceOnce(t *testing.T) {
	n := startLocalNode(t, expect.Value(pki.NewCA()))
	dial := WithPreface(Dialer(expect.Value(n.ca.NewCredentials(mountID))), "hello")
	conn := expect.Value(dial(t.Context(), n.addr))
	defer conn.Close()
	expect.Value(conn.Write([]byte("hello world")))
	expect.Match(t, "^hello world$", string(expect.Value(io.ReadAll(io.LimitReader(conn, 11)))))
}

func TestLocalSocketOutlastsThePort(t *testing.T) {
	port := expect.Value(Listen("127.0.0.1:0"))
	gone := expect.Value(Listen("127.0.0.1:0"))
	n := startEchoNodeAt(t, expect.Value(pki.NewCA()), nodeID, port, gone.Addr().String())
	n.addr = gone.Addr().String()
	expect.NoError(t, gone.Close())
	wantWay(t, n, true)
	n.failAdmit(errors.KindPermission)
	_, err := n.dial(t)
	wantRefusal(t, err, "the registry's reason")
}

func TestRevocationEndsAndRefusesLocalConnections(t *testing.T) {
	n := startLocalNode(t, expect.Value(pki.NewCA()))
	conn := wantWay(t, n, true)
	n.failAdmit(errors.KindPermission)
	wantEnd(t, conn)
	_, err := n.dial(t)
	wantRefusal(t, err, "the registry's reason")
}

func TestLocalSocketAdmitsNoOtherCluster(t *testing.T) {
	n := startLocalNode(t, expect.Value(pki.NewCA()))
	raw := expect.Value(net.Dial("unix", localName(n.addr)))
	defer raw.Close()
	config := baseConfig()
	config.NextProtos, config.InsecureSkipVerify = []string{Protocol}, true
	config.Certificates = []tls.Certificate{*expect.Value(expect.Value(pki.NewCA()).NewCredentials(mountID)).TLSCertificate()}
	conn := newConn(raw, tls.Client, config)
	expect.NoError(t, conn.dropCipherAsClient(newLocalConn(raw, nil)))
	wantRefusal(t, readRuling(conn, n.addr), "refuses this certificate")
}

func TestClosedNodeFreesItsName(t *testing.T) {
	n := startLocalNode(t, expect.Value(pki.NewCA()))
	expect.NoError(t, n.listener.Close())
	wantWay(t, startEchoNodeAt(t, n.ca, nodeID, expect.Value(Listen(n.addr)), n.addr), true)
}

// TestNameOfAnotherListener also covers a node that cannot have its name.
func TestNameOfAnotherListener(t *testing.T) {
	squatters := map[string]func(t *testing.T, addr string){
		"nobody": func(*testing.T, string) {},
		"silent": func(t *testing.T, addr string) {
			l := expect.Value(net.Listen("unix", localName(addr)))
			t.Cleanup(func() { l.Close() })
		},
		"another cluster": func(t *testing.T, addr string) {
			startEchoNodeAt(t, expect.Value(pki.NewCA()), nodeID, expect.Value(Listen("127.0.0.1:0")), addr)
		},
	}
	for name, squat := range squatters {
		t.Run(name, func(t *testing.T) {
			port := expect.Value(Listen("127.0.0.1:0"))
			squat(t, port.Addr().String())
			var local []string
			if name != "nobody" {
				local = append(local, port.Addr().String())
			}
			wantWay(t, startEchoNodeAt(t, expect.Value(pki.NewCA()), nodeID, port, local...), false)
		})
	}
}

const (
	relayFromVariable = "DFS_TEST_RELAY_FROM"
	relayToVariable   = "DFS_TEST_RELAY_TO"
)

// relayOnce runs in a child process. It ends with its standard input.
func relayOnce(from, to string) {
	l := expect.Value(net.Listen("unix", from))
	expect.Value(os.Stdout.WriteString("\n"))
	go func() {
		client, node := expect.Value(l.Accept()), expect.Value(net.Dial("unix", to))
		go func() { _, _ = io.Copy(node, client); node.Close() }()
		_, _ = io.Copy(client, node)
		client.Close()
	}()
	_, _ = io.Copy(io.Discard, os.Stdin)
}

func TestRelayInAnotherProcessIsPassedBy(t *testing.T) {
	if from := os.Getenv(relayFromVariable); from != "" {
		relayOnce(from, os.Getenv(relayToVariable))
		return
	}
	port := expect.Value(Listen("127.0.0.1:0"))
	behind := "behind-" + port.Addr().String()
	n := startEchoNodeAt(t, expect.Value(pki.NewCA()), nodeID, port, behind)
	relay := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	relay.Env = append(os.Environ(), relayFromVariable+"="+localName(n.addr), relayToVariable+"="+localName(behind))
	stop, ready := expect.Value(relay.StdinPipe()), expect.Value(relay.StdoutPipe())
	expect.NoError(t, relay.Start())
	defer func() { stop.Close(); _ = relay.Wait() }()
	expect.Value(ready.Read(make([]byte, 1)))
	wantWay(t, n, false)
	if admitted := n.admitted.Load(); admitted != 1 {
		t.Errorf("the node has admitted %d connections", admitted)
	}
}

func TestNodeRefusesAnotherProcessesStatement(t *testing.T) {
	n := startLocalNode(t, expect.Value(pki.NewCA()))
	own := process{uint32(os.Getpid()), uint32(os.Geteuid())}
	otherBoot := bytes.Repeat([]byte("0"), len(numbering()))
	for _, statement := range [][]byte{
		process{own.pid + 1, own.uid}.statement(numbering()), process{own.pid, own.uid + 1}.statement(numbering()),
		own.statement(otherBoot),
	} {
		raw := expect.Value(net.Dial("unix", localName(n.addr)))
		config := baseConfig()
		config.NextProtos, config.InsecureSkipVerify = []string{Protocol}, true
		config.Certificates = []tls.Certificate{*expect.Value(n.ca.NewCredentials(mountID)).TLSCertificate()}
		conn := newConn(raw, tls.Client, config)
		expect.NoError(t, conn.checkStatement(newLocalConn(raw, nil)))
		expect.Value(conn.tls.Write(statement))
		if count, err := raw.Read(make([]byte, 1)); err == nil {
			t.Errorf("the node has sent %d bytes after the statement %q", count, statement)
		}
		raw.Close()
	}
}

func TestSandboxedUnitsStateTheBootOfTheirMachine(t *testing.T) {
	t.Setenv(bootVariable, "6ea39971e91a48e2b213b7fc6a75ddef") // as systemd expands %b
	if id := string(expect.Value(readBootID())); id != "6ea39971-e91a-48e2-b213-b7fc6a75ddef\n" {
		t.Errorf("the boot id is %q", id)
	}
	for _, unit := range []string{"dfs.service", "dfs-share@.service"} {
		expect.Contains(t, expect.ReadFile(t, "../../../packaging/systemd/"+unit), "\nEnvironment="+bootVariable+"=%b\n")
	}
}

func TestChosenSocketsStayTCP(t *testing.T) {
	n := startLocalNode(t, expect.Value(pki.NewCA()))
	ctx := WithSockets(t.Context(), func(context.Context, netip.Addr, string) (net.Conn, error) { return net.Dial("tcp", n.addr) })
	conn := expect.Value(Dialer(expect.Value(n.ca.NewCredentials(mountID)))(ctx, n.addr))
	defer conn.Close()
	if IsOpenLocal(conn) {
		t.Error("a check of the link has used the local socket")
	}
}

func TestLocalAddresses(t *testing.T) {
	everywhere, one := &net.TCPAddr{IP: net.IPv6zero, Port: 7470}, &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 7470}
	for _, c := range []struct {
		bound             net.Addr
		listen, advertise string
		want              []string
	}{
		{everywhere, ":7470", "Box1:7470", []string{"box1:7470", "127.0.0.1:7470", "localhost:7470"}},
		{one, "10.0.0.1:7470", "10.0.0.1:7470", []string{"10.0.0.1:7470"}},
		{one, "box1:7470", "proxy:17470", []string{"box1:7470", "10.0.0.1:7470"}},
	} {
		if got := LocalAddresses(c.bound, c.listen, c.advertise); !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
	t.Setenv(LocalVariable, "off")
	if got := LocalAddresses(one, "10.0.0.1:7470", ""); got != nil {
		t.Errorf("switched off: %q", got)
	}
}

func TestOnlyOwnAddressesAreTriedLocally(t *testing.T) {
	const foreign = "192.0.2.1:7470"
	if !isOwnAddress(t.Context(), "127.0.0.9:7470") || isOwnAddress(t.Context(), foreign) {
		t.Error("the machine's own addresses are not told from others")
	}
	squatter := expect.Value(net.Listen("unix", localName(foreign)))
	defer squatter.Close()
	if connectLocally(t.Context(), foreign) != nil {
		t.Error("the name of another machine's address is tried")
	}
	nextLocalTry.Store(foreign, time.Time{})
	defer nextLocalTry.Delete(foreign)
	if !isOwnAddress(t.Context(), foreign) {
		t.Error("an address that the machine has lost is not tried")
	}
}

func TestOverTCP(t *testing.T) {
	n := startLocalNode(t, expect.Value(pki.NewCA()))
	conn := expect.Value(OverTCP(Dialer(expect.Value(n.ca.NewCredentials(mountID))))(t.Context(), n.addr))
	defer conn.Close()
	if IsOpenLocal(conn) {
		t.Error("the dial has used the local socket")
	}
}

func TestIdleStrangersLeaveTCPOpen(t *testing.T) {
	n := startLocalNode(t, expect.Value(pki.NewCA()))
	for range 2 * localStrangersMax {
		stranger := expect.Value(net.Dial("unix", localName(n.addr)))
		t.Cleanup(func() { stranger.Close() })
	}
	wantWay(t, n, false)
	if mayTryLocally(t.Context(), n.addr) {
		t.Error("the next dial would wait for the local socket again")
	}
}

func TestLocalSocketTakesNoDescriptors(t *testing.T) {
	n := startLocalNode(t, expect.Value(pki.NewCA()))
	stranger := expect.Value(net.Dial("unix", localName(n.addr))).(*net.UnixConn)
	defer func() { _ = stranger.Close() }()
	var tooOld error
	expect.NoError(t, expect.Value(stranger.SyscallConn()).Control(func(fd uintptr) {
		_, tooOld = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_PASSRIGHTS)
	}))
	if tooOld != nil {
		t.Skip("this kernel cannot refuse descriptors")
	}
	if _, _, err := stranger.WriteMsgUnix([]byte{1}, syscall.UnixRights(0), nil); !stderrors.Is(err, syscall.EPERM) {
		t.Errorf("sending a descriptor gives %v", err)
	}
}

func TestBlockedHandshakeDoesNotHoldUpADial(t *testing.T) {
	n := startLocalNode(t, expect.Value(pki.NewCA()))
	ctx, cancel := context.WithCancel(t.Context())
	blocked := func(context.Context, net.Conn) (*Conn, error) {
		<-t.Context().Done()
		return nil, io.EOF
	}
	failing := func(context.Context) (*Conn, error) {
		cancel()
		return nil, syscall.ECONNREFUSED
	}
	if _, err := preferLocal(ctx, n.addr, blocked, failing); !stderrors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("the dial ends with %v", err)
	}
}

type blockedListener struct {
	net.Listener
	until <-chan struct{}
}

func (l blockedListener) Close() error {
	<-l.until
	return nil
}

func TestBlockedLocalListenerDoesNotHoldUpTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		port := bufconn.Listen(1)
		expect.NoError(t, Screen(port, nil, blockedListener{until: t.Context().Done()}).Close())
		if _, err := port.Accept(); err == nil {
			t.Error("the port is open")
		}
	})
}

func TestNoWriteFollowsALocalClose(t *testing.T) {
	conn := wantWay(t, startLocalNode(t, expect.Value(pki.NewCA())), true)
	expect.NoError(t, conn.Close())
	if _, err := conn.Write([]byte{1}); err == nil {
		t.Error("a write has succeeded")
	}
}
