package mux

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"dfs/internal/base/errors"
)

// This file replies to a peer that uses TLS while this node does not, and the reverse.

// needsTLS is sent as a grpc-message, so it has only printable ASCII and no percent sign.
const needsTLS = "this node accepts only TLS, and the connection is plain: enrol with \"dfs login\", " +
	"or name the cluster's configuration with --config DIR"

func errNeedsTLS(addr string) error {
	return errors.New(errors.KindForeign, "node %s accepts only TLS, and this node has no certificate: "+
		"enrol it with dfs join, or start it with --config DIR", addr)
}

// isTLS reports whether a connection's first bytes begin a TLS handshake record.
func isTLS(first []byte) bool { return first[0] == 0x16 && first[1] == 3 }

// refuseTLS replies to a TLS handshake of which four bytes were read. It first reads the rest of the record, because
// closing a socket with unread data resets the connection.
func refuseTLS(conn net.Conn, first []byte) {
	length := []byte{first[3], 0}
	if _, err := io.ReadFull(conn, length[1:]); err != nil {
		return
	}
	if _, err := io.CopyN(io.Discard, conn, int64(binary.BigEndian.Uint16(length))); err == nil {
		_, _ = conn.Write(encodeAnswer(reasonPlainOnly)) // the connection ends either way
	}
}

// RefusePlain tells a plain peer that this node accepts only TLS, in the peer's own protocol. The caller bounds what
// is read from conn, in bytes and in time, and closes it.
func RefusePlain(conn net.Conn) { refuse(conn, needsTLS, encodeAnswer(reasonTLSOnly)) }

// RefuseCalls is RefusePlain with another message, which only a gRPC client gets. A TLS client learns that the
// node is plain.
func RefuseCalls(conn net.Conn, message string) { refuse(conn, message, nil) }

func refuse(conn net.Conn, message string, toNode []byte) {
	var magic [4]byte
	if _, err := io.ReadFull(conn, magic[:]); err != nil {
		return
	}
	skip := func(total int) bool {
		_, err := io.CopyN(io.Discard, conn, int64(total-len(magic)))
		return err == nil
	}
	switch {
	case isTLS(magic[:]):
		refuseTLS(conn, magic[:])
	case magic == helloMagic && skip(helloSize), magic == probeMagic && skip(len(probeMagic)+1):
		_, _ = conn.Write(toNode) // the connection ends either way
	case bytes.HasPrefix(http2Preface, magic[:]) && skip(len(http2.ClientPreface)):
		_ = failCalls(conn, message) // it ends only with an error of the connection
	}
}

// failCalls fails every gRPC call on conn as unauthenticated. It decodes no request, so a stranger never reaches
// a gRPC server.
func failCalls(conn net.Conn, message string) error {
	var status bytes.Buffer
	encoder := hpack.NewEncoder(&status)
	for _, field := range [][2]string{
		{":status", "200"}, {"content-type", "application/grpc"}, {"grpc-status", "16"}, {"grpc-message", message},
	} {
		// A sensitive field is never indexed, so the same bytes serve every call.
		if err := encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1], Sensitive: true}); err != nil {
			return err
		}
	}
	framer := http2.NewFramer(conn, conn)
	framer.SetMaxReadFrameSize(16 << 10)
	err := framer.WriteSettings()
	for err == nil {
		var frame http2.Frame
		frame, err = framer.ReadFrame()
		switch f := frame.(type) {
		case *http2.SettingsFrame:
			if !f.IsAck() {
				err = framer.WriteSettingsAck()
			}
		case *http2.HeadersFrame:
			err = framer.WriteHeaders(http2.HeadersFrameParam{
				StreamID: f.StreamID, BlockFragment: status.Bytes(), EndStream: true, EndHeaders: true,
			})
		}
	}
	return err
}
