package fsck

import (
	"maps"
	"slices"

	"dfs/fs/fsimage/zeroed"
	"dfs/fs/layout"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/wal"
)

// lossCheck finds the files whose pointers the disks cannot serve. It reads the maps again only if there are any.
type lossCheck struct {
	*poolCheck
	gaps     map[slot.SegmentID]gap
	misowned map[slot.SegmentID]map[int]slot.Info
	files    map[uint64]*fileLoss
}

// gap is the slots of a segment to which the view points, and of which the copies have listed too few shards.
type gap struct {
	slots   slot.Set
	listed  []table.Copy
	copies  []pool.Location // one for each of listed
	certain bool            // every copy has replied
}

func (g gap) hasEnoughShards() bool {
	return (&table.Segment{Copies: g.listed}).Decodes(func(c table.Copy) bool { return !c.Pending })
}

type fileLoss struct {
	lost, unreachable extent
	damaged           []wal.Span // all its blocks in the slots that have lost some of them, or that cannot be healed
	hasLastShards     bool       // it uses a segment that has too few shards left for any healing
}

// extent counts blocks of a file, in ascending order.
type extent struct{ first, blocks uint64 }

func (e *extent) add(piece uint64, mask slot.Mask) {
	for _, block := range mask.All() {
		if e.blocks++; e.blocks == 1 {
			e.first = piece*slot.PieceBlocks + uint64(block)
		}
	}
}

// note compares a survey with the pointers to its segment.
func (l *lossCheck) note(v survey) {
	id, u := v.segment.ID, l.usageOf(v.segment.ID)
	var absent []int
	var owners uint64
	for n := range slot.SetFrom(u.slots[:]).All() {
		if info := v.slots[n]; v.decodes(n) {
			owners += l.fingerprint(n, info.Owner, info.Mask.Count())
		} else {
			absent = append(absent, n)
		}
	}
	switch {
	case len(absent) > 0:
		l.gaps[id] = gap{slot.SetOf(absent...), v.segment.Copies, v.copies, len(v.holds) == len(v.copies)}
	case owners == u.owners:
	case len(l.misowned) < misownedMax:
		l.misowned[id] = v.slots
	default:
		l.c.problem(BadPointer, 0, "segment %v holds other pieces than its pointers say", id)
	}
}

// nameFiles reports each file once.
func (l *lossCheck) nameFiles() error {
	if len(l.gaps)+len(l.misowned) == 0 {
		return nil
	}
	l.files = map[uint64]*fileLoss{}
	if err := l.c.eachChunk(1, layout.MaxIno, l.chunk); err != nil {
		return err
	}
	for _, ino := range slices.Sorted(maps.Keys(l.files)) {
		l.report(ino, l.files[ino])
	}
	return l.c.ctx.Err()
}

func (l *lossCheck) report(ino uint64, file *fileLoss) {
	problem := func(kind Kind, e extent, where string) {
		l.c.problem(kind, ino, "%d bytes, the first at offset %d, are %s", e.blocks*slot.BlockSize, e.first*slot.BlockSize, where)
	}
	if file.lost.blocks > 0 {
		problem(LostData, file.lost, "on no pool disk")
		l.c.rep.Losses[len(l.c.rep.Losses)-1].Blocks = file.damaged
	} else if file.hasLastShards {
		l.c.addLoss(LastShards, ino, "it is readable, but uses the remains of lost pieces; replace it by a copy")
		l.c.rep.Losses[len(l.c.rep.Losses)-1].Blocks = file.damaged
	}
	if file.unreachable.blocks > 0 {
		problem(UnreachableData, file.unreachable, "only on pool disks that do not work now")
	}
}

func (l *lossCheck) chunk(span wal.Span) error {
	if !filemap.IsPage(span.Block) {
		return nil
	}
	l.c.progress("files with lost data", uint64(len(l.files)))
	present, err := l.c.r.Presence(l.c.ctx, span)
	if err != nil {
		return err
	}
	for at := range filemap.Pages(span, present) {
		if _, err := l.c.eachPointer(at, l.judge); err != nil { // the scan has reported damage
			return err
		}
	}
	return nil
}

func (l *lossCheck) judge(owner slot.Owner, p filemap.Pointer) {
	if held, ok := l.misowned[p.Segment][p.Slot]; ok && (held.Owner != owner || held.Mask.Count() != p.Stored) {
		l.c.problem(BadPointer, owner.Ino, "piece %d points to slot %v, which holds %d blocks of piece %d of inode %d",
			owner.Piece, p.Ref, held.Mask.Count(), held.Piece, held.Ino)
	}
	g := l.gaps[p.Segment]
	if !g.slots.Has(p.Slot) {
		return
	}
	lost := slot.Info{Ref: p.Ref, Owner: owner, Mask: p.Mask}
	if g.certain && !l.c.repairs.full(PunchLost) { // a repair must spare the good blocks of a damaged slot
		var err error
		if lost.Mask, err = l.probe(g, lost); err != nil {
			g.certain = false
			l.gaps[p.Segment] = g
		} else if lost.Mask != 0 {
			l.c.repairs.add(Repair{Action: PunchLost, Ino: owner.Ino, Slot: lost})
		}
	}
	if l.files[owner.Ino] == nil {
		l.files[owner.Ino] = &fileLoss{}
	}
	switch file := l.files[owner.Ino]; {
	case !g.certain:
		file.unreachable.add(owner.Piece, p.Mask)
	case lost.Mask != 0:
		file.lost.add(owner.Piece, lost.Mask)
		file.damaged = zeroed.AppendPiece(file.damaged, owner, p.Mask)
	case !g.hasEnoughShards():
		file.hasLastShards = true
		file.damaged = zeroed.AppendPiece(file.damaged, owner, p.Mask)
	}
}

// probe returns the blocks that the copies cannot supply. It starts again if the copies have changed since the survey,
// because the slot may have been repaired, and then moved or converted.
func (l *lossCheck) probe(g gap, blocks slot.Info) (slot.Mask, error) {
	for {
		lost, err := l.Disks.Probe(l.c.ctx, g.copies, blocks)
		if err != nil || lost == 0 {
			return lost, err
		}
		now, copies, err := l.Disks.Locate(l.c.ctx, blocks.Segment)
		if err != nil || now == nil || slices.Equal(now.Copies, g.listed) {
			return lost, err
		}
		g.listed, g.copies = now.Copies, copies
	}
}
