package transport

import (
	"context"
	"crypto/tls"
	stderrors "errors"
	"io"
	"net"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/loglimit"
)

const (
	// EnrolTimeout is the deadline of an enrolment connection, unless its handler sets another.
	EnrolTimeout = 30 * time.Second
	// recordHandshake is the first byte of every TLS connection.
	recordHandshake = 0x16
)

// ListenOptions has the handlers of connections that are not admitted. A handler runs on its own goroutine, and the
// connection is closed when it returns. It can read handshakeBytesMax bytes. A nil handler does nothing.
type ListenOptions struct {
	Enrol  func(*tls.Conn) // for EnrolProtocol; the peer is not verified
	Unlock func(*tls.Conn) // for UnlockProtocol; the peer is not verified
	Plain  func(net.Conn)  // tells a peer without TLS what is wrong

	// Local has the addresses that get a local socket; see LocalAddresses.
	Local []string
}

// Listen returns a listener that yields only connections of type *Conn, whose peers are admitted. Closing it closes
// inner and the connections that it has not yielded.
func (g *Guard) Listen(inner net.Listener, opt ListenOptions) net.Listener {
	l := &listener{guard: g, opt: opt, config: baseConfig()}
	l.config.NextProtos = []string{Protocol, EnrolProtocol, UnlockProtocol}
	l.config.ClientAuth = tls.RequestClientCert // TLS checks that the peer has the key, and admit checks the rest
	l.config.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return g.creds.TLSCertificate(), nil }
	return Screen(inner, func(ctx context.Context, raw net.Conn) func() net.Conn {
		leave := l.lobby.enter(raw)
		return func() net.Conn {
			defer leave()
			return l.handshake(ctx, raw)
		}
	}, listenLocally(opt.Local, g.log)...)
}

type listener struct {
	guard    *Guard
	opt      ListenOptions
	config   *tls.Config
	lobby    lobby
	refusals loglimit.Refusals
}

// handshake returns the connection of an admitted peer, or nil.
func (l *listener) handshake(ctx context.Context, raw net.Conn) net.Conn {
	var first [1]byte
	if err := raw.SetDeadline(time.Now().Add(HandshakeTimeout + slackOf(raw))); err != nil {
		return nil
	}
	if _, err := io.ReadFull(raw, first[:]); err != nil {
		return nil
	}
	conn := newConn(raw, tls.Server, l.config)
	conn.socket.unread = first[:]
	if first[0] != recordHandshake {
		l.logRefusal(raw, stderrors.New("it does not use TLS"))
		if l.opt.Plain != nil {
			l.opt.Plain(conn.socket)
		}
		return nil
	}
	if err := conn.tls.Handshake(); err != nil {
		l.logRefusal(raw, err)
		return nil
	}
	switch conn.tls.ConnectionState().NegotiatedProtocol {
	case EnrolProtocol:
		if l.opt.Enrol != nil && raw.SetDeadline(time.Now().Add(EnrolTimeout)) == nil {
			l.opt.Enrol(conn.tls)
		}
		return nil
	case UnlockProtocol:
		if l.opt.Unlock != nil {
			l.opt.Unlock(conn.tls)
		}
		return nil
	}
	if socket, isLocal := raw.(*localConn); isLocal && conn.dropCipherAsNode(socket) != nil {
		return nil // as in a container, whose client then uses TCP
	}
	cause := l.admit(ctx, conn)
	if cause != nil {
		l.logRefusal(raw, cause)
	}
	if _, err := conn.Write(encodeRuling(cause)); stderrors.Join(cause, err, raw.SetDeadline(time.Time{})) != nil {
		_ = conn.Close()
		return nil
	}
	conn.socket.admit()
	return conn
}

func (l *listener) admit(ctx context.Context, conn *Conn) (err error) {
	if len(conn.presented()) == 0 {
		return errors.New(errors.KindPermission, "no certificate was presented: get one with dfs login")
	}
	if conn.peer, err = verifyPeer(conn.presented(), l.guard.creds); err != nil {
		return err
	}
	return l.guard.track(ctx, conn)
}

func (l *listener) logRefusal(raw net.Conn, cause error) {
	if stderrors.Is(cause, net.ErrClosed) { // by this side
		return
	}
	if stderrors.Is(cause, ErrLocked) { // no fault of the peer, and it would bury why the member stays locked
		return
	}
	l.refusals.Warn(l.guard.log, "refused a connection", "from", raw.RemoteAddr().String(), "cause", cause)
}
