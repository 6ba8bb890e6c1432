package wal

import "encoding/binary"

// SectionKind says which part of the state machine a section of a record is for. The kinds are stored.
type SectionKind uint8

// The kinds of section.
const (
	SectionPool SectionKind = iota + 1
	SectionQuota

	sectionKinds = iota
)

// A record with sections has version 2. They follow the zeros up to the end of the record, in the order of their kinds:
//
//	u8 kind, u32 length (never 0), bytes
const (
	recordVersionSections = 2
	sectionHeaderLen      = 5
)

// Sections are the parts of a record that change the state machine instead of blocks. This package does not interpret
// them. It joins the sections of successive operations by concatenation.
type Sections struct{ data [sectionKinds][]byte }

// Get returns a section, which is empty if the record has none of that kind.
func (s *Sections) Get(kind SectionKind) []byte { return s.data[kind-1] }

// Append adds a copy of data to the end of a section.
func (s *Sections) Append(kind SectionKind, data []byte) {
	s.data[kind-1] = append(s.data[kind-1], data...)
}

func (s *Sections) join(next *Sections) {
	for i, data := range next.data {
		s.data[i] = append(s.data[i], data...)
	}
}

func (s *Sections) encodedSize() (n int) {
	for _, data := range s.data {
		if len(data) > 0 {
			n += sectionHeaderLen + len(data)
		}
	}
	return n
}

func (s *Sections) recordVersion() uint16 {
	if s.encodedSize() > 0 {
		return recordVersionSections
	}
	return recordVersion
}

func (s *Sections) appendTo(b []byte) []byte {
	for i, data := range s.data {
		if len(data) > 0 {
			b = append(binary.LittleEndian.AppendUint32(append(b, byte(i+1)), uint32(len(data))), data...)
		}
	}
	return b
}

// sections reads the rest of the record. The result aliases the encoding.
func (c *cursor) sections() (s Sections) {
	for i := range s.data {
		if len(c.Rest) <= sectionHeaderLen || c.Rest[0] != byte(i+1) {
			continue
		}
		header := c.Bytes(sectionHeaderLen)
		if c.Bad {
			break
		}
		s.data[i] = c.Bytes(uint64(binary.LittleEndian.Uint32(header[1:])))
		if len(s.data[i]) == 0 {
			c.Bad = true
		}
	}
	return s
}
