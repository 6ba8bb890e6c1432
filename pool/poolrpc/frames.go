package poolrpc

import (
	"encoding/binary"
	"io"
	"math"
	"slices"
	"time"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	version = 1

	frameHeadBytes = 4 + 4 + 1
	bodyBytesMax   = 2 << 10
	listBytesMax   = 33 * slot.PerSegment
	textBytesMax   = 1 << 10
	wantsMax       = 64
)

type frameType byte

// The types of frames. They are sent: never renumber them.
const (
	framePut frameType = iota + 1
	frameGet
	frameSummary
	frameDamaged
	frameSlot
	frameList
	frameHeartbeat
	frameDone
	frameFailure
	frameStripe
	frameGetRows
	frameRows
)

func (t frameType) isRequest() bool {
	return t >= framePut && t <= frameDamaged || t == frameStripe || t == frameGetRows
}

var errBadFrame = errors.New(errors.KindInvalid, "a frame on a pool connection is damaged or unexpected")

type frame struct {
	typ  frameType
	body []byte
}

func (f frame) encode() []byte {
	b := binary.LittleEndian.AppendUint32(make([]byte, 4, frameHeadBytes+len(f.body)), uint32(len(f.body)))
	b = append(append(b, byte(f.typ)), f.body...)
	binary.LittleEndian.PutUint32(b, crc.Checksum(b[4:]))
	return b
}

// readFrame returns the next frame that is no heartbeat.
func readFrame(in io.Reader, bytesMax uint32) (frame, error) {
	var head [frameHeadBytes]byte
	for {
		if _, err := io.ReadFull(in, head[:]); err != nil {
			return frame{}, err
		}
		length := binary.LittleEndian.Uint32(head[4:])
		if length > bytesMax {
			return frame{}, errBadFrame
		}
		f := frame{frameType(head[8]), make([]byte, length)}
		if _, err := io.ReadFull(in, f.body); err != nil {
			return frame{}, err
		}
		if crc.Update(crc.Checksum(head[4:]), f.body) != binary.LittleEndian.Uint32(head[:]) {
			return frame{}, errBadFrame
		}
		if f.typ != frameHeartbeat {
			return f, nil
		}
	}
}

// finish returns an error unless the frame is valid and r has read exactly its body.
func finish(r *fields.Reader, valid bool) error {
	if !valid || r.Bad || r.More() {
		return errBadFrame
	}
	return nil
}

type request struct {
	typ        frameType
	disk       slot.DiskID
	segment    slot.SegmentID
	shard      slot.Shard    // of the copy on disk
	patience   time.Duration // how long a node or a disk may make no progress
	background bool
	pipelined  bool // is not sent; see pipelinePlace

	index uint64        // put: of the grant
	slots int           // put: how many follow
	chain []slot.DiskID // put: the copies after this one; stripe: the other shards
	wants []want        // get and damaged
}

func (q request) part() slot.Part { return slot.Part{Segment: q.segment, Shard: q.shard} }

type want struct {
	slot int
	mask slot.Mask
}

func (q request) encode() []byte {
	b := fields.Append(nil, uint64(q.disk), uint64(q.segment), uint64(min(q.patience, patienceMax).Milliseconds()),
		fields.Bit(q.background), q.index, uint64(q.slots), uint64(len(q.chain)))
	for _, disk := range q.chain {
		b = fields.Append(b, uint64(disk))
	}
	b = fields.Append(b, uint64(len(q.wants)))
	for _, w := range q.wants {
		b = fields.Append(b, uint64(w.slot), uint64(w.mask))
	}
	if q.shard != slot.Whole {
		b = fields.Append(b, q.shard.Code())
	}
	return frame{q.typ, b}.encode()
}

