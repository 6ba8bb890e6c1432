package window

import (
	"bytes"
	"encoding/binary"
	"testing"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/tests/support/golden"
)

func TestGoldenDouble(t *testing.T) {
	images := []Image{{VDisk: 1<<63 | 5, Block: 700, entry: 0x01020304}, {VDisk: 1, Block: 2, entry: 7}}
	head := encodeDoubleHead([16]byte{0: 1, 15: 16}, 0x1122334455667788, 3, 99, images)
	golden.Check(t, "double-head-v1.hex", head[:128])
	if len(bytes.Trim(head[128:], "\x00")) > 0 {
		t.Error("there is something behind the images")
	}
}

func FuzzDoubleHead(f *testing.F) {
	f.Add(encodeDoubleHead([16]byte{1}, 2, 3, 4, []Image{{VDisk: 5, Block: 6, entry: 7}}))
	f.Add(encodeDoubleHead([16]byte{1}, 2, 3, 4, []Image{{entry: 7, layered: true, win: 8}}))
	f.Add(make([]byte, blockSize))
	f.Add([]byte(doubleMagic))
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) == blockSize { // so that it comes past the checksum
			binary.LittleEndian.PutUint32(b[12:], crc.Checksum(b[16:]))
		}
		h, ok, err := decodeDoubleHead(b)
		if err != nil && errors.KindOf(err) != errors.KindTooNew || ok && err != nil {
			t.Fatal(ok, err)
		}
		if !ok {
			return
		}
		again := encodeDoubleHead(h.device, h.salt, h.frame, h.index, h.images)
		_, imageSize := frameFormat(h.images[0].layered)
		if n := doubleFixed + len(h.images)*imageSize; !bytes.Equal(again[16:n], b[16:n]) {
			t.Fatal("a head that is not what was read")
		}
	})
}

func TestGoldenLayeredDouble(t *testing.T) {
	images := []Image{
		{VDisk: 1<<63 | 5, Block: 700, entry: 0x01020304, layered: true, win: MakeID(Large, 77)},
		{VDisk: 1, Block: 2, entry: 7, layered: true, win: MakeID(Small, 9)},
	}
	golden.Check(t, "double-head-v2.hex", encodeDoubleHead([16]byte{0: 1, 15: 16}, 0x1122334455667788, 3, 99, images)[:128])
}

func TestGoldenChecksums(t *testing.T) {
	zeros, text := make([]byte, blockSize), bytes.Repeat([]byte("dfs block "), blockSize/10+1)[:blockSize]
	sums := binary.LittleEndian.AppendUint32(nil, BlockSum(1, 2, zeros))
	sums = binary.LittleEndian.AppendUint32(sums, BlockSum(1<<63|5, 700, text))
	sums = binary.LittleEndian.AppendUint32(sums, BlockSum(1<<63|5, 700, text)^suspectMask)
	golden.Check(t, "checksums.hex", sums)
}
