// Package format encodes the objects of a backup repository. It does no I/O, and trusts no input.
//
// The config is JSON. Every other object is:
//
//	0  magic "dfsREPO\n"    8  u16 version    10  body
//	   u32 CRC32C of the first copy's path, followed by all bytes before the checksum
//
// The checksum ties an object to its name, and has this place in every version. A pack's body is the payloads of its
// frames. The other bodies consist of uvarints and strings, as in package fields.
package format

import (
	"bytes"
	"encoding/binary"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
)

const (
	magic   = "dfsREPO\n"
	version = 1
	headLen = len(magic) + 2
	// SumLen is the number of bytes that Seal adds.
	SumLen = 4
	// ObjectBytesMax bounds every object.
	ObjectBytesMax = 64 << 20
	textLenMax     = 255
)

var le = binary.LittleEndian

// Begin starts an object in buffer, which may be nil. The caller appends the body.
func Begin(buffer []byte) []byte { return le.AppendUint16(append(buffer[:0], magic...), version) }

// Seal completes an object.
func Seal(n Name, b []byte) []byte { return le.AppendUint32(b, sum(n, b)) }

func sum(n Name, b []byte) uint32 { return crc.Update(crc.Checksum([]byte(n.Copy(false).String())), b) }

// Check verifies an object's checksum. The errors are KindForeign, KindCorrupt and KindTooNew.
func Check(n Name, b []byte) error {
	switch end := len(b) - SumLen; {
	case n.Kind == KindConfig:
		_, err := DecodeConfig(b)
		return err
	case end < headLen:
		return errors.New(errors.KindCorrupt, "%s is truncated", n)
	case !bytes.HasPrefix(b, []byte(magic)):
		return errors.New(errors.KindForeign, "%s is damaged: its magic number is wrong", n)
	case le.Uint32(b[end:]) != sum(n, b[:end]):
		return errors.New(errors.KindCorrupt, "%s is damaged: its checksum is wrong", n)
	case le.Uint16(b[len(magic):]) > version:
		return errors.New(errors.KindTooNew, "%s has a format version above %d: use a newer dfs", n, version)
	}
	return nil
}

// decode checks an object, and has read consume its whole body.
func decode[T any](n Name, b []byte, read func(*fields.Reader) T) (none T, _ error) {
	if err := Check(n, b); err != nil {
		return none, err
	}
	r := &fields.Reader{Rest: b[headLen : len(b)-SumLen]}
	if v := read(r); !r.Bad && len(r.Rest) == 0 {
		return v, nil
	}
	return none, errors.New(errors.KindCorrupt, "%s is damaged: it has invalid fields", n)
}

func require(r *fields.Reader, ok bool) { r.Bad = r.Bad || !ok }
