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

// For dfs's own packages: Correct sets s to what a damaged superblock should be. It fails with KindTooNew or KindBusy if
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

// For dfs's own packages: Correct sets o to a slot of a damaged page, or to the zero Orphan if the slot is invalid.
func (o *Orphan) Correct(page correction.Block, slot int) {
	v := binary.LittleEndian.Uint64(page[orphanHeader+8*slot:])
	*o = Orphan{Ino: v & MaxIno, Kind: OrphanKind(v >> 61)}
	if o.Ino == 0 || o.Kind == 0 || o.Kind > OrphanTruncating {
		*o = Orphan{}
	}
}

// For dfs's own packages: UnknownVersion returns the version of one of the directory's blocks, or 0 if it is known.
func (d *Dir) UnknownVersion(block correction.Block) uint16 {
	if v := binary.LittleEndian.Uint16(block[4:]); v > bucketVersion && d.owns(block) {
		return v
	}
	return 0
}

// For dfs's own packages: UnknownFormat takes an inode's block that was refused as too new. It returns the unknown flags,
// or else the version, as one number, and whether the block also uses bytes that this format reserves.
func (*Inode) UnknownFormat(block correction.Block) (format uint32, usesReserved bool) {
	le := binary.LittleEndian
	format = uint32(le.Uint16(block[6:])&^flagsKnown) << 16
	if v := le.Uint16(block[4:]); format == 0 && v > inodeVersionLabelled {
		format = uint32(v)
	}
	return format, usedBytes(block[labelEnd:headerSize]) > 0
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
