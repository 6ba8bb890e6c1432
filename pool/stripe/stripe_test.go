package stripe

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"testing"

	"github.com/klauspost/reedsolomon"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/selfcheck"
	"dfs/pool/slot"
	"dfs/tests/support/golden"
)

// usedImage returns an image whose buffer is not zeroed, as after an earlier use.
func usedImage(shard slot.Shard) *slot.Image {
	return &slot.Image{Shard: shard, Buffer: bytes.Repeat([]byte{0xa5}, shard.SlotBlocks()*slot.BlockSize)}
}

func wholeSlot(mask slot.Mask) *slot.Image {
	s := usedImage(slot.Whole)
	s.Info = slot.Info{Segment: 7, Slot: 9, Ino: 1234, Piece: 5, Mask: mask}
	for _, block := range mask.All() {
		_, _ = rand.NewChaCha8([32]byte{byte(block)}).Read(s.Row(block))
		s.Sums[block] = s.Sum(block, s.Row(block))
	}
	return s
}

func cutAll(t *testing.T, c *Coder, whole *slot.Image, width int) (shards []*slot.Image) {
	t.Helper()
	for index := range width + slot.ParityMax {
		shards = append(shards, usedImage(slot.ShardOf(width, index)))
	}
	if err := c.Cut(whole, shards...); err != nil {
		t.Fatal(err)
	}
	return shards
}

// rowOf returns the stored blocks of a row, without those of the shards whose bits are set in lost.
func rowOf(shards []*slot.Image, row int, lost uint) (blocks Row) {
	for index, s := range shards {
		if s.Rows().Has(row) && lost>>index&1 == 0 {
			blocks[index] = bytes.Clone(s.Row(row))
		}
	}
	return blocks
}

// The matrix is part of the stored format. A data block that is 1 alone shows its coefficients.
func TestTheMatrix(t *testing.T) {
	want := map[int][slot.ParityMax][]byte{
		2: {{3, 2}, {2, 3}},
		3: {{1, 1, 1}, {15, 8, 6}},
		4: {{27, 28, 18, 20}, {28, 27, 20, 18}},
	}
	for width, matrix := range want {
		whole := wholeSlot(slot.Run(0, width))
		for block := range width {
			clear(whole.Row(block))
			whole.Row(block)[block] = 1
			whole.Sums[block] = whole.Sum(block, whole.Row(block))
		}
		for i, parity := range cutAll(t, NewCoder(), whole, width)[width:] {
			if got := parity.Row(0)[:width]; !bytes.Equal(got, matrix[i]) {
				t.Errorf("parity %d of width %d has the coefficients %v, want %v", i, width, got, matrix[i])
			}
		}
	}
}

// Each file has the first bytes and the checksum of each row of both parity shards.
func TestGoldenParity(t *testing.T) {
	for width := 2; width <= slot.WidthMax; width++ {
		var b []byte
		for _, parity := range cutAll(t, NewCoder(), wholeSlot(1<<63|0b10_1111), width)[width:] {
			for _, row := range parity.Rows().All() {
				b = binary.LittleEndian.AppendUint32(append(b, parity.Row(row)[:28]...), parity.ParitySums[row])
			}
		}
		golden.Check(t, fmt.Sprintf("parity-k%d.hex", width), b)
	}
}

func TestARowSurvivesAnyTwoLosses(t *testing.T) {
	c, random := NewCoder(), rand.New(rand.NewPCG(1, 1))
	masks := []slot.Mask{slot.Full, 1, 2, 1 << 63, slot.Run(0, 17)}
	for range 4 {
		masks = append(masks, slot.Mask(random.Uint64()&random.Uint64()))
	}
	for _, mask := range masks {
		for width := 2; width <= slot.WidthMax; width++ {
			whole := wholeSlot(mask)
			shards := cutAll(t, c, whole, width)
			for _, s := range shards {
				if !s.SameSlot(&whole.Head) || s.Check(s.Rows(), s.Row) != 0 {
					t.Fatalf("mask %b: shard %v does not fit its head", mask, s.Shard)
				}
			}
			for _, block := range mask.All() {
				for other := range shards {
					got, lost := make([]byte, slot.BlockSize), uint(1)<<(block%width)|1<<other
					ok := c.Decode(&whole.Head, width, block, rowOf(shards, block/width, lost), got)
					if !ok || !bytes.Equal(got, whole.Row(block)) {
						t.Fatalf("mask %b, width %d: block %d is wrong without the shards %b", mask, width, block, lost)
					}
				}
			}
		}
	}
}

