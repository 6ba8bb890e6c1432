// Package localuser keeps the other users of a machine away from a loopback port that has no authentication. The kernel
// says who owns the socket at the other end of a connection, so clients need no secret.
package localuser

import (
	"context"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"time"

	"dfs/internal/net/transport"
)

// Refusal tells another user why a port is closed. It has only printable ASCII.
const Refusal = "this server admits only the user who started it, and root: " +
	"to admit every user of the machine, start it with --insecure-listen"

// refusalWait bounds the life of a refused connection.
const refusalWait = 5 * time.Second

// Guard returns a listener that yields only the connections of this process's user, of root, and of the user for whom
// sudo has started the process. refuse may tell the others why, in their protocol. inner must listen on TCP.
func Guard(inner net.Listener, log *slog.Logger, refuse func(net.Conn)) net.Listener {
	admitted := []uint32{0, uint32(os.Geteuid())}
	if sudoer, err := strconv.ParseUint(os.Getenv("SUDO_UID"), 10, 32); err == nil && os.Geteuid() == 0 {
		admitted = append(admitted, uint32(sudoer))
	}
	check := func(conn net.Conn) net.Conn {
		switch uid, err := peerUID(conn); {
		case os.IsNotExist(err): // the peer has hung up
			return nil
		case err != nil:
			log.Warn("cannot tell which user connects; "+Refusal, "cause", err)
		case slices.Contains(admitted, uid):
			return conn
		default:
			log.Warn("refused a connection; "+Refusal, "uid", uid, "address", inner.Addr().String())
		}
		_ = conn.SetDeadline(time.Now().Add(refusalWait))
		refuse(conn)
		return nil
	}
	return transport.Screen(inner, func(_ context.Context, conn net.Conn) func() net.Conn {
		return func() net.Conn { return check(conn) }
	})
}
