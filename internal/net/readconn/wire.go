// Package readconn carries block reads over plain connections beside gRPC. A connection serves one read at a time. The
// reading goroutine itself writes the request and receives the blocks into their final buffers. Between reads, a
// connection may carry the commit of a small record in the same way.
//
// # Contract
//
// A read connection is only a shortcut. It reports no cause of a failure and retries nothing: the caller repeats a
// failed read or commit over gRPC.
//
// A node offers read connections by sending its instance, a random number that it chooses at its start, with each
// gRPC read reply. It accepts only connections that name this instance. A read connection therefore leads to the very
// process whose cluster the client has checked, and a node that makes no offer is never dialled. A node that takes
// commits also sends its instance with each acknowledgement of records.
//
// # Format
//
// Numbers are little-endian, and sizes are in bytes. After the hello a client sends frames of two kinds, reads and
// commits. A frame's first 8 bytes are its tag: all ones for a commit, and otherwise a read's minimum index.
//
//	hello     "DFSB" | version 1 | instance 8      the node replies with "DFSB", or closes the connection
//	read      minimum index 8 | view 8 | spans 4 | for each span: vdisk 8 | block 8 | count 4
//	reply     status 1 | index 8 | for each span: a bit for each block, in whole bytes | all blocks
//	commit    tag 8 | length 8 | a message of that length
//	reply     status 1 | length 8 | a message of that length
//
// A reply whose status is not 0 ends after the index, or after the length.
package readconn

import (
	"encoding/binary"
	"io"
	"math"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/net/linger"
	"dfs/internal/vocab/blockio"
)

// Magic is how a read connection begins.
const Magic = "DFSB"

const (
	version = 1

	helloBytes       = len(Magic) + 1 + 8
	requestHeadBytes = 8 + 8 + 4
	spanBytes        = 8 + 8 + 4
	replyHeadBytes   = 1 + 8
)

// frameKind says what a client's frame asks for.
type frameKind uint8

const (
	readFrame frameKind = iota
	commitFrame
)

const (
	tagBytes = 8
	// commitTag begins a commitFrame. No log reaches this index, so no readFrame begins with it.
	commitTag uint64 = math.MaxUint64
)

func kindOf(tag []byte) frameKind {
	if binary.LittleEndian.Uint64(tag) == commitTag {
		return commitFrame
	}
	return readFrame
}

// The statuses of a reply.
const (
	statusOK      = iota
	statusLagging // the node has not applied the minimum index
	statusFailed
)

// Request is one read of 1 to blockio.ReadBlocksMax blocks.
type Request struct {
	Spans    []blockio.Span
	MinIndex uint64
	View     blockio.View
}

// Blocks is the number of blocks in all spans.
func (r Request) Blocks() (n int) {
	for _, s := range r.Spans {
		n += int(s.Count)
	}
	return n
}

// lingerLimit is how long a thread may wait on the socket for the reply to r, and for the next request.
func (r Request) lingerLimit() time.Duration {
	const smallBlocksMax = 16 // larger reads come several at a time
	if r.Blocks() > smallBlocksMax {
		return 0
	}
	return linger.ForRead
}

// bitmapBytes is the size of all bitmaps of the reply.
func (r Request) bitmapBytes() (n int) {
	for _, s := range r.Spans {
		n += int(s.Count+7) / 8
	}
	return n
}

// Results divides the blocks and the bitmaps of a reply among the spans.
func (r Request) Results(data, bitmaps []byte) []blockio.ReadResult {
	results := make([]blockio.ReadResult, len(r.Spans))
	for i, s := range r.Spans {
		d, b := s.Count*blockio.BlockSize, (s.Count+7)/8
		results[i] = blockio.ReadResult{Data: data[:d:d], Present: bitmaps[:b:b]}
		data, bitmaps = data[d:], bitmaps[b:]
	}
	return results
}

func appendHello(b []byte, instance uint64) []byte {
	return binary.LittleEndian.AppendUint64(append(append(b, Magic...), version), instance)
}

func appendRequest(b []byte, r Request) []byte {
	b = binary.LittleEndian.AppendUint64(b, r.MinIndex)
	b = binary.LittleEndian.AppendUint64(b, uint64(r.View))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(r.Spans)))
	for _, s := range r.Spans {
		b = binary.LittleEndian.AppendUint64(b, s.VDisk)
		b = binary.LittleEndian.AppendUint64(b, s.Block)
		b = binary.LittleEndian.AppendUint32(b, uint32(s.Count))
	}
	return b
}

// readRequest decodes the next request. A request beyond the limits is an error of KindInvalid.
func readRequest(in io.Reader) (Request, error) {
	field := make([]byte, max(requestHeadBytes, spanBytes))
	if _, err := io.ReadFull(in, field[:requestHeadBytes]); err != nil {
		return Request{}, err
	}
	le := binary.LittleEndian
	r := Request{MinIndex: le.Uint64(field), View: blockio.View(le.Uint64(field[8:]))}
	spans := le.Uint32(field[16:])
	if spans == 0 || spans > blockio.ReadBlocksMax {
		return Request{}, errors.New(errors.KindInvalid, "a read of %d spans", spans)
	}
	r.Spans = make([]blockio.Span, spans)
	left := uint64(blockio.ReadBlocksMax)
	for i := range r.Spans {
		if _, err := io.ReadFull(in, field[:spanBytes]); err != nil {
			return Request{}, err
		}
		s := blockio.Span{VDisk: le.Uint64(field), Block: le.Uint64(field[8:]), Count: uint64(le.Uint32(field[16:]))}
		if s.Count == 0 || s.Count > left || s.Block+s.Count < s.Block {
			return Request{}, errors.New(errors.KindInvalid, "a read of %d blocks from block %d on", s.Count, s.Block)
		}
		r.Spans[i], left = s, left-s.Count
	}
	return r, nil
}

func putReplyHead(head []byte, status byte, index uint64) {
	head[0] = status
	binary.LittleEndian.PutUint64(head[1:], index)
}
