// Package packed leaves the zeros out of blocks on their way to a client. An inode, a map page and the last block of a
// small file are mostly zeros. Nothing else is compressed, so a reply's size does not show whether two files are alike.
//
// # Format
//
// A packed block is a sequence of runs, which together have the 512 words of a block. A word has 8 bytes.
//
//	run   number of words, as a uvarint | these words | number of zero words after them, as a uvarint
//
// Packed blocks follow each other without a separator. A block without zeros grows by 3 bytes.
package packed

import (
	"bytes"
	"encoding/binary"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/blockio"
)

const wordBytes = 8

var zeros [blockio.BlockSize]byte

// Block is one well-formed packed block.
type Block struct{ runs []byte }

// Results packs the blocks of a read. It leaves out a block that is cut short, so that Split reports the error.
func Results(results []blockio.ReadResult) []byte {
	size := 0
	for _, r := range results {
		size += sizeOf(wholeBlocks(r.Data))
	}
	out := make([]byte, 0, size) // growing it would cost more than the second pass
	for _, r := range results {
		out = Append(out, wholeBlocks(r.Data))
	}
	return out
}

func wholeBlocks(data []byte) []byte { return data[:len(data)-len(data)%blockio.BlockSize] }

// sizeOf returns the number of bytes that Append adds for data.
func sizeOf(data []byte) (size int) {
	scratch := make([]byte, 0, blockio.BlockSize+wordBytes)
	for block := range slices.Chunk(data, blockio.BlockSize) {
		size += len(Append(scratch, block))
	}
	return size
}

// Append appends the packed form of data, which consists of whole blocks.
func Append(out, data []byte) []byte {
	for rest := range slices.Chunk(data, blockio.BlockSize) {
		for len(rest) > 0 {
			kept := prefixBytes(rest, false)
			skipped := len(rest) - kept
			if !bytes.Equal(rest[kept:], zeros[:skipped]) {
				skipped = prefixBytes(rest[kept:], true)
			}
			out = binary.AppendUvarint(out, uint64(kept/wordBytes))
			out = append(out, rest[:kept]...)
			out = binary.AppendUvarint(out, uint64(skipped/wordBytes))
			rest = rest[kept+skipped:]
		}
	}
	return out
}

// prefixBytes returns the size of the words at the start of data that are zero, or of those that are not.
func prefixBytes(data []byte, zero bool) (n int) {
	for n < len(data) && (binary.LittleEndian.Uint64(data[n:]) == 0) == zero {
		n += wordBytes
	}
	return n
}

// Split divides the result of Append into count blocks, which share its memory. Anything else is KindCorrupt.
func Split(data []byte, count int) ([]Block, error) {
	blocks := make([]Block, count)
	for i := range blocks {
		rest := data
		for room := blockio.BlockSize; room > 0; {
			var r run
			if r, rest = cutRun(rest); r.size == 0 || r.size > room {
				return nil, errors.New(errors.KindCorrupt, "packed block %d of %d is malformed", i+1, count)
			}
			room -= r.size
		}
		blocks[i] = Block{data[:len(data)-len(rest)]}
		data = rest
	}
	if len(data) > 0 {
		return nil, errors.New(errors.KindCorrupt, "%d bytes follow %d packed blocks", len(data), count)
	}
	return blocks, nil
}

// Unpack overwrites the first blockio.BlockSize bytes of out with the block.
func (b Block) Unpack(out []byte) {
	for rest := b.runs; len(rest) > 0; {
		var r run
		r, rest = cutRun(rest)
		copy(out, r.words)
		clear(out[len(r.words):r.size])
		out = out[r.size:]
	}
}

type run struct {
	words []byte
	size  int // in bytes, with the zeros
}

// cutRun returns an empty run if data does not begin with a whole one.
func cutRun(data []byte) (r run, rest []byte) {
	const wordsMax = blockio.BlockSize / wordBytes
	kept, n := binary.Uvarint(data)
	if n <= 0 || kept > uint64(len(data)-n)/wordBytes {
		return run{}, nil
	}
	words, rest := data[n:][:kept*wordBytes], data[n:][kept*wordBytes:]
	skipped, n := binary.Uvarint(rest)
	if n <= 0 || skipped > wordsMax {
		return run{}, nil
	}
	return run{words: words, size: int(kept+skipped) * wordBytes}, rest[n:]
}
