package blockstore

import (
	"encoding/binary"
	"math"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
)

// The encoded state, as a snapshot holds it. Integers are little-endian, "uv" is
// a minimal uvarint. The order of everything is fixed, so replicas at one index
// have the same bytes.
//
//	 0  u32  magic "dfsS"
//	 4  u16  version (1; state_sections.go describes 2)
//	 6  u16  zero
//	 8  u32  CRC32C of every byte from 12 to the end
//	12  uv   applied, last write, epoch, index of the epoch, next writer, next inode, used, reserved
//	    uv   number of settings; each: uv length of the name, name, uv value
//	    uv   number of retired writers; each: uv id
//	    uv   number of live writers; each:
//	           uv id, 16 bytes token, uv length of the name, name, uv lease in ms, uv opened, uv epoch, uv seq,
//	           uv last write, uv reserved, uv number of inode ranges, each: uv first, uv count,
//	           last numbered command: uv op, uv command kind, uv index, uv first and uv count of inodes, uv refused, uv error kind
const (
	stateMagic     = 0x53736664 // "dfsS"
	stateVersion   = 1
	stateHeaderLen = 12
)

// Encode returns the state in its snapshot form: the same bytes on every
// replica that has applied the same commands.
func (s *State) Encode() []byte {
	e := make([]byte, stateHeaderLen, 256+128*len(s.writers)+12*s.rangeCount+4*len(s.retired))
	binary.LittleEndian.PutUint32(e, stateMagic)
	binary.LittleEndian.PutUint16(e[4:], stateVersion)
	e = fields.Append(e, s.applied, s.lastWrite, uint64(s.epoch), s.epochIndex, uint64(s.nextWriter), s.nextInode,
		s.used, s.reserved)
	e = fields.Append(e, uint64(len(s.settings)))
	for _, g := range s.settings {
		e = fields.AppendString(e, g.Name)
		e = fields.Append(e, g.Value)
	}
	e = fields.Append(e, uint64(len(s.retired)))
	for _, id := range s.retired {
		e = fields.Append(e, uint64(id))
	}
	e = fields.Append(e, uint64(len(s.writers)))
	for _, w := range s.writers {
		e = w.appendTo(e)
	}
	if s.features != 0 {
		binary.LittleEndian.PutUint16(e[4:], stateVersionFeatures)
		e = s.appendSections(e)
	}
	binary.LittleEndian.PutUint32(e[8:], crc.Checksum(e[stateHeaderLen:]))
	return e
}

func (w *writer) appendTo(e []byte) []byte {
	e = fields.Append(e, uint64(w.id))
	e = append(e, w.token[:]...)
	e = fields.AppendString(e, w.name)
	e = fields.Append(e, w.ttlMilli, w.opened, uint64(w.epoch), w.seq, w.lastWrite, w.reserved, uint64(len(w.inodes)))
	for _, r := range w.inodes {
		e = fields.Append(e, r.First, r.Count)
	}
	l := &w.last
	refused := fields.Bit(l.refused)
	return fields.Append(e, l.op, uint64(l.command), l.index, l.inodes.First, l.inodes.Count, refused, uint64(l.kind))
}

// DecodeState decodes what Encode made, and checks its invariants. Errors:
// KindForeign, KindTooNew, KindCorrupt. It never panics and allocates in
// proportion to len(b). b is not kept.
func DecodeState(b []byte) (*State, error) {
	le := binary.LittleEndian
	if len(b) < 8 || le.Uint32(b) != stateMagic {
		return nil, errors.New(errors.KindForeign, "blockstore: %d bytes that are not a state (no magic)", len(b))
	}
	if v := le.Uint16(b[4:]); v > stateVersionFeatures {
		return nil, errors.New(errors.KindTooNew, "blockstore: a state of version %d; this binary knows versions up to %d: upgrade it", v, stateVersionFeatures)
	}
	if le.Uint16(b[4:]) == 0 || le.Uint16(b[6:]) != 0 || len(b) < stateHeaderLen {
		return nil, errors.New(errors.KindCorrupt, "blockstore: damaged state: its header does not fit its %d bytes", len(b))
	}
	if got, want := crc.Checksum(b[stateHeaderLen:]), le.Uint32(b[8:]); got != want {
		return nil, errors.New(errors.KindCorrupt, "blockstore: damaged state: checksum %08x, expected %08x", got, want)
	}
	s := NewState()
	r := fields.Reader{Rest: b[stateHeaderLen:]}
	s.readFrom(&r)
	if le.Uint16(b[4:]) == stateVersionFeatures {
		if err := s.readSections(&r); err != nil {
			return nil, err
		}
	}
	if r.Bad || len(r.Rest) != 0 {
		return nil, errors.New(errors.KindCorrupt, "blockstore: damaged state: its fields do not fit its %d bytes", len(b))
	}
	if what := s.broken(); what != "" {
		return nil, errors.New(errors.KindCorrupt, "blockstore: damaged state: %s", what)
	}
	return s, nil
}