func TestAShardDoesNotDependOnTheOthersThatAreCut(t *testing.T) {
	c, whole := NewCoder(), wholeSlot(0xf0f1)
	for width := 2; width <= slot.WidthMax; width++ {
		for _, together := range cutAll(t, c, whole, width) {
			alone := usedImage(together.Shard)
			err := c.Cut(whole, alone)
			if err != nil || alone.Head != together.Head || alone.Check(alone.Rows(), alone.Row) != 0 {
				t.Errorf("shard %v differs: %v", alone.Shard, err)
			}
		}
	}
}

func TestAMissingBlockIsNotZeros(t *testing.T) {
	c, whole, into := NewCoder(), wholeSlot(0b1111), make([]byte, slot.BlockSize)
	shards := cutAll(t, c, whole, 4)
	for lost := uint(1); lost < 1<<len(shards); lost += 2 {
		if got := c.Decode(&whole.Head, 4, 0, rowOf(shards, 0, lost), into); got != (bits.OnesCount(lost) <= 2) {
			t.Errorf("without the shards %b, Decode reports %v", lost, got)
		}
	}
	narrowed := whole.Head
	narrowed.Mask = 0b1101 // a pointer's mask, after block 1 was overwritten
	if c.Decode(&narrowed, 4, 0, rowOf(shards, 0, 0), into) && !bytes.Equal(into, whole.Row(0)) {
		t.Error("a smaller mask has decoded wrong bytes")
	}
}

func TestDecodeFindsItsWayAroundOneWrongBlock(t *testing.T) {
	c, whole, into := NewCoder(), wholeSlot(slot.Full), make([]byte, slot.BlockSize)
	for width := 2; width <= slot.WidthMax; width++ {
		shards := cutAll(t, c, whole, width)
		for wrong := 1; wrong < len(shards); wrong++ {
			row := rowOf(shards, 0, 1)
			row[wrong][100]++
			if !c.Decode(&whole.Head, width, 0, row, into) || !bytes.Equal(into, whole.Row(0)) {
				t.Errorf("width %d: a wrong shard %d has prevented the decode", width, wrong)
			}
			row[1+wrong%(len(shards)-1)] = nil
			if c.Decode(&whole.Head, width, 0, row, into) {
				t.Errorf("width %d: the wrong shard %d has passed", width, wrong)
			}
		}
	}
}

// faultyEncoder damages one byte of a shard after it has computed parity.
type faultyEncoder struct {
	reedsolomon.Encoder
	victim, at int
}

func (e faultyEncoder) ReconstructSome(shards [][]byte, required []bool) error {
	err := e.Encoder.ReconstructSome(shards, required)
	if !required[0] && len(shards[e.victim]) > 0 {
		shards[e.victim][e.at]++
	}
	return err
}

func TestWrongParityIsNotReturned(t *testing.T) {
	for width := 2; width <= slot.WidthMax; width++ {
		for index := width; index < width+slot.ParityMax; index++ {
			shard := slot.ShardOf(width, index)
			for _, at := range []int{0, (shard.SlotBlocks()-1)*slot.BlockSize - 1} {
				c := NewCoder()
				c.encoders[width] = faultyEncoder{c.encoders[width], index, at}
				if err := c.Cut(wholeSlot(slot.Full), usedImage(shard)); !errors.Is(err, errors.KindCorrupt) {
					t.Errorf("shard %v with a wrong byte %d: %v", shard, at, err)
				}
			}
		}
	}
}

func TestParityOfABlockThatHasChangedInMemoryIsNotReturned(t *testing.T) {
	c := NewCoder()
	for _, block := range []int{0, 1, 62, 63} {
		whole := wholeSlot(slot.Full)
		whole.Row(block)[7]++
		if err := c.Cut(whole, usedImage(slot.ShardOf(3, 3))); !errors.Is(err, errors.KindCorrupt) {
			t.Errorf("block %d: %v", block, err)
		}
	}
}

func TestOnlyWrongParityIsReported(t *testing.T) {
	c := NewCoder()
	var got []selfcheck.Failure
	c.Failed = func(f selfcheck.Failure) { got = append(got, f) }
	cutAll(t, c, wholeSlot(slot.Full), 2)
	c.encoders[2] = faultyEncoder{Encoder: c.encoders[2], victim: 2}
	err := c.Cut(wholeSlot(slot.Full), usedImage(slot.ShardOf(2, 2)))
	if len(got) != 1 || got[0] != (selfcheck.Failure{Check: selfcheck.Parity}) {
		t.Errorf("reported %v after: %v", got, err)
	}
}
