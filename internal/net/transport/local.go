package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	stderrors "errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// LocalVariable names the environment variable whose value "off" keeps a node from opening its local sockets.
const LocalVariable = "DFS_LOCAL_SOCKET"

const (
	// localHeadStart is how long a dial waits for the local socket before it tries TCP, and again before it uses TCP.
	localHeadStart = 250 * time.Millisecond
	// localBufferBytes holds a large reply whole. The kernel lowers it to net.core.wmem_max.
	localBufferBytes = 2 << 20
	statementMagic   = "DFSL\x01"
)

var errRelayed = stderrors.New("the process at the other end of the local socket is not the one that has the certificate")

// localName returns the abstract Unix socket of the node at host:port. Such a name belongs to a network namespace, and
// ends with its listener.
func localName(addr string) string { return "@dfs/" + strings.ToLower(addr) }

// LocalAddresses returns the addresses at which clients on its own machine reach a node. An advertised address with
// another port may be that of a proxy, which the clients are to pass.
func LocalAddresses(bound net.Addr, listen, advertise string) (addrs []string) {
	tcp, isTCP := bound.(*net.TCPAddr)
	if !isTCP || os.Getenv(LocalVariable) == "off" {
		return nil
	}
	port := fmt.Sprint(tcp.Port)
	candidates := []string{advertise, listen, bound.String()}
	if tcp.IP.IsUnspecified() {
		candidates = []string{advertise, "127.0.0.1:" + port, "localhost:" + port}
	}
	for _, addr := range candidates {
		if addr = strings.ToLower(addr); strings.HasSuffix(addr, ":"+port) && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// listenLocally leaves out a name that it cannot have. Its clients then use TCP.
func listenLocally(addrs []string, log *slog.Logger) (listeners []net.Listener) {
	for _, addr := range addrs {
		l, err := net.Listen("unix", localName(addr))
		if err != nil {
			log.Warn("clients on this machine use TCP, which is slower", "address", addr, "cause", err)
			continue
		}
		listeners = append(listeners, localListener{l})
	}
	return listeners
}

type localListener struct{ net.Listener }

var localSerial atomic.Uint64

// Accept gives each connection a remote address of its own, by which a node tells its clients apart.
func (l localListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	conn := newLocalConn(raw)
	conn.remote.Name = fmt.Sprintf("local-pid-%d:%d", conn.peer.pid, localSerial.Add(1))
	return conn, nil
}

// process is one end of a local socket.
type process struct{ pid, uid uint32 }

// localConn is a connected local socket. Its remote address has the form host:port.
type localConn struct {
	*net.UnixConn
	peer   process // as the kernel has recorded it; zero if unknown
	remote *net.UnixAddr
}

func newLocalConn(raw net.Conn) *localConn {
	socket := raw.(*net.UnixConn)
	_ = socket.SetWriteBuffer(localBufferBytes) // the default only costs speed
	return &localConn{UnixConn: socket, peer: peerProcess(socket), remote: &net.UnixAddr{Net: "unix"}}
}

func (c *localConn) RemoteAddr() net.Addr { return c.remote }

// bootID is nil if it is unknown.
var bootID = sync.OnceValue(func() []byte {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return bytes.TrimSpace(id)
})

// statement returns what a process says of itself inside TLS:
//
//	0      4         5     9     13
//	+------+---------+-----+-----+---------+
//	| DFSL | version | pid | uid | boot id |
//	+------+---------+-----+-----+---------+
func (p process) statement(bootID []byte) []byte {
	b := binary.LittleEndian.AppendUint32([]byte(statementMagic), p.pid)
	return append(binary.LittleEndian.AppendUint32(b, p.uid), bootID...)
}

func (c *Conn) stateOwnProcess() error {
	_, err := c.tls.Write(process{uint32(os.Getpid()), uint32(os.Geteuid())}.statement(bootID()))
	return err
}

// checkStatement proves that the other end of TLS is the other end of the socket, so that nobody sits between them.
func (c *Conn) checkStatement(socket *localConn) error {
	want := socket.peer.statement(bootID())
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c.tls, got); err != nil {
		return err
	}
	if isUnknown := socket.peer.pid == 0 || len(bootID()) == 0; isUnknown || !bytes.Equal(got, want) {
		return errRelayed
	}
	return nil
}

// dropCipherAsNode follows the handshake on a local socket. The client states its process only once it has checked the
// node's, so neither side reads or writes plain data before both checks have passed. Each side then waits for the
// other, so TLS has read none of the plain bytes ahead.
func (c *Conn) dropCipherAsNode(socket *localConn) error {
	if err := c.stateOwnProcess(); err != nil {
		return err
	}
	if err := c.checkStatement(socket); err != nil {
		return err
	}
	c.plain = rawIO(socket)
	return nil
}

// dropCipherAsClient is the other side of dropCipherAsNode. The ruling follows, which shows the node's consent.
func (c *Conn) dropCipherAsClient(socket *localConn) error {
	if err := c.checkStatement(socket); err != nil {
		return err
	}
	if err := c.stateOwnProcess(); err != nil {
		return err
	}
	c.plain = rawIO(socket)
	return nil
}

// preferLocal connects through the local socket of addr if that works, and otherwise by overTCP. Anybody can take the
// socket's name, so its failures are not reported, and its silence only delays.
func preferLocal(ctx context.Context, addr string, handshake func(context.Context, net.Conn) (*Conn, error),
	overTCP func(context.Context) (*Conn, error),
) (*Conn, error) {
	if ctx.Value(openSocketKey{}) != nil {
		return overTCP(ctx)
	}
	raw, err := new(net.Dialer).DialContext(ctx, "unix", localName(addr))
	if err != nil {
		return overTCP(ctx)
	}
	socket := newLocalConn(raw)
	socket.remote.Name = addr
	localFailed := make(chan struct{})
	var tcpErr error
	tryLocal := func(ctx context.Context) (*Conn, error) {
		conn, err := handshake(ctx, socket)
		if err != nil {
			close(localFailed)
		}
		return conn, err
	}
	tryTCP := func(ctx context.Context) (conn *Conn, _ error) {
		if conn, tcpErr = overTCP(ctx); tcpErr != nil {
			return nil, tcpErr
		}
		select { // a node that was busy or starting replies to both at once
		case <-localFailed:
		case <-ctx.Done():
		case <-time.After(localHeadStart):
		}
		return conn, nil
	}
	attempts := []func(context.Context) (*Conn, error){tryLocal, tryTCP}
	conn, err := race[*Conn]{
		attempts: len(attempts),
		stagger:  localHeadStart,
		try:      func(ctx context.Context, i int) (*Conn, error) { return attempts[i](ctx) },
		discard:  func(c *Conn) { _ = c.Close() },
	}.run(ctx)
	if err != nil {
		return nil, tcpErr
	}
	return conn, nil
}
