package transport

import (
	"encoding/binary"
	stderrors "errors"
	"io"
	"strings"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
)

// The ruling is the first thing that a node sends inside TLS. A TLS alert could not say why a certificate is refused.
//
//	0      4         5         6        8
//	+------+---------+---------+--------+------+--------+
//	| DFSV | version | outcome | length | text | CRC32C |
//	+------+---------+---------+--------+------+--------+
const (
	rulingMagic     = "DFSV"
	rulingVersion   = 1
	rulingHeadBytes = 8
	rulingTextMax   = 1024

	outcomeAdmitted = 0
	outcomeRefused  = 1
	outcomeRetry    = 2 // the node cannot tell yet
)

// refusal marks an error that a retry does not cure.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

func refused(format string, args ...any) error {
	return refusal{errors.New(errors.KindForeign, format, args...)}
}

// IsRefusal reports whether a dial failed because one side does not accept the other's certificate, or because the
// node does not use TLS. Such an error is of KindForeign.
func IsRefusal(err error) bool { return stderrors.As(err, new(refusal)) }

// isUndecided reports whether an error of an Admit function leaves the question open.
func isUndecided(err error) bool {
	return errors.Is(err, errors.KindUnavailable) || errors.Is(err, errors.KindTimeout) ||
		errors.Is(err, errors.KindInterrupted)
}

// encodeRuling encodes the cause of a refusal, or nil for an admission.
func encodeRuling(cause error) []byte {
	outcome, text := byte(outcomeAdmitted), ""
	if cause != nil {
		outcome, text = outcomeRefused, cause.Error()
		text = strings.ToValidUTF8(text[:min(len(text), rulingTextMax)], "")
	}
	if isUndecided(cause) {
		outcome = outcomeRetry
	}
	b := append([]byte(rulingMagic), rulingVersion, outcome)
	b = append(binary.LittleEndian.AppendUint16(b, uint16(len(text))), text...)
	return binary.LittleEndian.AppendUint32(b, crc.Checksum(b))
}

// readRuling returns nil if the node at addr has admitted this side.
func readRuling(r io.Reader, addr string) error {
	unread := func(err error) error {
		return errors.New(errors.KindUnavailable, "node %s did not reply after the TLS handshake: %w", addr, err)
	}
	b := make([]byte, rulingHeadBytes)
	if _, err := io.ReadFull(r, b); err != nil {
		return unread(err)
	}
	if string(b[:4]) != rulingMagic {
		return refused("%s is not a dfs node", addr)
	}
	if b[4] > rulingVersion {
		return errors.New(errors.KindTooNew, "node %s runs a newer version of dfs: upgrade this one", addr)
	}
	end := rulingHeadBytes + int(binary.LittleEndian.Uint16(b[6:]))
	b = append(b, make([]byte, end+4-len(b))...)
	if _, err := io.ReadFull(r, b[rulingHeadBytes:]); err != nil {
		return unread(err)
	}
	if crc.Checksum(b[:end]) != binary.LittleEndian.Uint32(b[end:]) {
		return errors.New(errors.KindCorrupt, "the reply of node %s after the TLS handshake is damaged", addr)
	}
	switch text := b[rulingHeadBytes:end]; b[5] {
	case outcomeAdmitted:
		return nil
	case outcomeRetry:
		if advice, isLocked := strings.CutPrefix(string(text), ErrLocked.Error()); isLocked {
			return errors.New(errors.KindUnavailable, "node %s cannot accept this connection now: %w%s", addr, ErrLocked, advice)
		}
		return errors.New(errors.KindUnavailable, "node %s cannot accept this connection now: %s", addr, text)
	default:
		return refused("node %s refuses this certificate: %s", addr, text)
	}
}
