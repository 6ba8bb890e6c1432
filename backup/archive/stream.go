package archive

import (
	"bytes"
	"io"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
)

// Writer writes an archive from start to end. After an error, the output is valid up to its last whole frame.
type Writer struct {
	out io.Writer
	at  position
}

// NewWriter writes the header.
func NewWriter(out io.Writer, h Header) (*Writer, error) {
	b, err := h.encode()
	if err != nil {
		return nil, err
	}
	if _, err := out.Write(b); err != nil {
		return nil, err
	}
	return &Writer{out: out, at: positionAfter(b)}, nil
}

// Size returns the length of the archive so far, in bytes.
func (w *Writer) Size() int64 { return w.at.offset }

// Append writes a frame, whose blocks must lie after all earlier ones.
func (w *Writer) Append(f Frame) error {
	if !w.at.inOrder(f) {
		return errors.New(errors.KindInvalid, "the frames of a backup must ascend, but %v follows %v", f.First, w.at.last)
	}
	if err := w.write(frameMagic, f); err != nil {
		return err
	}
	w.at.advance(f)
	return nil
}

// Finish writes the index, which completes the archive.
func (w *Writer) Finish() error {
	index := w.at.encodeIndex()
	if err := w.write(indexMagic, Frame{payload: index, sum: crc.Checksum(index)}); err != nil {
		return err
	}
	w.at.offset += headLen + int64(len(index))
	return nil
}

func (w *Writer) write(magic string, f Frame) error {
	if _, err := w.out.Write(w.at.encodeHead(magic, w.at.offset, f)); err != nil {
		return err
	}
	if _, err := w.out.Write(f.payload); err != nil {
		return err
	}
	if crc.Checksum(f.payload) != f.sum {
		return FailedCheck("a frame")
	}
	return nil
}

// Reader reads an archive from start to end and verifies every checksum. It reads nothing past the archive's end, so
// another archive may follow in the same input.
type Reader struct {
	Header Header
	in     io.Reader
	at     position
}

// NewReader reads the header. It returns io.EOF if the input is empty.
func NewReader(in io.Reader) (*Reader, error) {
	h, b, err := readHeader(in)
	if err != nil {
		return nil, err
	}
	return &Reader{Header: h, in: in, at: positionAfter(b)}, nil
}

// Next returns the next frame, or io.EOF at the end of a complete archive. It must not be called after an error.
func (r *Reader) Next() (Frame, error) {
	h, err := r.at.readHead(r.in, r.at.offset)
	if err != nil {
		return Frame{}, err
	}
	f, err := h.readPayload(r.in)
	switch {
	case err != nil:
		return Frame{}, err
	case h.isIndex && !bytes.Equal(f.payload, r.at.encodeIndex()):
		return Frame{}, damagedAt(h.offset, "the index does not match the frames")
	case h.isIndex:
		return Frame{}, io.EOF
	case !r.at.inOrder(f):
		return Frame{}, damagedAt(h.offset, "the frames are out of order")
	}
	r.at.advance(f)
	return f, nil
}
