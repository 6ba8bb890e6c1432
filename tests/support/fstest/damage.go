package fstest

import (
	"bytes"
	"context"

	"dfs/blockstore/damage"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// rotMark begins a block that fails its checksum. So the rot is cloned, trimmed and overwritten with the block.
const rotMark = "fstest: this block has rotted"

// Rot makes a written block fail its checksum on all replicas.
func (d *Disk) Rot(a wal.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	copy(d.blocks[a][:], rotMark)
}

// Flip changes one of the first bytes of a written block, unnoticed by the store.
func (d *Disk) Flip(a wal.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.blocks[a][9] ^= 1
}

// Zero fills a written block with zeros, unnoticed by the store.
func (d *Disk) Zero(a wal.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.blocks[a][:])
}

// checkRot returns the error with which a read of these blocks ends.
func checkRot(ctx context.Context, blocks []byte) error {
	for ; len(blocks) > 0; blocks = blocks[wal.BlockSize:] {
		switch {
		case !bytes.HasPrefix(blocks, []byte(rotMark)):
		case damage.Reported(ctx):
			return errors.New(errors.KindCorrupt, rotMark)
		default:
			return errors.New(errors.KindTimeout, rotMark)
		}
	}
	return nil
}
