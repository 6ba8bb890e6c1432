package layout

import (
	"bytes"
	"encoding/binary"

	"dfs/fs/internal/correction"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
)

// The files correct*.go read damaged blocks for a repair. Where the decoders refuse a block for one bad field, these
// methods derive that field from the others.

// Correct sets s to what a damaged superblock should be. It fails with KindTooNew or KindBusy if
// the checksum confirms a newer format or an unfinished restore.
func (s *Super) Correct(block correction.Block) error {
	b, le := bytes.Clone(block), binary.LittleEndian
	intact := func() bool { return le.Uint32(b[superCRC:]) == crc.Checksum(b[:superCRC]) }
	*s = Super{UUID: [16]byte(b[16:32]), Made: Time{Sec: int64(le.Uint64(b[48:]))}, RootMade: true}
	if !intact() && !correction.FlipUntil(b, intact) {
		if le.Uint64(b[32:]) != FeatureRestoring {
			return nil
		}
		b = (&Super{Features: FeatureRestoring}).Encode()
	}
	decoded, err := DecodeSuper(b)
	if errors.Is(err, errors.KindTooNew) || errors.Is(err, errors.KindBusy) {
		return err
	}
	if err == nil {
		*s = *decoded
		s.RootMade = true
	}
	return nil
}

// Checker returns the calls that check and correct in.
func (in *Inode) Checker() correction.Inode { return inodeChecker{in} }

type inodeChecker struct{ *Inode }

func (in inodeChecker) IsNewerDirBlock(block correction.Block) bool {
	return binary.LittleEndian.Uint16(block[4:]) > bucketVersion && (&Dir{In: in.Inode}).owns(block)
}

func (inodeChecker) UnknownFormat(block correction.Block) (isUnknown, usesReserved bool) {
	version, flags := binary.LittleEndian.Uint16(block[4:]), binary.LittleEndian.Uint16(block[6:])
	return version > inodeVersionLabelled || flags&^flagsKnown != 0, usedBytes(block[labelEnd:headerSize]) > 0
}

// usedBytes is the length of b without the zeros at its end.
func usedBytes(b []byte) int { return len(bytes.TrimRight(b, "\x00")) }

func countTrue(conditions ...bool) (n int) {
	for _, holds := range conditions {
		if holds {
			n++
		}
	}
	return n
}
