package transport

import (
	"context"
	stderrors "errors"
	"net"
)

var errOtherPreface = stderrors.New("the first bytes differ from the preface that the dial has sent")

// prefaceKey marks the context of a dial that knows its caller's first bytes.
type prefaceKey struct{}

// WithPreface returns a dialer for a protocol whose client always begins with preface. Over TLS, it sends those bytes
// without waiting for the ruling, so the node's reply to them arrives a round trip sooner. The caller writes the preface
// as on any connection, and the node gets it once.
//
// A node that refuses the client leaves the preface unread, so it resets the connection. Linux still delivers a ruling
// that has arrived by then. Other systems may not, and would report the node as unavailable.
func WithPreface(dial DialFunc, preface string) DialFunc {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		return dial(context.WithValue(ctx, prefaceKey{}, preface), addr)
	}
}

// sendPreface follows the handshake, so only a verified node gets the preface.
func (c *Conn) sendPreface(ctx context.Context) {
	if preface, ok := ctx.Value(prefaceKey{}).(string); ok {
		_, _ = c.Write([]byte(preface)) // the ruling explains a hang-up better, and later writes fail too
		c.sentAhead = preface
	}
}

// writeUnsent encrypts the part of p that sendPreface has not sent. c.writing is held.
func (c *Conn) writeUnsent(p []byte) error {
	sent := min(len(p), len(c.sentAhead))
	if string(p[:sent]) != c.sentAhead[:sent] {
		return errOtherPreface
	}
	c.sentAhead = c.sentAhead[sent:]
	_, err := c.tls.Write(p[sent:])
	return err
}
