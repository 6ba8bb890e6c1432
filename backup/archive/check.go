package archive

import (
	stderrors "errors"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
)

// ErrFailedCheck is in the error for a part of a backup that has changed in this process's memory.
var ErrFailedCheck = stderrors.New("the backup has failed its own check")

// FailedCheck returns ErrFailedCheck with KindCorrupt. what names the part, such as "a frame".
func FailedCheck(what string) error {
	return errors.New(errors.KindCorrupt, "%w: %s has changed in this machine's memory. Earlier backups are not "+
		"affected. Test the memory, as with memtest86+, and run the backup again", ErrFailedCheck, what)
}

// contentSum returns the CRC32C of a frame's content, from the extents themselves.
func contentSum(extents []Extent) uint32 {
	sum := crc.Checksum(appendSpans(make([]byte, 0, 4+len(extents)*extentLen), extents))
	for _, e := range extents {
		sum = crc.Update(sum, e.Data)
	}
	return sum
}

// decodesTo reports whether a restore would get a content with that checksum out of payload. fileKey is nil if the
// payload is not encrypted.
func (e *Encoder) decodesTo(sum uint32, payload []byte, fileKey Identities, w *workspace) bool {
	if fileKey != nil {
		var err error
		if payload, err = fileKey.decrypt(w.compressed[:], payload); err != nil {
			return false
		}
	}
	content, err := e.decoder.zstd.DecodeAll(payload, w.content[:0])
	return err == nil && crc.Checksum(content) == sum
}
