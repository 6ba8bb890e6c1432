package poolrpc

import (
	"net"

	"dfs/internal/base/fields"
	"dfs/pool/slot"
)

// encodeRows returns the frame and the rows.
func (s *Slot) encodeRows(supply Supply) net.Buffers {
	b := fields.Append(make([]byte, 0, 512), uint64(s.Slot), uint64(supply.Rows))
	if supply.HasHead {
		b = appendSums(fields.Append(b, s.Ino, s.Piece, uint64(s.Mask)), s.Mask, s.Sums[:])
		b = appendSums(b, parityRows(&s.Head), s.ParitySums[:])
	}
	return s.behind(frame{frameRows, b}.encode(), supply.Rows)
}

func parityRows(h *slot.Head) slot.Mask {
	if h.Shard.IsParity() {
		return h.Rows()
	}
	return 0
}

// rows decodes the frame that precedes rows of a part. Without a head, it sets only h's Ref and Shard.
func (f frame) rows(part slot.Part, h *slot.Head) (Supply, error) {
	r := &fields.Reader{Rest: f.body}
	*h = slot.Head{Shard: part.Shard}
	h.Ref = part.Ref(int(r.UpTo(slot.PerSegment - 1)))
	supply := Supply{Rows: slot.Mask(r.Uint()), HasHead: r.More()}
	possible := part.Shard.Rows(slot.Full)
	if supply.HasHead {
		h.Owner, h.Mask = slot.Owner{Ino: r.Uint(), Piece: r.Uint()}, slot.Mask(r.Uint())
		possible = h.Rows()
	}
	sums := h.Mask.Count() + parityRows(h).Count()
	isEmpty := supply.HasHead && h.Mask == 0
	if f.typ != frameRows || r.Bad || isEmpty || supply.Rows&^possible != 0 || len(r.Rest) != 4*sums {
		return Supply{}, errBadFrame
	}
	readSums(readSums(r.Rest, h.Mask, h.Sums[:]), parityRows(h), h.ParitySums[:])
	return supply, nil
}

// allRows is rows for a Put, which must have the head and every stored row.
func (f frame) allRows(part slot.Part, h *slot.Head) error {
	supply, err := f.rows(part, h)
	if err == nil && supply != (Supply{Rows: h.Rows(), HasHead: true}) {
		return errBadFrame
	}
	return err
}
