package slot

// Head describes one shard of a stored slot. Info and Sums are the writer's, and cover the whole slot in every shard.
type Head struct {
	Info
	Sums       [PieceBlocks]uint32 // by block; 0 for an absent block
	Shard      Shard
	ParitySums [rowsMax]uint32 // by row; 0 for an absent row, and in a data shard
}

// Part returns the part in whose file the head belongs.
func (h *Head) Part() Part { return Part{Segment: h.Segment, Shard: h.Shard} }

// Rows returns the rows that the shard stores. A short slot may have none in a data shard.
func (h *Head) Rows() Mask { return h.Shard.Rows(h.Mask) }

// SameSlot reports whether two heads describe the same content, in whatever shards.
func (h *Head) SameSlot(other *Head) bool { return h.Info == other.Info && h.Sums == other.Sums }

// Check returns those of the given rows whose bytes do not fit their checksums.
func (h *Head) Check(rows Mask, bytesOf func(row int) []byte) (bad Mask) {
	seed := new([32]byte)
	for _, row := range rows.All() {
		if h.rowSum(seed, row, bytesOf(row)) != h.storedSum(row) {
			bad |= 1 << row
		}
	}
	return bad
}

// SetParitySums computes the checksums of a parity shard.
func (h *Head) SetParitySums(bytesOf func(row int) []byte) {
	seed := new([32]byte)
	clear(h.ParitySums[:])
	for _, row := range h.Rows().All() {
		h.ParitySums[row] = h.rowSum(seed, row, bytesOf(row))
	}
}

func (h *Head) storedSum(row int) uint32 {
	if h.Shard.IsParity() {
		return h.ParitySums[row]
	}
	return h.Sums[h.Shard.Block(row)]
}

// rowSum has the shard in the seed of a parity block, so that another shard's parity does not pass.
func (h *Head) rowSum(seed *[32]byte, row int, data []byte) uint32 {
	if !h.Shard.IsParity() {
		return h.sum(seed, h.Shard.Block(row), data)
	}
	seeded := h.Info
	seeded.Slot += int(h.Shard.Code()) * PerSegment
	return seeded.sum(seed, row, data)
}

// Image is one shard of a slot in memory, in the form that it has in its file.
type Image struct {
	Head
	Buffer []byte // one block of scratch space for the stored head, and then the rows
}

// Row returns the place of a row in the buffer. The rows of a whole slot are its blocks.
func (i *Image) Row(row int) []byte { return i.Buffer[(1+row)*BlockSize:][:BlockSize] }
