package window

import (
	"encoding/binary"

	"dfs/internal/base/crc"
)

// A block's entry in the checksum file is a little-endian uint32. It counts only if the map lists the block:
//
//	0                   the block is absent and reads as zeros
//	s                   the block is present; s = CRC32C(vdisk, block, data)
//	s ^ suspectMask     the block is present, the data is as last written, but it was changed in
//	                    part while it did not fit its checksum: what was not changed may be wrong
//	SumLost             the block is present, but what it held is not known here
//
// The address is part of the sum, so a block written to the wrong place does
// not fit. A sum that would be taken for 'absent' in either form is replaced by 1.
const (
	SumAbsent   = uint32(0)
	suspectMask = uint32(0x5a17c3e9)
	sumInstead  = uint32(1)
	SumLost     = uint32(0xc3a5f00d) // stored for a block whose content is not known: nothing fits it, but by chance
	SumSize     = 4
)

// BlockSum returns the checksum of data as content of block; never SumAbsent.
func BlockSum(vdisk, block uint64, data []byte) uint32 {
	return sumOf(vdisk, block, crc.Checksum(data))
}

// sumOf is blockSum of data whose own CRC32C is known.
func sumOf(vdisk, block uint64, data uint32) uint32 {
	var addr [16]byte
	binary.LittleEndian.PutUint64(addr[:], vdisk)
	binary.LittleEndian.PutUint64(addr[8:], block)
	s := crc.Join(crc.Checksum(addr[:]), data)
	if s == SumAbsent || s == suspectMask {
		return sumInstead
	}
	return s
}

// Fit is how data compares with a stored entry.
type Fit uint8

const (
	fits       Fit = iota
	fitsInPart     // fits the suspect form: content known to be incomplete
	Unfit          // damaged
	unread         // the disk cannot read it
)

// compareSum compares the sum of the data read with the stored entry, which is not SumAbsent.
func compareSum(stored, computed uint32) Fit {
	switch stored {
	case computed:
		return fits
	case computed ^ suspectMask:
		return fitsInPart
	}
	return Unfit
}

// SumAt returns a slot's entry among the checksums of a window.
func SumAt(sums []byte, slot int) uint32 { return binary.LittleEndian.Uint32(sums[slot*SumSize:]) }

// SetSumAt changes that entry.
func SetSumAt(sums []byte, slot int, s uint32) { binary.LittleEndian.PutUint32(sums[slot*SumSize:], s) }
