package archive

import (
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"

	"dfs/internal/base/errors"
)

// codersMax bounds the frames that are compressed or decompressed at once, and so the memory of their coders.
const codersMax = 8

func coders() int { return min(runtime.GOMAXPROCS(0), codersMax) }

// Encoder turns extents into frames. It is safe for concurrent use.
type Encoder struct {
	zstd       *zstd.Encoder
	recipients Recipients
	contents   sync.Pool // of *[]byte
}

// NewEncoder returns an Encoder that encrypts to recipients, if there are any.
func NewEncoder(recipients Recipients) (*Encoder, error) {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(coders()),
		zstd.WithWindowSize(1<<20), zstd.WithEncoderCRC(true))
	e := &Encoder{zstd: z, recipients: recipients}
	e.contents.New = func() any { return new(make([]byte, 0, contentLenMax)) }
	return e, err
}

// BufferLen is enough for the blocks of any frame, and for its compressed content.
const BufferLen = contentLenMax + 4096

// Encode makes a frame of at least one extent. The extents must ascend and keep to the limits of a frame. The payload is
// compressed into buffer if it fits there. The extents' data may lie in buffer too, because it is copied first.
func (e *Encoder) Encode(extents []Extent, buffer []byte) (Frame, error) {
	scratch := e.contents.Get().(*[]byte)
	defer e.contents.Put(scratch)
	content := appendContent((*scratch)[:0], extents)
	if _, err := decodeContent(content); err != nil {
		return Frame{}, errors.New(errors.KindInvalid, "encoding a frame of the backup: %w", err)
	}
	f := Frame{First: extents[0].First(), Last: extents[len(extents)-1].Last()}
	f.payload = e.zstd.EncodeAll(content, buffer[:0])
	if len(e.recipients.keys) == 0 {
		return f, nil
	}
	sealed, err := e.recipients.encrypt(*scratch, f.payload)
	f.payload = append(f.payload[:0], sealed...)
	return f, err
}

// Decoder turns frames into extents. It is safe for concurrent use.
type Decoder struct {
	zstd       *zstd.Decoder
	identities Identities
}

// NewDecoder returns a Decoder that tries identities on encrypted frames.
func NewDecoder(identities Identities) (*Decoder, error) {
	z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(coders()), zstd.WithDecoderMaxMemory(payloadLenMax))
	return &Decoder{zstd: z, identities: identities}, err
}

// CanDecode reports whether the archive is plain or there is a key to try.
func (d *Decoder) CanDecode(h Header) bool { return !h.Encrypted() || len(d.identities) > 0 }

// Decode returns the extents of a frame of the archive that h describes. A missing or wrong key gives KindAccess.
func (d *Decoder) Decode(h Header, f Frame) ([]Extent, error) {
	extents, err := d.DecodePayload(h, f.payload, f.offset)
	if err == nil && (extents[0].First() != f.First || extents[len(extents)-1].Last() != f.Last) {
		return nil, damagedAt(f.offset, "the frame has other blocks than its head says")
	}
	return extents, err
}

// DecodePayload is Decode for a frame without a head. offset only appears in errors.
func (d *Decoder) DecodePayload(h Header, payload []byte, offset int64) ([]Extent, error) {
	if h.Encrypted() {
		var err error
		if payload, err = d.identities.decrypt(payload); errors.Is(err, errors.KindAccess) {
			return nil, err
		} else if err != nil {
			return nil, damagedAt(offset, "the frame cannot be decrypted")
		}
	}
	content, err := d.zstd.DecodeAll(payload, nil)
	if err != nil {
		return nil, damagedAt(offset, "the frame cannot be decompressed")
	}
	extents, err := decodeContent(content)
	if err != nil {
		return nil, damagedAt(offset, err.Error())
	}
	return extents, nil
}
