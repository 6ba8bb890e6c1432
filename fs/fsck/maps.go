package fsck

import (
	"syscall"

	"dfs/fs/internal/correction"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// mapCounts are the size of a file's map, by its inode or by its blocks.
type mapCounts struct{ pages, pooled uint64 }

// mapScan is what the scan of one vdisk has found out about its map.
type mapScan struct {
	mapCounts
	stored    map[uint64]slot.Mask // by piece: the blocks in the store
	twice     int                  // blocks that are in the store and in a mask
	belowSize uint64               // pooled blocks
	damaged   bool
}

// noteStored remembers a data chunk of a mapped file. The map lies above the data, so the scan reaches the map later.
func (m *mapScan) noteStored(span wal.Span, present []byte) {
	if m.stored == nil {
		m.stored = map[uint64]slot.Mask{}
	}
	for i := range span.Count {
		if block := span.Block + i; present[i/8]>>(i%8)&1 != 0 {
			m.stored[block/slot.PieceBlocks] |= 1 << (block % slot.PieceBlocks)
		}
	}
}

// eachPointer calls f for the pointers of one map page. damage is why some or all of them are unknown.
func (c *checker) eachPointer(at filemap.PageAddr, f func(slot.Owner, filemap.Pointer)) (damage, err error) {
	page, _, err := c.r.Read(c.ctx, at.Span())
	if errors.Is(err, errors.KindCorrupt) {
		return err, nil
	} else if err != nil {
		return nil, err
	}
	for e, err := range at.Entries(page) {
		if err != nil {
			if damage == nil && correction.Pointers(at, page) != nil {
				c.repairs.add(Repair{Action: CorrectPointers, Ino: at.VDisk, Page: at.Number()})
			}
			damage = err
			c.repairs.unsafe = c.repairs.unsafe || errors.Is(err, errors.KindTooNew)
		} else {
			f(e.Owner, e.Pointer)
		}
	}
	return damage, nil
}

// mapPage checks one page. The page of a lost inode counts too, because a salvage keeps the map.
func (c *checker) mapPage(m *mapScan, ino, block uint64) error {
	at := filemap.PageAt(ino, block)
	before := m.pooled
	m.pages++
	var end uint64
	if n := c.node(ino); n != nil {
		end = n.sizeInBlocks()
	}
	damage, err := c.eachPointer(at, func(owner slot.Owner, p filemap.Pointer) {
		m.pooled += uint64(p.Present().Count())
		if first := owner.Piece * slot.PieceBlocks; first < end {
			m.belowSize += uint64((p.Present() &^ (slot.Full << (end - first))).Count())
		}
		m.twice += (m.stored[owner.Piece] & p.Present()).Count()
		c.pool.pointer(owner, p)
	})
	if damage != nil {
		if !m.damaged {
			c.repairs.add(Repair{Action: ClearPointers, Ino: ino})
		}
		m.damaged, c.pool.damagedMaps[ino] = true, true
		c.problem(BadMap, ino, "page %d, for the 32 MiB at offset %d: %v",
			at.Number(), at.Covered().Block*slot.BlockSize, damage)
	} else if err == nil && m.pooled == before {
		c.problem(BadMap, ino, "page %d is present, but has no pointer", at.Number())
		c.repairs.add(Repair{Action: ClearPointers, Ino: ino})
	}
	return err
}

// mapDone compares a map with its inode, and returns the number of pooled blocks.
func (c *checker) mapDone(n *node, m mapScan) uint64 {
	counted := c.maps[n.ino]
	if m.damaged {
		m.pooled = counted.pooled
	}
	if m.pages > 0 && (n.typ() != syscall.S_IFREG || n.flags&(layout.FlagInline|layout.FlagTruncating) == layout.FlagInline) {
		c.fault(Misplaced, n, "%d map pages are where such an inode has none", m.pages)
	}
	if m.mapCounts != counted {
		c.fault(BlockCount, n, "it counts %d pooled blocks in %d map pages, but has %d in %d",
			counted.pooled, counted.pages, m.pooled, m.pages)
	}
	if m.twice > 0 {
		c.problem(StoredTwice, n.ino, "%d blocks are both in the store and in the pool", m.twice)
	}
	return m.pooled
}
