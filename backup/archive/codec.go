package archive

import (
	"runtime"

	"github.com/klauspost/compress/zstd"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
)

// codersMax bounds the frames that are compressed or decompressed at once, and so the memory of their coders.
const codersMax = 8

func coders() int { return min(runtime.GOMAXPROCS(0), codersMax) }

// Encoder turns extents into frames. It is safe for concurrent use.
type Encoder struct {
	compress func(content, to []byte) []byte
	encrypt  func(buffer, plain []byte) (sealed []byte, fileKey Identities, _ error) // nil without recipients
	decoder  *Decoder
	idle     chan *workspace
}

// workspace has the buffers for one call of Encode.
type workspace struct{ content, compressed [BufferLen]byte }

// NewEncoder returns an Encoder that encrypts to recipients, if there are any.
func NewEncoder(recipients Recipients) (*Encoder, error) {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(coders()),
		zstd.WithWindowSize(1<<20), zstd.WithEncoderCRC(true))
	if err != nil {
		return nil, err
	}
	e := &Encoder{compress: z.EncodeAll, idle: make(chan *workspace, coders())}
	if len(recipients.texts) > 0 {
		e.encrypt = recipients.encrypt
	}
	for range cap(e.idle) {
		e.idle <- new(workspace)
	}
	e.decoder, err = NewDecoder(nil)
	return e, err
}

// BufferLen is enough for the blocks of any frame, and for its compressed content.
const BufferLen = contentLenMax + 4096

// Encode makes a frame of at least one extent. The extents must ascend and keep to the limits of a frame. The payload is
// written into buffer if it fits there. The extents' data may lie in buffer too, because it is copied first.
//
// Encode decodes the frame again, and returns ErrFailedCheck unless that gives the extents.
func (e *Encoder) Encode(extents []Extent, buffer []byte) (Frame, error) {
	want := contentSum(extents)
	w := <-e.idle
	defer func() { e.idle <- w }()
	content := appendContent(w.content[:0], extents)
	if _, err := decodeContent(content); err != nil {
		return Frame{}, errors.New(errors.KindInvalid, "encoding a frame of the backup: %w", err)
	}
	f := Frame{First: extents[0].First(), Last: extents[len(extents)-1].Last()}
	var fileKey Identities
	if e.encrypt == nil {
		f.payload = e.compress(content, buffer[:0])
	} else {
		var err error
		if f.payload, fileKey, err = e.encrypt(buffer, e.compress(content, w.compressed[:0])); err != nil {
			return Frame{}, err
		}
	}
	f.sum = crc.Checksum(f.payload) // before the check, so that no change escapes both
	if !e.decodesTo(want, f.payload, fileKey, w) {
		return Frame{}, FailedCheck("a frame")
	}
	return f, nil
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
		if payload, err = d.identities.decrypt(nil, payload); errors.Is(err, errors.KindAccess) {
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
