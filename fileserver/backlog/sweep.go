package backlog

import (
	"context"
	"encoding/binary"

	"dfs/blockstore"
	"dfs/blockstore/touched"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// A step of a Sweep ends with the chunk in which it has read stepPages map pages, or has found stepPieces pieces.
const stepPages, stepPieces = 1024, 4096

// Sweep finds hollow pieces: those that have lost more than half of their slot to holes or truncation. The first pass
// reads all map pages. Later ones read the chunks of pages that have changed, or that had such a piece. The zero Sweep
// is ready.
type Sweep struct {
	from  uint64              // the chunks that last changed before this log index have been read
	began uint64              // the last write before this pass
	after *blockstore.ChunkID // nil between passes
	files touched.Set         // that this pass lists
	asked touched.Moment      // when the device named those files
	// before and found have the chunks with hollow pieces, of the last pass and of this one.
	before, found map[blockstore.ChunkID]bool
}

// Midway reports whether a pass has begun and has not ended.
func (w *Sweep) Midway() bool { return w.after != nil }

// Done reports whether a step can find nothing, given the log index of the last write.
func (w *Sweep) Done(lastWrite uint64) bool {
	return !w.Midway() && len(w.before) == 0 && w.from > lastWrite
}

// Step begins or continues a pass. It skips damaged pointers.
func (w *Sweep) Step(ctx context.Context, device Device, lastWrite uint64) ([]slot.Owner, error) {
	if !w.Midway() {
		w.began = lastWrite
		w.found = map[blockstore.ChunkID]bool{}
		w.addFiles(device)
	}
	step := sweepStep{reader: newReader(device)}
	for c, err := range fileChunks(ctx, device, w.files, w.after) {
		if err != nil {
			return nil, err
		}
		unchanged := c.LastIndex < w.from && !w.before[c.ChunkID]
		if unchanged || !filemap.IsPage(c.Span().Block) {
			continue
		}
		known := len(step.hollow)
		if err := step.chunk(c.Span()); err != nil {
			return nil, err
		}
		if len(step.hollow) > known {
			w.found[c.ChunkID] = true
		}
		if step.pages >= stepPages || len(step.hollow) >= stepPieces {
			w.after = new(c.ChunkID)
			return step.hollow, nil
		}
	}
	*w = Sweep{from: w.began + 1, before: w.found, asked: w.asked}
	return step.hollow, nil
}

// addFiles chooses the files of a pass: the changed ones, and those that had a hollow piece. It adds to w.files, because
// a pass whose first step has failed begins again, and the device names each change only once.
func (w *Sweep) addFiles(device Device) {
	changed, now := device.Touched(w.asked)
	w.asked = now
	w.files = w.files.Union(changed)
	for id := range w.before {
		w.files.Add(id.VDisk)
	}
}

// StillHollow returns those of a step's pieces that are hollow now. A step may see a move half applied: the overwrites
// are trimmed, and the pointer is still the old one. A needless rewrite would take the lock from the file's writer,
// and so empty that writer's caches.
func StillHollow(device Device, pieces []slot.Owner) ([]slot.Owner, error) {
	step := sweepStep{reader: newReader(device)}
	for _, o := range pieces {
		if err := step.piece(o, step.pointer(o)); err != nil {
			return nil, err
		}
	}
	return step.hollow, nil
}

type sweepStep struct {
	reader
	pages  int
	hollow []slot.Owner
}

// chunk visits a chunk of map pages.
func (s *sweepStep) chunk(span wal.Span) error {
	var present [blockstore.ChunkBlocks / 8]byte
	if err := s.device.Presence(span, present[:]); err != nil {
		return err
	}
	for at := range filemap.Pages(span, present[:]) {
		s.pages++
		page, err := s.pieces.Page(at)
		if err != nil {
			continue
		}
		for e, err := range at.Entries(page) {
			if err != nil {
				continue
			}
			if err := s.piece(e.Owner, e.Pointer); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *sweepStep) piece(o slot.Owner, p filemap.Pointer) error {
	if 2*p.Mask.Count() >= p.Stored {
		return nil
	}
	var stored [slot.PieceBlocks / 8]byte
	span := wal.Span{VDisk: o.Ino, Block: o.Piece * slot.PieceBlocks, Count: slot.PieceBlocks}
	if err := s.device.Presence(span, stored[:]); err != nil {
		return err
	}
	if left := p.Mask | slot.Mask(binary.LittleEndian.Uint64(stored[:])); 2*left.Count() >= p.Stored {
		return nil
	}
	if in := s.inode(o.Ino); in != nil && in.Flags&layout.FlagKeep == 0 {
		s.hollow = append(s.hollow, o)
	}
	return nil
}
