package poolrpc

import (
	"bytes"
	"slices"
	"testing"

	"dfs/pool/slot"
	"dfs/pool/stripe"
	"dfs/tests/support/golden"
)

var sampleShard = slot.ShardOf(2, 3)

// shardOf cuts one shard from a slot.
func shardOf(coder *stripe.Coder, d slot.Data, shard slot.Shard) *Slot {
	whole := NewSlot()
	whole.Info, whole.Sums = d.Info, d.Sums()
	for rank, block := range d.Mask.All() {
		copy(whole.Row(block), d.Blocks[rank])
	}
	cut := NewSlot()
	cut.Shard = shard
	if err := coder.Cut(&whole.Image, &cut.Image); err != nil {
		panic(err)
	}
	return cut
}

// rowsFrame returns the frame without the rows that follow it.
func rowsFrame(s *Slot, supply Supply) []byte {
	b := slices.Concat(s.encodeRows(supply)...)
	return b[:len(b)-supply.Rows.Count()*slot.BlockSize]
}

func sampleShardFrames() [][]byte {
	s := shardOf(stripe.NewCoder(), pieces(3, 4, 0b101)[0], sampleShard)
	return [][]byte{
		request{typ: frameStripe, disk: 1, segment: 7, shard: sampleShard, index: 300, slots: 1, chain: []slot.DiskID{2, 3}}.encode(),
		request{typ: framePut, disk: 1, segment: 7, shard: sampleShard, index: 300, slots: 1}.encode(),
		request{typ: frameGetRows, disk: 1, segment: 7, shard: sampleShard, wants: []want{{3, 0b11}}}.encode(),
		request{typ: frameSummary, disk: 1, segment: 7, shard: sampleShard}.encode(),
		request{typ: frameDamaged, disk: 1, segment: 7, shard: sampleShard, wants: []want{{3, 2}}}.encode(),
		rowsFrame(s, Supply{Rows: 0b11, HasHead: true}),
		rowsFrame(s, Supply{Rows: 0b10}),
	}
}

func TestGoldenShardFrames(t *testing.T) {
	golden.Check(t, "frames-parity.v1", slices.Concat(sampleShardFrames()...))
}

func decodeFrame(t *testing.T, b []byte) frame {
	f, err := readFrame(bytes.NewReader(b), bodyBytesMax)
	must(t, err)
	return f
}

func TestARequestMustFitItsShard(t *testing.T) {
	for name, q := range map[string]request{
		"blocks of a shard":         {typ: frameGet, shard: sampleShard},
		"a chain of shards":         {typ: framePut, shard: sampleShard, chain: []slot.DiskID{2}},
		"a stripe of whole copies":  {typ: frameStripe, chain: []slot.DiskID{2, 3}},
		"a stripe without a spare":  {typ: frameStripe, shard: sampleShard, chain: []slot.DiskID{2}},
		"rows of an unknown layout": {typ: frameGetRows, shard: slot.ShardOf(5, 0)},
	} {
		if _, err := decodeFrame(t, q.encode()).request(); err == nil {
			t.Errorf("a request for %s was decoded", name)
		}
	}
}

func TestAPutOfAShardHasItsHeadAndAllRows(t *testing.T) {
	s := shardOf(stripe.NewCoder(), pieces(3, 4, 0b101)[0], sampleShard)
	for supply, isValid := range map[Supply]bool{{0b11, true}: true, {0b01, true}: false, {0b111, true}: false, {0b11, false}: false} {
		var head slot.Head
		err := decodeFrame(t, rowsFrame(s, supply)).allRows(s.Part(), &head)
		if isValid != (err == nil) || isValid && head != s.Head {
			t.Errorf("%+v: %v", supply, err)
		}
	}
}

// Whatever decodes has one encoding, and fits the buffer of its shard.
func FuzzRows(f *testing.F) {
	for _, b := range sampleShardFrames() {
		f.Add(b[frameHeadBytes:])
	}
	buffer := NewSlot().Buffer
	f.Fuzz(func(t *testing.T, body []byte) {
		in := frame{frameRows, body}
		for shard := range slot.Shards() {
			size := shard.SlotBlocks() * slot.BlockSize
			s := slotAt(buffer[:size:size])
			supply, err := in.rows(slot.Part{Segment: testSegment, Shard: shard}, &s.Head)
			if err != nil {
				continue
			}
			if !bytes.Equal(rowsFrame(s, supply), in.encode()) {
				t.Fatalf("%+v of %+v has another encoding", supply, s.Head)
			}
			s.Check(supply.Rows, s.Row) // must not panic
		}
	})
}