func (f frame) request() (request, error) {
	r := &fields.Reader{Rest: f.body}
	q := request{typ: f.typ, disk: slot.DiskID(r.Uint()), segment: slot.SegmentID(r.Uint()),
		patience:   time.Duration(r.UpTo(uint64(patienceMax.Milliseconds()))) * time.Millisecond,
		background: r.Bool(), index: r.Uint(), slots: int(r.UpTo(slot.PerSegment))}
	for range r.Count(table.CopiesMax - 1) {
		disk := slot.DiskID(r.Uint())
		r.Bad = r.Bad || disk == q.disk || slices.Contains(q.chain, disk)
		q.chain = append(q.chain, disk)
	}
	for range r.Count(wantsMax) {
		q.wants = append(q.wants, want{int(r.UpTo(slot.PerSegment - 1)), slot.Mask(r.Uint())})
	}
	if r.More() {
		q.shard, _ = slot.ShardFrom(r.Uint())
		r.Bad = r.Bad || q.shard == slot.Whole
	}
	return q, finish(r, f.typ.isRequest() && q.fitsShard())
}

// fitsShard reports whether a request of this type can be meant for its shard.
func (q request) fitsShard() bool {
	switch q.typ {
	case frameGet:
		return q.shard == slot.Whole
	case framePut:
		return q.shard == slot.Whole || len(q.chain) == 0
	case frameStripe:
		return q.shard != slot.Whole && len(q.chain) >= q.shard.Width()
	}
	return true
}

func appendInfo(b []byte, i slot.Info) []byte {
	return fields.Append(b, uint64(i.Slot), i.Ino, i.Piece, uint64(i.Mask))
}

func readInfo(r *fields.Reader, segment slot.SegmentID) slot.Info {
	return slot.Info{Segment: segment, Slot: int(r.UpTo(slot.PerSegment - 1)),
		Ino: r.Uint(), Piece: r.Uint(), Mask: slot.Mask(r.Uint())}
}

// encodeHead returns the frame that precedes the slot's blocks.
func (s *Slot) encodeHead() []byte {
	b := appendInfo(make([]byte, 0, 32+4*s.Mask.Count()), s.Info)
	return frame{frameSlot, appendSums(b, s.Mask, s.Sums[:])}.encode()
}

func appendSums(b []byte, which slot.Mask, sums []uint32) []byte {
	for _, i := range which.All() {
		b = binary.LittleEndian.AppendUint32(b, sums[i])
	}
	return b
}

// readSums reverses appendSums. b must be long enough.
func readSums(b []byte, which slot.Mask, sums []uint32) (rest []byte) {
	clear(sums)
	for rank, i := range which.All() {
		sums[i] = binary.LittleEndian.Uint32(b[4*rank:])
	}
	return b[4*which.Count():]
}

// head sets the Info and the Sums of s.
func (f frame) head(segment slot.SegmentID, s *Slot) error {
	r := &fields.Reader{Rest: f.body}
	s.Info = readInfo(r, segment)
	if f.typ != frameSlot || r.Bad || s.Mask == 0 || len(r.Rest) != 4*s.Mask.Count() {
		return errBadFrame
	}
	readSums(r.Rest, s.Mask, s.Sums[:])
	return nil
}

func encodeList(list []slot.Info) []byte {
	b := fields.Append(nil, uint64(len(list)))
	for _, info := range list {
		b = appendInfo(b, info)
	}
	return frame{frameList, b}.encode()
}

func (f frame) list(segment slot.SegmentID) ([]slot.Info, error) {
	r := &fields.Reader{Rest: f.body}
	list := make([]slot.Info, r.Count(slot.PerSegment))
	for i := range list {
		list[i] = readInfo(r, segment)
		r.Bad = r.Bad || i > 0 && list[i].Slot <= list[i-1].Slot
	}
	return list, finish(r, f.typ == frameList)
}

func (e *CopyError) encode() []byte {
	text := e.Err.Error()
	b := fields.Append(nil, uint64(e.Disk), uint64(errors.KindOf(e.Err)))
	return frame{frameFailure, fields.AppendString(b, text[:min(len(text), textBytesMax)])}.encode()
}

// failure returns the frame's *CopyError, or errBadFrame.
func (f frame) failure() error {
	r := &fields.Reader{Rest: f.body}
	disk, kind, text := slot.DiskID(r.Uint()), errors.Kind(r.UpTo(math.MaxInt16)), r.String(textBytesMax)
	if err := finish(r, f.typ == frameFailure); err != nil {
		return err
	}
	return &CopyError{Disk: disk, Err: errors.New(kind, "%s", text)}
}