func (s *State) readFrom(r *fields.Reader) {
	s.applied = r.Uint()
	s.lastWrite = r.Uint()
	s.epoch = Epoch(r.Uint())
	s.epochIndex = r.Uint()
	s.nextWriter = WriterID(r.Uint())
	s.nextInode = r.Uint()
	s.used = r.Uint()
	s.reserved = r.Uint()
	for n := r.CountSized(SettingsMax, 2); n > 0; n-- {
		s.settings = append(s.settings, Setting{r.String(SettingNameBytesMax), r.Uint()})
	}
	for n := r.Count(math.MaxUint64); n > 0; n-- { // RetiredMax can be passed, one writer at a time
		s.retired = append(s.retired, WriterID(r.Uint()))
	}
	for n := r.CountSized(WritersMax, 32); n > 0 && !r.Bad; n-- {
		w := readWriter(r)
		s.writers = append(s.writers, w)
		s.byToken[w.token] = w
		s.rangeCount += len(w.inodes)
	}
}

func readWriter(r *fields.Reader) *writer {
	w := &writer{id: WriterID(r.Uint())}
	copy(w.token[:], r.Bytes(uint64(len(w.token))))
	w.name = r.String(NameBytesMax)
	w.ttlMilli = r.Uint()
	w.opened = r.Uint()
	w.epoch = Epoch(r.Uint())
	w.seq = r.Uint()
	w.lastWrite = r.Uint()
	w.reserved = r.Uint()
	for n := r.CountSized(InodeRangesMax, 2); n > 0; n-- {
		w.inodes = append(w.inodes, InodeRange{r.Uint(), r.Uint()})
	}
	l := &w.last
	l.op = r.Uint()
	l.command = CommandKind(r.UpTo(uint64(commandKindLast)))
	l.index = r.Uint()
	l.inodes = InodeRange{r.Uint(), r.Uint()}
	l.refused = r.Bool()
	l.kind = errors.Kind(r.UpTo(1<<32 - 1))
	return w
}

// broken says which invariant of State does not hold, "" if all do.
func (s *State) broken() string {
	if s.nextWriter == 0 || s.nextInode < FirstInode || s.nextInode > InodeMax || s.used > reservedMax {
		return "a counter is out of bounds"
	}
	if s.lastWrite > s.applied || s.epochIndex > s.applied || s.rangeCount > InodeRangesMax || len(s.byToken) != len(s.writers) {
		return "an index, a token or a count is out of bounds"
	}
	for _, sec := range s.sections() {
		if what := sec.broken(s.applied); what != "" {
			return what
		}
	}
	for i, g := range s.settings {
		if g.Name == "" || i > 0 && s.settings[i-1].Name >= g.Name {
			return "the settings are not in order"
		}
	}
	for i, id := range s.retired {
		if id == 0 || id >= s.nextWriter || i > 0 && s.retired[i-1] >= id || s.find(id) != nil {
			return "the retired writers are not in order"
		}
	}
	sum, ranges := uint64(0), 0
	for i, w := range s.writers {
		if i > 0 && s.writers[i-1].id >= w.id {
			return "the writers are not in order"
		}
		if what := s.brokenWriter(w); what != "" {
			return what
		}
		ranges += len(w.inodes)
		if sum += w.reserved; sum+s.used > reservedMax { // here, before it can overflow
			return "the reservations are out of bounds"
		}
	}
	if sum != s.reserved || ranges != s.rangeCount {
		return "the reservations or inode ranges do not add up"
	}
	return ""
}

func (s *State) brokenWriter(w *writer) string {
	if w.id == 0 || w.id >= s.nextWriter || w.token == (Token{}) || w.epoch > s.epoch || w.reserved > reservedMax {
		return "a writer is out of bounds"
	}
	if w.opened > s.applied || w.lastWrite > s.lastWrite || w.last.index > s.applied || (w.seq == 0) != (w.lastWrite == 0) {
		return "a writer's indexes are out of bounds"
	}
	end := uint64(FirstInode)
	for _, r := range w.inodes {
		if r.Count == 0 || r.First < end || r.First >= s.nextInode || r.Count > s.nextInode-r.First {
			return "a writer's inode ranges are not in order"
		}
		end = r.First + r.Count
	}
	return ""
}
