package layout

import (
	"bytes"
	"math/bits"
	"slices"
	"syscall"

	"dfs/fs/internal/correction"
)

// file corrects where a regular file's data is, its size, and the mark of a truncation.
func (c *inodeCorrection) file() error {
	if c.takeInline() {
		c.setTruncating(false)
		return nil
	}
	end := max(c.data().End(), c.disk.PooledEnd) * BlockSize
	if c.Size > MaxFileSize {
		c.Size &^= 1 << (bits.Len64(c.Size) - 1)
		if c.Size > MaxFileSize {
			c.Size = end
		}
	}
	flagged := c.Flags&FlagTruncating != 0
	soundMark := flagged && c.TrimFrom <= DataBlocksMax && (c.dying() || c.TrimFrom*BlockSize >= c.Size)
	if soundMark {
		return nil
	}
	// Without the flag, only a mark between the size and the last block is a sign of a truncation.
	hasTail := end >= c.Size+BlockSize
	marksTail := c.TrimFrom > 0 && c.TrimFrom < end/BlockSize && c.TrimFrom*BlockSize >= c.Size
	c.setTruncating(marksTail || flagged && hasTail)
	if c.Flags&FlagTruncating != 0 {
		return nil
	}
	return c.growOverData(end)
}

// setTruncating begins or ends a truncation. It never marks a block below the size.
func (c *inodeCorrection) setTruncating(on bool) {
	c.setFlag(FlagTruncating, on)
	c.TrimFrom = 0
	if on {
		c.TrimFrom = (c.Size + BlockSize - 1) / BlockSize
	}
}

// takeInline decides whether the data of a file or link is in the inode, and if so, how long it is.
func (c *inodeCorrection) takeInline() bool {
	flagged, used := c.Flags&FlagInline != 0, uint64(usedBytes(c.body))
	lengthsAgree := c.inlineLen == c.Size && c.Size <= uint64(len(c.body))
	var inline bool
	switch {
	case c.data() != nil || c.mapPages() > 0:
		inline = flagged && lengthsAgree && c.Size > 0
	case flagged: // wrongly so only in a file that is one hole
		inline = c.inlineLen > 0 || used > 0 || c.Size > MaxFileSize || bits.OnesCount64(c.Size) <= 1
	default:
		inline = lengthsAgree && c.Size > 0
	}
	c.setFlag(FlagInline, inline)
	if !inline {
		return false
	}
	if bothZeroed := c.Size == 0 && used > 1 && c.body[0] != 0; !lengthsAgree || bothZeroed { // the shorter one that covers the data
		lengths := []uint64{min(c.inlineLen, c.Size), max(c.inlineLen, c.Size), used}
		c.Size = lengths[slices.IndexFunc(lengths, func(n uint64) bool { return n >= used && n <= uint64(len(c.body)) })]
	}
	c.Inline = bytes.Clone(c.body[:c.Size])
	return true
}

// growOverData raises a size that hides stored bytes. end is the offset after the last block. The file may end with
// zeros, so a size that one flipped bit explains is preferred.
func (c *inodeCorrection) growOverData(end uint64) error {
	least, err := c.endOfBytes()
	if err != nil || least <= c.Size {
		return err
	}
	fallback := max(least, c.disk.PooledEnd*BlockSize)
	if fallback > least {
		least = fallback - BlockSize + 1
	}
	for bit := uint64(1); bit < MaxFileSize; bit <<= 1 {
		if size := c.Size | bit; size >= least && size <= end {
			c.Size = size
			return nil
		}
	}
	c.Size = fallback
	return nil
}

// endOfBytes returns the offset after the last stored byte that is not zero. It reads no block below the size.
func (c *inodeCorrection) endOfBytes() (uint64, error) {
	for _, run := range slices.Backward(c.data().Within(c.Size/BlockSize, DataBlocksMax)) {
		for end := run.End; end > run.First; end-- {
			data, err := c.disk.Read(end - 1)
			if used := usedBytes(data); err != nil || used > 0 {
				return (end-1)*BlockSize + uint64(used), err
			}
		}
	}
	return 0, nil
}

// symlink takes the size from the target. A link whose target is lost becomes an empty file.
func (c *inodeCorrection) symlink() error {
	if !c.takeInline() {
		target, err := c.disk.Read(0)
		if err != nil {
			return err
		}
		c.Size = correction.TargetLength(c.Size, target[:SymlinkMax])
		if c.Size > 0 {
			c.kept[0] = true
		}
	}
	if c.Size == 0 {
		c.Mode = syscall.S_IFREG | 0o600
		c.setFlag(FlagInline, true)
	}
	return nil
}
