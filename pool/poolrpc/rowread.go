package poolrpc

import (
	"slices"

	"dfs/pool/slot"
	"dfs/pool/stripe"
)

// rowRead is a read while it uses one layout. It judges each row by itself, so damage in different rows of all shards
// loses nothing.
type rowRead struct {
	*read
	layout
	client  *Client
	missing slot.Mask // the wanted blocks that are not verified yet

	asked     []bool                    // by source
	tried     []slot.Mask               // rows, by source
	have      [slot.ShardsMax]slot.Mask // rows that are in their places, by the index of their shard
	unchecked [slot.ShardsMax]slot.Mask // those rows of data shards that came without a head

	others, parity *Slot // places for blocks that are not wanted; nil until they are needed
}

func newRowRead(c *Client, r *read, l layout) *rowRead {
	if r.Blocks == nil {
		r.Blocks = rowsAt(r.Mask, r.whole.Row)
	}
	return &rowRead{read: r, layout: l, client: c, missing: r.Mask,
		asked: make([]bool, len(l.sources)), tried: make([]slot.Mask, len(l.sources))}
}

func (r *rowRead) close() {
	for _, s := range []*Slot{r.others, r.parity} {
		if s != nil {
			r.client.slots.put(s)
		}
	}
}

// keepMissing reduces the read to the blocks that another layout or try must supply.
func (r *rowRead) keepMissing() {
	r.Blocks = rowsAt(r.missing, r.blockPlace)
	r.Mask = r.missing
}

func (r *rowRead) shard(index int) slot.Shard { return slot.ShardOf(r.width, index) }

func (r *rowRead) blockPlace(block int) []byte {
	if r.Mask.Has(block) {
		return r.Blocks[(r.Mask & slot.Run(0, block)).Count()]
	}
	return r.others.Row(block)
}

// placesOf returns where the rows of a shard go. Two parity shards share one buffer.
func (r *rowRead) placesOf(shard slot.Shard) func(row int) []byte {
	if shard.IsParity() {
		first := (shard.Index() - r.width) * slot.PieceBlocks / slot.ParityMax
		return func(row int) []byte { return r.parity.Row(first + row) }
	}
	return func(row int) []byte { return r.blockPlace(shard.Block(row)) }
}

// ask prepares the places for rows of one source.
func (r *rowRead) ask(source int, rows slot.Mask) *rowsAsk {
	shard := r.sources[source].Shard
	r.asked[source] = true
	r.tried[source] |= rows
	switch {
	case shard.IsParity() && r.parity == nil:
		r.parity = r.client.slots.get()
	case !shard.IsParity() && r.others == nil && shard.Blocks(rows)&^r.Mask != 0:
		r.others = r.client.slots.get()
	}
	return &rowsAsk{want: want{r.Slot, rows}, place: r.placesOf(shard), reader: r}
}

// plan returns what to ask each source for. The entry of a source that is not needed is nil.
func (r *rowRead) plan(isSilent func(source) bool) []*rowsAsk {
	for i, s := range r.sources {
		if isSilent(s) {
			r.asked[i], r.tried[i] = true, slot.Full
		}
	}
	rows := make([]slot.Mask, len(r.sources))
	var chosen []int
	for _, row := range r.missingRows().All() {
		chosen = r.planRow(row, chosen[:0])
		for _, source := range chosen {
			rows[source] |= 1 << row
		}
	}
	asks, isEmpty := make([]*rowsAsk, len(r.sources)), true
	for i := range rows {
		if rows[i] != 0 {
			asks[i], isEmpty = r.ask(i, rows[i]), false
		}
	}
	if i := slices.Index(r.asked, false); isEmpty && r.head == nil && i >= 0 {
		asks[i] = r.ask(i, 0) // for its head alone
	}
	return asks
}

func (r *rowRead) missingRows() (rows slot.Mask) {
	for index := range r.width {
		rows |= r.shard(index).Rows(r.missing)
	}
	return rows
}

