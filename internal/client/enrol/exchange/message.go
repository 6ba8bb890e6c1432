// Package exchange is the protocol by which a machine without a certificate enrols.
//
//  1. The newcomer opens a TLS connection for transport.EnrolProtocol, without a client certificate. It verifies
//     that the peer is a node, certified by the CA in its token.
//  2. It sends a Request. Each of its keys signs a secret of the TLS session, which proves that it holds the key.
//  3. The node sends a Reply and closes the connection.
//
// A message is a big-endian uint32 length, followed by a jsonfile frame.
package exchange

import (
	"crypto/ecdsa"
	"crypto/tls"
	"encoding/binary"
	"io"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
)

const (
	requestBytesMax = 8 << 10
	replyBytesMax   = 16 << 20 // a node's reply has the whole roster

	magic   = "dfs-enrolment"
	version = 1
)

// Request asks for the enrolment of a key. Everything that the key may do comes from the stored token.
type Request struct {
	Secret token.Secret `json:"secret"`
	Name   string       `json:"name"` // a node's id, or the host name of any other machine
	Now    time.Time    `json:"now"`  // by the newcomer's clock
	Keys   []Key        `json:"keys"` // one; a node sends the key of its admin identity as the second
	Place
}

// Place says where a new node goes in the cluster.
type Place struct {
	Address string `json:"address,omitempty"` // at which the members will reach the node
	Replace bool   `json:"replace,omitempty"` // the node succeeds the lost member that has its id or its address
	// FreeBytes is the room on the node's data disk, or nil if that is unknown.
	FreeBytes *int64 `json:"free_bytes,omitempty"`
	// Encrypts says that the node can encrypt its directories, or that the operator admits them without.
	Encrypts bool `json:"encrypts,omitempty"`
}

// Key is a public key in PKIX form, with its signature of the session's challenge.
type Key struct {
	Public []byte `json:"public"`
	Proof  []byte `json:"proof"`
}

// Reply is the result of a Request.
type Reply struct {
	Refusal *Refusal `json:"refusal,omitempty"` // if set, nothing else is

	Certificates [][]byte     `json:"certificates,omitempty"` // in DER, one for each key
	Trust        roster.Trust `json:"trust,omitzero"`
	Addrs        []string     `json:"addrs,omitempty"` // of the members

	// For a node only.
	CA     []byte         `json:"ca,omitempty"` // pki.CA.Marshal
	Roster *roster.Roster `json:"roster,omitempty"`
}

// Refusal is an error on the wire.
type Refusal struct {
	Kind errors.Kind `json:"kind"`
	Text string      `json:"text"`
}

// Encode returns a message without its length.
func Encode[M Request | Reply](m *M) ([]byte, error) { return jsonfile.Encode(magic, version, m) }

// Decode is the inverse of Encode.
func Decode[M Request | Reply](data []byte) (*M, error) {
	m := new(M)
	if err := jsonfile.Decode(data, magic, version, m); err != nil {
		return nil, errors.New(errors.KindOf(err), "the enrolment message: %w", err)
	}
	return m, nil
}

func write[M Request | Reply](w io.Writer, m *M) error {
	data, err := Encode(m)
	if err != nil {
		return err
	}
	if _, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(data))), data...)); err != nil {
		return errors.New(errors.KindUnavailable, "sending the enrolment message: %w", err)
	}
	return nil
}

func read[M Request | Reply](r io.Reader, bytesMax uint32) (*M, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, errors.New(errors.KindUnavailable, "no enrolment message arrived: %w", err)
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > bytesMax {
		return nil, errors.New(errors.KindTooBig, "the enrolment message has %d bytes; the limit is %d", size, bytesMax)
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(r, data); err != nil {
		return nil, errors.New(errors.KindUnavailable, "the enrolment message is incomplete: %w", err)
	}
	return Decode[M](data)
}

// challenge returns a value that only the two ends of conn know.
func challenge(conn *tls.Conn) ([]byte, error) {
	state := conn.ConnectionState()
	return state.ExportKeyingMaterial("EXPORTER-dfs-enrolment-proof", nil, 32)
}

// checkProofs verifies that the sender holds its keys. Without that, a used token and a node's public key would
// pass for a retry, and be answered with the CA's key.
func (r *Request) checkProofs(challenge []byte) error {
	if len(r.Keys) != 1 && len(r.Keys) != 2 {
		return errors.New(errors.KindInvalid, "the request has %d keys; it needs 1, or 2 for a node", len(r.Keys))
	}
	for _, k := range r.Keys {
		parsed, err := pki.ParsePublicKey(k.Public)
		if err != nil {
			return err
		}
		if key, ok := parsed.(*ecdsa.PublicKey); !ok || !ecdsa.VerifyASN1(key, challenge, k.Proof) {
			return errors.New(errors.KindPermission, "the request is not signed by the key that it enrols")
		}
	}
	return nil
}
