package transport

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// LocalVariable names the environment variable whose value "off" keeps a node from opening its local sockets.
const LocalVariable = "DFS_LOCAL_SOCKET"

const (
	// A stranger is a local peer that has not been admitted yet. Before Linux 6.16, it can send a file descriptor whose
	// closing blocks the thread that reads or closes the connection. localStrangersMax bounds the connections to strangers,
	// for each listener and for all dials of a process.
	localStrangersMax = 64
	// localBufferBytes holds a large reply whole. The kernel lowers it to net.core.wmem_max.
	localBufferBytes = 2 << 20
)

// localName returns the abstract Unix socket of the node at host:port. Such a name belongs to a network namespace, and
// ends with its listener.
func localName(addr string) string { return "@dfs/" + strings.ToLower(addr) }

// LocalAddresses returns the addresses at which clients on its own machine reach a node. It leaves out an advertised
// address with another port, because that may be a proxy which the clients must go through.
func LocalAddresses(bound net.Addr, listen, advertise string) (addrs []string) {
	tcp, isTCP := bound.(*net.TCPAddr)
	if !isTCP || os.Getenv(LocalVariable) == "off" || numbering() == nil {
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

// listenLocally skips a socket name that it cannot bind. The clients of that address then use TCP.
func listenLocally(addrs []string, log *slog.Logger) (listeners []net.Listener) {
	for _, addr := range addrs {
		l, err := (&net.ListenConfig{Control: refuseDescriptors}).Listen(context.Background(), "unix", localName(addr))
		if err != nil {
			log.Warn("clients on this machine use TCP, which is slower", "address", addr, "cause", err)
			continue
		}
		listeners = append(listeners, &localListener{l, make(chan struct{}, localStrangersMax), make(chan struct{})})
	}
	return listeners
}

type localListener struct {
	net.Listener
	strangers chan struct{}
	closed    chan struct{}
}

var localSerial atomic.Uint64

// Accept gives each connection a remote address of its own, by which a node tells its clients apart. Its host is the
// user, so that the limits for each host apply to each user.
func (l *localListener) Accept() (net.Conn, error) {
	select {
	case l.strangers <- struct{}{}:
	case <-l.closed:
		return nil, net.ErrClosed
	}
	raw, err := l.Listener.Accept()
	if err != nil {
		<-l.strangers
		return nil, err
	}
	conn := newLocalConn(raw, l.strangers)
	conn.remote.Name = fmt.Sprintf("local-uid-%d:%d", conn.peer.uid, localSerial.Add(1))
	return conn, nil
}

func (l *localListener) Close() error {
	err := l.Listener.Close()
	if err == nil {
		close(l.closed)
	}
	return err
}

// localConn is a connected local socket. Its remote address has the form host:port.
type localConn struct {
	*net.UnixConn
	peer     process // as the kernel has recorded it; zero if unknown
	remote   *net.UnixAddr
	settle   func() // gives up the place among the strangers
	isProven bool   // a client has verified the node and its statement
	isClosed atomic.Bool
}

func newLocalConn(raw net.Conn, strangers chan struct{}) *localConn {
	socket := raw.(*net.UnixConn)
	_ = socket.SetWriteBuffer(localBufferBytes) // the default only costs speed
	return &localConn{UnixConn: socket, peer: peerProcess(socket), remote: &net.UnixAddr{Net: "unix"},
		settle: sync.OnceFunc(func() { <-strangers })}
}

func (c *localConn) RemoteAddr() net.Addr { return c.remote }

// Close does not wait, because a stranger can make that block.
func (c *localConn) Close() error {
	if !c.isClosed.Swap(true) {
		_ = c.CloseWrite() // so that no write follows
		go func() {
			_ = c.UnixConn.Close() // it has nothing to flush
			c.settle()
		}()
	}
	return nil
}

// IsOpenLocal reports whether conn is an open connection through a local socket.
func IsOpenLocal(conn net.Conn) bool {
	socket, isLocal := SocketOf(conn).(*localConn)
	return isLocal && !socket.isClosed.Load()
}
