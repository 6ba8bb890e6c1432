// Package backlog finds the pieces that should move to the pool, in a replica's chunk map. It takes no lock, so its
// results are hints, which a mover checks under the file's lock.
package backlog

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/pool/filemap"
	"dfs/internal/pool/slot"
	"dfs/wal"
)

// pageChunks is how many chunks are listed at a time.
const pageChunks = 1024

// Device is the part of blockstore.Device that a scan reads.
type Device interface {
	Chunks(after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, error)
	Presence(span wal.Span, present []byte) error
	Read(span wal.Span, dst, present []byte) ([]blockstore.BadBlock, error)
}

// Policy says which pieces are due.
type Policy struct {
	// Rested is a log index. A chunk that has not changed since then is due.
	Rested uint64
	// Quiet is how long a file must have been unchanged for its newer chunks. Until then its writer moves them.
	Quiet time.Duration
	// Urgent makes newer overwrites of pooled pieces due like other data.
	Urgent bool
	// Moved has the times of recent moves. A piece that was wholly overwritten since has no pointer that shows this.
	Moved map[slot.Owner]time.Time
}

// Totals counts the movable blocks in the store.
type Totals struct {
	Due     uint64
	Busy    uint64 // due once their file is quiet
	Resting uint64 // recent overwrites
}

// Scan calls due for each piece that is due, in order. It skips damaged files.
func Scan(ctx context.Context, device Device, policy Policy, due func(slot.Owner) error) (Totals, error) {
	s := scan{device: device, policy: policy, due: due}
	for after := (*blockstore.ChunkID)(nil); ctx.Err() == nil; {
		chunks, err := device.Chunks(after, pageChunks)
		if err != nil || len(chunks) == 0 {
			return s.totals, err
		}
		for i, c := range chunks {
			if c.VDisk > layout.MaxIno {
				return s.totals, nil
			}
			if err := s.chunk(c, i+1 < len(chunks) && chunks[i+1].VDisk != c.VDisk); err != nil {
				return s.totals, err
			}
		}
		after = &chunks[len(chunks)-1].ChunkID
	}
	return s.totals, ctx.Err()
}

type scan struct {
	device Device
	policy Policy
	due    func(slot.Owner) error
	totals Totals

	ino   uint64
	in    *layout.Inode // of ino; nil if it may not move
	last  slot.Owner    // given to due; the first piece has two chunks
	block [wal.BlockSize]byte
}

// chunk visits one chunk. final says that its vdisk has no later chunk.
func (s *scan) chunk(c blockstore.ChunkInfo, final bool) error {
	span := c.Span()
	if span.Block >= layout.DataBlocksMax || c.VDisk == s.ino && s.in == nil {
		return nil
	}
	present := make([]byte, (span.Count+7)/8)
	if err := s.device.Presence(span, present); err != nil {
		return err
	}
	has := func(i uint64) uint64 { return uint64(present[i/8] >> (i % 8) & 1) }
	if c.Chunk == 0 && final && has(span.Count-1) == 0 || !s.open(c.VDisk) {
		return nil // the inodes of small files are not read
	}
	var blocks uint64
	for i := range span.Count {
		blocks += has(i)
		if b := span.Block + i; blocks > 0 && (i+1 == span.Count || (b+1)%slot.PieceBlocks == 0) {
			if err := s.piece(slot.Owner{Ino: c.VDisk, Piece: b / slot.PieceBlocks}, blocks, c.LastIndex); err != nil {
				return err
			}
			blocks = 0
		}
	}
	return nil
}

// open reports whether an inode may move.
func (s *scan) open(ino uint64) bool {
	if ino != s.ino {
		s.ino, s.in = ino, nil
		if s.read(layout.InodeAddr(ino)) {
			if in, err := layout.DecodeInode(ino, s.block[:]); err == nil && in.Movable() {
				s.in = in
			}
		}
	}
	return s.in != nil
}

func (s *scan) read(a wal.Addr) bool {
	var present [1]byte
	bad, err := s.device.Read(wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1}, s.block[:], present[:])
	return err == nil && len(bad) == 0 && present[0] != 0
}

func (s *scan) piece(o slot.Owner, blocks, changed uint64) error {
	switch recent := changed > s.policy.Rested; {
	case recent && !s.policy.Urgent && s.wasPooled(o):
		s.totals.Resting += blocks
	case recent && time.Since(s.in.Ctime.Time()).Abs() < s.policy.Quiet:
		s.totals.Busy += blocks
	default:
		if s.totals.Due += blocks; o != s.last {
			s.last = o
			return s.due(o)
		}
	}
	return nil
}

func (s *scan) wasPooled(o slot.Owner) bool {
	if at, moved := s.policy.Moved[o]; moved && s.in.Mtime.Time().After(at) {
		return true
	}
	if s.in.MapPages == 0 || !s.read(layout.DataAddr(o.Ino, filemap.Block(o.Piece))) {
		return false
	}
	p, _ := filemap.Get(s.block[:], o) // the mover reports damage
	return p.Mask != 0
}
