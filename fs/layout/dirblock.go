package layout

import (
	"encoding/binary"

	"dfs/fs/internal/correction"
)

func (in inodeChecker) CheckDirBlock(block correction.Block) error {
	ino := in.Ino
	if len(block) != BlockSize {
		return corruptInode(ino, "short directory block")
	}
	bucket := binary.LittleEndian.Uint64(block[16:])
	b, err := checkBucket(ino, bucket, block)
	if err != nil {
		return err
	}
	count, live := 0, 0
	isWellFormed := entriesOf(b.body(), func(e entryView) bool {
		count++
		live += e.size()
		return true
	})
	if !isWellFormed || count != b.count() || live != b.live() {
		return corruptDir(ino, bucket, "entries do not add up to the counts")
	}
	return nil
}