// planRow appends the sources to ask for a row. It fetches the missing blocks themselves if their sources are trusted.
// Otherwise it fetches as many blocks as a decode lacks, so that a dead disk costs no extra bytes and no second round.
func (r *rowRead) planRow(row int, chosen []int) []int {
	var asked [slot.ShardsMax]bool
	choose := func(from, to, limit int, suits func(slot.Shard) bool) {
		for i := from; i < to && len(chosen) < limit; i++ {
			shard := r.sources[i].Shard
			if !asked[shard.Index()] && !r.tried[i].Has(row) && !r.knows(shard, row) && suits(shard) {
				asked[shard.Index()] = true
				chosen = append(chosen, i)
			}
		}
	}
	isMissing := func(s slot.Shard) bool { return !s.IsParity() && r.missing.Has(s.Block(row)) }
	isData := func(s slot.Shard) bool { return !s.IsParity() }
	choose(0, r.trusted, r.width, isMissing)
	if len(chosen) == (r.missing & slot.Run(row*r.width, (row+1)*r.width)).Count() {
		return chosen
	}
	// If enough blocks are known already, one of them is wrong, or no head has come yet.
	lacking := max(1, r.width-r.known(row))
	choose(0, r.trusted, lacking, isData)
	choose(0, r.trusted, lacking, slot.Shard.IsParity)
	choose(r.trusted, len(r.sources), lacking, isMissing)
	choose(r.trusted, len(r.sources), lacking, func(slot.Shard) bool { return true })
	return chosen
}

// knows reports whether a shard's block in a row has arrived, or counts as zeros.
func (r *rowRead) knows(shard slot.Shard, row int) bool {
	stored := slot.Full
	if r.head != nil {
		stored = r.head.Mask
	}
	isAbsent := !shard.IsParity() && !stored.Has(shard.Block(row))
	return isAbsent && !r.missing.Has(shard.Block(row)) || r.have[shard.Index()].Has(row)
}

func (r *rowRead) known(row int) (blocks int) {
	for index := range r.shards() {
		if r.knows(r.shard(index), row) {
			blocks++
		}
	}
	return blocks
}

func (r *rowRead) shards() int {
	if r.width == 1 {
		return 1
	}
	return r.width + slot.ParityMax
}

// take takes in a source's reply. A source that has refused some rows may still have others.
func (r *rowRead) take(source int, a *rowsAsk) {
	if a.head != nil && !r.accepts(a.head) {
		r.tried[source] = slot.Full
		return
	}
	shard := r.sources[source].Shard
	r.have[shard.Index()] |= a.got
	switch {
	case shard.IsParity():
	case a.head == nil:
		r.unchecked[shard.Index()] |= a.got
	default:
		r.missing &^= shard.Blocks(a.got)
	}
}

// accepts reports whether a head describes the wanted slot. A pull learns the owner and the mask from the first head, and
// stores its checksums, so all further heads must be the same.
func (r *rowRead) accepts(head *slot.Head) bool {
	switch {
	case r.whole == nil && head.Owner != r.Owner:
		return false
	case r.head != nil:
		return r.whole == nil || r.head.SameSlot(head)
	case r.whole != nil:
		r.whole.Head = slot.Head{Info: head.Info, Sums: head.Sums}
		r.missing &= head.Mask
	}
	r.head = head
	return true
}

// decode verifies the rows that came without a head, and computes the missing blocks of the rows that have enough others.
func (r *rowRead) decode() {
	if r.head == nil {
		return
	}
	r.checkHeadless()
	if r.width == 1 {
		return
	}
	for _, block := range (r.missing & r.head.Mask).All() {
		row := block / r.width
		if r.known(row) >= r.width && r.client.coder.Decode(r.head, r.width, block, r.row(row), r.blockPlace(block)) {
			r.missing &^= 1 << block
			r.have[block%r.width] |= 1 << row
		}
	}
}

func (r *rowRead) checkHeadless() {
	if !slices.ContainsFunc(r.unchecked[:], func(rows slot.Mask) bool { return rows != 0 }) {
		return
	}
	for index, rows := range r.unchecked[:r.width] {
		head := slot.Head{Info: r.head.Info, Sums: r.head.Sums, Shard: r.shard(index)}
		stored := rows & head.Rows()
		good := stored &^ head.Check(stored, r.placesOf(head.Shard))
		r.have[index] &^= rows &^ good
		r.missing &^= head.Shard.Blocks(good)
	}
	clear(r.unchecked[:])
}

func (r *rowRead) row(row int) (blocks stripe.Row) {
	for index := range r.shards() {
		if r.have[index].Has(row) {
			blocks[index] = r.placesOf(r.shard(index))(row)
		}
	}
	return blocks
}
