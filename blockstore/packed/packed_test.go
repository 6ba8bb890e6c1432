package packed

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/blockio"
	"dfs/tests/support/expect"
)

const size = blockio.BlockSize

func unpackAll(blocks []Block) []byte {
	out := bytes.Repeat([]byte{0xff}, len(blocks)*size)
	for i, b := range blocks {
		b.Unpack(out[i*size:])
	}
	return out
}

func TestBlocksComeBackWhole(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for round := range 500 {
		data := make([]byte, 3*size)
		for range random.IntN(20) {
			copy(data[random.IntN(len(data)):], bytes.Repeat([]byte{byte(round) | 1}, 1<<random.IntN(14)))
		}
		wire := Append(nil, data)
		blocks, err := Split(wire, 3)
		if err != nil || !bytes.Equal(unpackAll(blocks), data) {
			t.Fatalf("round %d: the blocks differ (%v)", round, err)
		}
		wire[random.IntN(len(wire))] = byte(random.Uint32())
		if blocks, err := Split(wire, 3); err == nil {
			unpackAll(blocks) // what Split accepts stays within its blocks
		}
	}
}

func TestGoldenBlock(t *testing.T) {
	block := slices.Concat([]byte("DFSi"), make([]byte, size-5), []byte("x"))
	const want = "\x01DFSi\x00\x00\x00\x00\xfe\x03" + "\x01\x00\x00\x00\x00\x00\x00\x00x\x00"
	if got := Append(nil, block); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSizes(t *testing.T) {
	full := bytes.Repeat([]byte{1}, size)
	for want, block := range map[int][]byte{
		3:        make([]byte, size),
		size + 3: full,
		165:      slices.Concat(full[:128], make([]byte, size-160), full[:32]), // an inode with extended attributes
	} {
		if got := len(Append(nil, block)); got != want {
			t.Errorf("a block takes %d bytes, want %d", got, want)
		}
	}
}

func TestMalformedBlocksAreRefused(t *testing.T) {
	good := Append(nil, slices.Concat([]byte("12345678"), make([]byte, size-8)))
	huge := append(bytes.Repeat([]byte{0xff}, 9), 1)
	bad := [][]byte{{0, 0}, huge, slices.Concat([]byte{0}, huge), slices.Concat([]byte{0, 1}, good), slices.Concat(good, good)}
	for cut := range good {
		bad = append(bad, good[:cut])
	}
	for _, wire := range bad {
		_, err := Split(wire, 1)
		expect.Error(t, err, errors.KindCorrupt, "packed block")
	}
}

func TestResultsAllocatesOnlyItsResult(t *testing.T) {
	results := []blockio.ReadResult{{Data: bytes.Repeat([]byte{1}, 1<<20)}, {Data: make([]byte, 1<<20)}}
	var out []byte
	allocations := testing.AllocsPerRun(10, func() { out = Results(results) })
	if allocations != 1 || cap(out) != len(out) {
		t.Errorf("%v allocations, and room for %d bytes instead of %d", allocations, cap(out), len(out))
	}
}
