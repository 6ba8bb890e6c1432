// Package unsent stores what a mount could not send before it ended, in a bundle on its machine's disk. It knows the
// frames of a bundle and the directory of bundles. Package rescue knows what the frames mean.
//
// # Format
//
//	"dfsUNSNT"  version u32
//	frames:     length u64, CRC32C of the length and the payload u32, payload
//
// The first frame is a Header in JSON. So a bundle that is cut short still names the files that it lacks.
//
// Version 2 is encrypted. It has one more frame at the beginning, an envelope in JSON, and AES-CTR covers all after that.
//
// # Contract
//
// A bundle is written once, in place, so that a full disk or a power cut leaves its first frames. Its writer, and later
// the mount that rescues it, holds it under flock(2). Only that holder removes or renames it.
//
// A bundle that replaces another is first written as a draft, which no mount loads. So a kill leaves the old bundle or
// the new one, or for a moment both, and never a part of the new one.
package unsent

import (
	"bufio"
	"bytes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"io"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
)

const (
	magic   = "dfsUNSNT"
	version = 1

	encryptedVersion = 2

	lengthBytes, frameHeadBytes = 8, 12
	bufferBytes                 = 256 << 10
)

var le = binary.LittleEndian

// Origin says where the files of a bundle belong. A restore or a recovery keeps the file system, in a new cluster.
type Origin struct {
	Cluster    string `json:"cluster"`
	FileSystem string `json:"file_system"` // the superblock's UUID, in hex
}

// Header describes a bundle.
type Header struct {
	Origin
	Paths []string `json:"paths"` // of its files, in their order; for messages
}

// Writer writes frames. Flush reports its first error.
type Writer struct {
	out *bufio.Writer
	err error
}

// NewWriter begins a bundle, which is encrypted unless secret is nil.
func NewWriter(to io.Writer, h Header, secret []byte) *Writer {
	w := &Writer{out: bufio.NewWriterSize(to, bufferBytes)}
	if secret == nil {
		w.write(le.AppendUint32([]byte(magic), version))
	} else {
		e := envelope{Cluster: h.Cluster, Files: len(h.Paths), Salt: rand.Text()}
		e.Check = e.check(secret)
		w.write(le.AppendUint32([]byte(magic), encryptedVersion))
		w.JSON(e)
		_ = w.Flush() // w keeps the error
		w.out.Reset(cipher.StreamWriter{S: e.stream(secret), W: to})
	}
	w.JSON(h)
	return w
}

func (w *Writer) write(b []byte) {
	if w.err == nil {
		_, w.err = w.out.Write(b)
	}
}

// Frame writes one frame, whose payload is all the pieces.
func (w *Writer) Frame(pieces ...[]byte) {
	var length uint64
	for _, p := range pieces {
		length += uint64(len(p))
	}
	head := le.AppendUint64(nil, length)
	sum := crc.Checksum(head)
	for _, p := range pieces {
		sum = crc.Update(sum, p)
	}
	w.write(le.AppendUint32(head, sum))
	for _, p := range pieces {
		w.write(p)
	}
}

// JSON writes a value as one frame.
func (w *Writer) JSON(value any) {
	payload, err := json.Marshal(value)
	if err != nil {
		w.err = err
	}
	w.Frame(payload)
}

// Flush passes on all frames so far.
func (w *Writer) Flush() error {
	if w.err == nil {
		w.err = w.out.Flush()
	}
	return w.err
}

// Reader reads frames. After a frame with a wrong checksum it goes on with the next one.
type Reader struct {
	Header
	// IsLocked says that the bundle needs another secret. The Header then has only the cluster.
	IsLocked bool
	// Files counts the files of an encrypted bundle, even of a locked one.
	Files int

	in   io.Reader
	left uint64
}

// NewReader reads the header of a bundle of size bytes. KindForeign, KindTooNew, KindCorrupt.
func NewReader(from io.Reader, size int64, secret []byte) (*Reader, error) {
	r := &Reader{in: bufio.NewReader(from), left: uint64(size)}
	head, err := r.read(uint64(len(magic)) + 4)
	switch {
	case err != nil:
		return nil, err
	case string(head[:len(magic)]) != magic:
		return nil, errors.New(errors.KindForeign, "it is not a bundle of unsent files")
	case le.Uint32(head[len(magic):]) == encryptedVersion:
		return r, r.decrypt(secret)
	case le.Uint32(head[len(magic):]) != version:
		return nil, errors.New(errors.KindTooNew, "a newer dfs has written it")
	}
	return r, r.JSON(&r.Header)
}

func (r *Reader) decrypt(secret []byte) error {
	var e envelope
	if err := r.JSON(&e); err != nil {
		return err
	}
	r.Cluster = e.Cluster
	r.Files = e.Files
	r.IsLocked = !bytes.Equal(e.Check, e.check(secret))
	if r.IsLocked {
		return nil
	}
	r.in = cipher.StreamReader{S: e.stream(secret), R: r.in}
	return r.JSON(&r.Header)
}

func (r *Reader) read(length uint64) ([]byte, error) {
	if length > r.left {
		r.left = 0
		return nil, errors.New(errors.KindCorrupt, "it is cut short")
	}
	r.left -= length
	b := make([]byte, length)
	_, err := io.ReadFull(r.in, b)
	return b, err
}

// Frame returns the next payload. KindCorrupt.
func (r *Reader) Frame() ([]byte, error) {
	head, err := r.read(frameHeadBytes)
	if err != nil {
		return nil, err
	}
	payload, err := r.read(le.Uint64(head))
	if err != nil {
		return nil, err
	}
	if crc.Update(crc.Checksum(head[:lengthBytes]), payload) != le.Uint32(head[lengthBytes:]) {
		return nil, errors.New(errors.KindCorrupt, "a checksum is wrong")
	}
	return payload, nil
}

// JSON decodes the next frame. KindCorrupt.
func (r *Reader) JSON(value any) error {
	payload, err := r.Frame()
	if err != nil {
		return err
	}
	if err := json.Unmarshal(payload, value); err != nil {
		return errors.New(errors.KindCorrupt, "a frame is invalid: %w", err)
	}
	return nil
}
