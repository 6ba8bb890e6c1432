package window

import (
	"dfs/internal/base/crc"
	"dfs/wal"
)

// fingerprint recognizes the true content of a block that rotted and was then written in part. It is immutable.
//
// A CRC is affine, so a write changes the true sum as it changes the sum of the local bytes, provided that the bytes it
// replaced were undamaged. Otherwise whole describes content that is right outside the written bytes and wrong inside
// them, such as a stale copy. So a copy must have the written bytes too, and after a write into the damage none matches.
type fingerprint struct {
	whole   uint32 // the block's last valid sum, carried through the writes
	local   uint32 // the sum of the damaged content after the last write
	written uint32 // the CRC of the bytes in mask
	mask    byteSet
}

// after returns the fingerprint after more bytes were written. data is the local content now, and sum is its sum.
func (f fingerprint) after(written *byteSet, data []byte, sum uint32) *fingerprint {
	if f.whole ^= f.local ^ sum; f.whole == SumAbsent || f.whole == suspectMask {
		f.whole = sumInstead
	}
	for i := range f.mask {
		f.mask[i] |= written[i]
	}
	f.local, f.written = sum, f.mask.checksum(data)
	return &f
}

// matches reports whether data, with that sum, is the true content. Nothing matches nil.
func (f *fingerprint) matches(data []byte, sum uint32) bool {
	return f != nil && sum == f.whole && f.mask.checksum(data) == f.written
}

// byteSet has a bit for each byte of a block.
type byteSet [blockSize / 8]byte

// writtenBytes returns the bytes of a block that rs cover. All of rs are in one vdisk.
func writtenBytes(rs []wal.Range, block uint64) *byteSet {
	var set byteSet
	for _, r := range rs {
		if r.Block != block {
			continue
		}
		for i := int(r.Off); i < int(r.Off)+len(r.Data); i++ {
			set[i/8] |= 1 << (i % 8)
		}
	}
	return &set
}

// checksum returns the CRC of those bytes of a block that are in the set.
func (s *byteSet) checksum(data []byte) uint32 {
	var picked []byte
	for i, b := range data {
		if hasBit(s[:], i) {
			picked = append(picked, b)
		}
	}
	return crc.Checksum(picked)
}

func hasBit(b []byte, i int) bool { return b[i/8]&(1<<(i%8)) != 0 }
