// Package backlog finds the pieces that should move to the pool, in a replica's chunk map. It takes no lock, so its
// results are hints, which a mover checks under the file's lock.
package backlog

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/touched"
	"dfs/fs/layout"
	"dfs/pool/slot"
	"dfs/wal"
)

// Device is the part of a replica's device that a scan reads.
type Device interface {
	Chunks(after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, error)
	Presence(span wal.Span, present []byte) error
	Read(span wal.Span, dst, present []byte) ([]blockstore.BadBlock, error)
	Touched(since touched.Moment) (touched.Set, touched.Moment)
}

// Policy says which pieces are due.
type Policy struct {
	// Rested is a log index. A chunk that has not changed since then is due, except for its patched pieces.
	Rested uint64
	// Quiet is how long a file must have been unchanged for its newer chunks. Until then its writer moves them.
	Quiet time.Duration
	// Urgent makes mostly overwritten pieces due without a rest, like new data and wholly overwritten pieces.
	Urgent bool
	// Held is the log index of the newest snapshot. The move of an older chunk frees nothing yet.
	Held uint64
	// Chosen says how many of the patched pieces are due. It comes from the Totals of an earlier scan.
	Chosen Patched
	// Skip has the files that an absent mount has locked. Their pieces are not due.
	Skip map[uint64]bool
}

// Totals counts the movable blocks in the store.
type Totals struct {
	Due     uint64
	Busy    uint64 // due once their file is quiet
	Resting uint64 // recent overwrites
	Patches uint64 // in patched pieces, recent or not
	Skipped uint64 // in the files of Policy.Skip

	patched     Patched
	busyPatches uint64
}

// Scanner visits all files in its first scan. Later scans visit only the files that have changed, and the large ones
// with data in the store, because time or a change of the inode can make those due. The zero Scanner is ready.
type Scanner struct {
	began touched.Moment // when the last complete scan began
	large touched.Set
}

// Scan calls due for each piece that is due, in order. It skips damaged files.
func (sc *Scanner) Scan(ctx context.Context, device Device, policy Policy, due func(slot.Owner) error) (Totals, error) {
	s := scan{reader: newReader(device), policy: policy, due: due}
	changed, began := device.Touched(sc.began)
	for c, err := range fileChunks(ctx, device, changed.Union(sc.large), nil) {
		if err == nil {
			err = s.chunk(c)
		}
		if err != nil {
			return s.totals, err
		}
	}
	*sc = Scanner{began: began, large: s.large}
	err := s.finishPiece()
	return s.totals, err
}

type scan struct {
	reader
	policy Policy
	due    func(slot.Owner) error
	totals Totals
	large  touched.Set
	piece  storedPiece // being counted; a file's first piece has two chunks
}

// storedPiece is the part of a piece that the store has.
type storedPiece struct {
	slot.Owner
	file    *layout.Inode
	blocks  uint64
	changed uint64 // a log index
}

func (s *scan) movable(ino uint64) bool {
	in := s.inode(ino)
	return in != nil && in.Movable()
}

func (s *scan) chunk(c listedChunk) error {
	span := c.Span()
	if span.Block >= layout.DataBlocksMax || c.VDisk == s.ino && !s.movable(c.VDisk) {
		return nil
	}
	present := make([]byte, (span.Count+7)/8)
	if err := s.device.Presence(span, present); err != nil {
		return err
	}
	has := func(i uint64) bool { return present[i/8]>>(i%8)&1 != 0 }
	if small := c.Chunk == 0 && c.final && !has(span.Count-1); small {
		return nil // the inodes of small files are not read
	}
	s.large.Add(c.VDisk)
	if !s.movable(c.VDisk) {
		return nil
	}
	for i := range span.Count {
		if !has(i) {
			continue
		}
		if o := (slot.Owner{Ino: c.VDisk, Piece: (span.Block + i) / slot.PieceBlocks}); o != s.piece.Owner {
			if err := s.finishPiece(); err != nil {
				return err
			}
			s.piece = storedPiece{Owner: o, file: s.in}
		}
		s.piece.blocks++
		s.piece.changed = max(s.piece.changed, c.LastIndex)
	}
	return nil
}

func (s *scan) finishPiece() error {
	if s.piece.blocks > 0 && s.count(s.piece) {
		return s.due(s.piece.Owner)
	}
	return nil
}

// count adds a piece to the totals, and reports whether it is due.
func (s *scan) count(p storedPiece) (due bool) {
	var pooled uint64
	if p.file.MapPages > 0 {
		pooled = uint64(s.pointer(p.Owner).Mask.Count())
	}
	switch {
	case s.policy.Skip[p.Ino]:
		s.totals.Skipped += p.blocks
	case p.blocks < pooled:
		return s.countPatched(p)
	case pooled > 0 && s.recent(p) && !s.policy.Urgent:
		s.totals.Resting += p.blocks
	case s.busy(p):
		s.totals.Busy += p.blocks
	default:
		s.totals.Due += p.blocks
		return true
	}
	return false
}

func (s *scan) countPatched(p storedPiece) (due bool) {
	s.totals.Patches += p.blocks
	if s.recent(p) {
		s.totals.Resting += p.blocks
	} else {
		s.totals.patched.rested[p.blocks]++
		due = s.policy.Chosen.rested.take(p.blocks)
	}
	switch {
	case p.changed <= s.policy.Held:
	case s.busy(p):
		s.totals.busyPatches += p.blocks
	default:
		s.totals.patched.freeable[p.blocks]++
		due = due || s.policy.Chosen.freeable.take(p.blocks)
	}
	return due
}

func (s *scan) recent(p storedPiece) bool { return p.changed > s.policy.Rested }

func (s *scan) busy(p storedPiece) bool {
	return s.recent(p) && time.Since(p.file.Ctime.Time()).Abs() < s.policy.Quiet
}
