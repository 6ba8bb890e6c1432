package disk

import (
	"context"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

// Remains is what a copy can still supply of one slot.
type Remains struct {
	Head    slot.Head // zero unless HasHead
	HasHead bool
	Rows    slot.Mask // the wanted rows that were read; with a head, only those that the shard stores
	Damaged bool      // the head or a row was unreadable
}

// ReadRows reads a slot's head and the wanted rows, and verifies only the head. Damage costs only the block in which it
// lies: a reader can check the rows against the head of another shard. ReadRows fails with KindNotExist for an absent
// slot. image is as for Write.
func (d *Disk) ReadRows(ctx context.Context, part slot.Part, n int, want slot.Mask, image []byte, wait Waiting) (Remains, error) {
	var found Remains
	err := d.withFile(ctx, part, wait, func(f File) (err error) {
		found, err = d.bufferAt(image).readRows(f, part, n, want&part.Shard.Rows(slot.Full))
		return err
	})
	if err != nil {
		return Remains{}, err
	}
	return found, nil
}

func (s *buffer) readRows(f File, part slot.Part, n int, want slot.Mask) (Remains, error) {
	off, found := slotOffset(part.Shard, n), Remains{Rows: want}
	err := s.fetch(f, off, want)
	if errors.Is(err, errors.KindCorrupt) {
		found.Damaged = true
		found.Rows = s.fetchEach(f, off, want)
		err = s.fetchBlocks(f, off, 0, 1)
	}
	if err == nil {
		found.Head, err = decodeHead(part, n, s.Buffer)
	}
	switch {
	case err == nil:
		found.HasHead = true
		found.Rows &= found.Head.Rows()
	case errors.Is(err, errors.KindCorrupt), errors.Is(err, errors.KindNotExist) && !s.areZeros(found.Rows):
		found.Damaged = true
	default:
		return Remains{}, err
	}
	return found, nil
}

// fetchEach reads rows one by one, and returns those that were readable.
func (s *buffer) fetchEach(f File, off int64, want slot.Mask) (readable slot.Mask) {
	for _, row := range want.All() {
		if s.fetchBlocks(f, off, 1+row, 2+row) == nil {
			readable |= 1 << row
		}
	}
	return readable
}

func (s *buffer) areZeros(rows slot.Mask) bool {
	for _, row := range rows.All() {
		if !isZeros(s.Row(row)) {
			return false
		}
	}
	return true
}
