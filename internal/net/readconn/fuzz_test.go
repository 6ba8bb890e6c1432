package readconn

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
	"net"
	"slices"
	"testing"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/pagemem"
	"dfs/internal/net/transport"
	"dfs/internal/vocab/blockio"
)

// FuzzRequest: an accepted request is within the limits, fits its reply buffer, and encodes to the consumed bytes.
func FuzzRequest(f *testing.F) {
	for _, spans := range [][]blockio.Span{
		nil,
		{{VDisk: 1, Block: 5, Count: 9}, {VDisk: 2, Block: 98, Count: 1}},
		{{Count: blockio.ReadBlocksMax}},
		{{Count: blockio.ReadBlocksMax}, {Count: 1}},
		{{Block: math.MaxUint64, Count: 2}},
		slices.Repeat([]blockio.Span{{Count: 1}}, blockio.ReadBlocksMax),
	} {
		f.Add(appendRequest(nil, Request{Spans: spans, MinIndex: 7, View: 3}))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		in := bytes.NewReader(input)
		r, err := readRequest(in)
		if err != nil {
			if err != io.EOF && err != io.ErrUnexpectedEOF && !errors.Is(err, errors.KindInvalid) {
				t.Fatalf("neither truncated nor invalid: %v", err)
			}
			return
		}
		if got, want := appendRequest(nil, r), input[:len(input)-in.Len()]; !bytes.Equal(got, want) {
			t.Fatalf("%x encodes as %x", want, got)
		}
		for _, s := range r.Spans {
			if s.Count == 0 || s.Block > math.MaxUint64-s.Count {
				t.Fatalf("accepted the span %+v", s)
			}
		}
		if n := r.Blocks(); n < 1 || n > blockio.ReadBlocksMax || replyHeadBytes+r.bitmapBytes() > pagemem.Page {
			t.Fatalf("accepted %d blocks with %d bytes of bitmaps", n, r.bitmapBytes())
		}
	})
}

// scriptedNode discards requests, and delivers its reply in pieces.
type scriptedNode struct {
	net.Conn
	reply      io.Reader
	pieceBytes int
}

func (n scriptedNode) Read(p []byte) (int, error)    { return n.reply.Read(p[:min(len(p), n.pieceBytes)]) }
func (scriptedNode) Write(p []byte) (int, error)     { return len(p), nil }
func (scriptedNode) SetDeadline(time.Time) error     { return nil }
func (scriptedNode) SetReadDeadline(time.Time) error { return nil }

// FuzzReply: a truncated reply fails. A whole one arrives unchanged however it is split, and what follows stays unread.
func FuzzReply(f *testing.F) {
	const wholeBytes = replyHeadBytes + 2 + 2*blockio.BlockSize
	r := Request{Spans: []blockio.Span{{VDisk: 1, Count: 1}, {VDisk: 2, Count: 1}}}
	f.Add([]byte{statusOK, 1, 2}, uint16(wholeBytes), uint16(6))
	f.Add([]byte{statusOK, 1, 2}, uint16(wholeBytes-1), uint16(5000))
	f.Add([]byte{statusLagging, 9}, uint16(replyHeadBytes+1), uint16(0))
	f.Fuzz(func(t *testing.T, pattern []byte, size, piece uint16) {
		input := bytes.Repeat(pattern, 1+int(size)/max(len(pattern), 1))
		input = input[:min(len(input), int(size))]
		wantBytes := wholeBytes
		if len(input) > 0 && input[0] != statusOK {
			wantBytes = replyHeadBytes
		}
		in := bytes.NewReader(input)
		node := scriptedNode{reply: in, pieceBytes: 1 + int(piece)}
		c := &conn{Conn: node, in: transport.NewVectorReader(node)}
		blocks := [][]byte{make([]byte, blockio.BlockSize), make([]byte, blockio.BlockSize)}
		reply, status, err := c.exchange(t.Context(), r, blocks, patience)
		if truncated := len(input) < wantBytes; truncated != (err != nil) {
			t.Fatalf("%d of %d bytes: %v", len(input), wantBytes, err)
		} else if truncated {
			return
		}
		got := binary.LittleEndian.AppendUint64([]byte{status}, reply.Index)
		if status == statusOK {
			got = slices.Concat(got, reply.Bitmaps, blocks[0], blocks[1])
		}
		if consumed := input[:len(input)-in.Len()]; !bytes.Equal(got, consumed) {
			t.Fatalf("%x arrived as %x", consumed, got)
		}
	})
}
