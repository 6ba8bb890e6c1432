package blockpb

import (
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"dfs/internal/wire/codec"
)

// The messages that carry data encode themselves without copying it (see
// package codec). What is written here is the protobuf encoding of the .proto.

var (
	_ codec.BufferMarshaler   = (*WriteRequest)(nil)
	_ codec.BufferUnmarshaler = (*WriteRequest)(nil)
	_ codec.BufferUnmarshaler = (*RoomyWriteRequest)(nil)
	_ codec.BufferMarshaler   = (*ReadResponse)(nil)
	_ codec.BufferUnmarshaler = (*ReadResponse)(nil)
	_ codec.BufferMarshaler   = (*FetchChunkResponse)(nil)
	_ codec.BufferUnmarshaler = (*FetchChunkResponse)(nil)
)

// MarshalBuffers implements codec.BufferMarshaler.
func (m *WriteRequest) MarshalBuffers() mem.BufferSlice {
	b := make([]byte, 0, 72)
	b = codec.AppendUint(b, 1, m.Writer)
	b = codec.AppendBytes(b, 2, m.Token)
	b = codec.AppendUint(b, 3, m.Epoch)
	b = codec.AppendUint(b, 4, m.Seq)
	if len(m.Record) > 0 {
		b = codec.AppendBytesHead(b, 5, len(m.Record))
	}
	return codec.Join(b, m.Record)
}

// UnmarshalBuffers implements codec.BufferUnmarshaler.
func (m *WriteRequest) UnmarshalBuffers(data mem.BufferSlice) error {
	_, err := m.unmarshal(data, 0)
	return err
}

// RoomyWriteRequest receives a WriteRequest whose record has RoomBytes free before it.
type RoomyWriteRequest struct {
	WriteRequest
	RoomBytes int    // set by who receives
	Room      []byte // those bytes and the record
}

// UnmarshalBuffers implements codec.BufferUnmarshaler.
func (m *RoomyWriteRequest) UnmarshalBuffers(data mem.BufferSlice) (err error) {
	m.Room, err = m.unmarshal(data, m.RoomBytes)
	return err
}

func (m *WriteRequest) unmarshal(data mem.BufferSlice, room int) (buffer []byte, err error) {
	err = codec.Fields(data, func(r *codec.Reader, num protowire.Number, typ protowire.Type) (bool, error) {
		switch num {
		case 1:
			return true, codec.ReadUint(r, typ, &m.Writer)
		case 2:
			return true, codec.ReadBytes(r, typ, &m.Token)
		case 3:
			return true, codec.ReadUint(r, typ, &m.Epoch)
		case 4:
			return true, codec.ReadUint(r, typ, &m.Seq)
		case 5:
			return true, codec.ReadBytesBehind(r, typ, room, &buffer, &m.Record)
		}
		return false, nil
	})
	return buffer, err
}

// MarshalBuffers implements codec.BufferMarshaler.
func (m *ReadResponse) MarshalBuffers() mem.BufferSlice {
	n := 32
	for _, p := range m.Present {
		n += len(p) + 8
	}
	head := codec.AppendUint(make([]byte, 0, n), 1, m.Index)
	head = codec.AppendUint(head, 4, m.Instance)
	for _, p := range m.Present {
		head = append(codec.AppendBytesHead(head, 3, len(p)), p...)
	}
	out := make(mem.BufferSlice, 0, 1+2*len(m.Data))
	for _, d := range m.Data {
		head = codec.AppendBytesHead(head, 2, len(d))
		out = append(out, mem.SliceBuffer(head))
		if len(d) > 0 {
			out = append(out, mem.SliceBuffer(d))
		}
		head = nil
	}
	if len(m.Packed) > 0 {
		return append(out, codec.Join(codec.AppendBytesHead(head, 5, len(m.Packed)), m.Packed)...)
	}
	if len(head) > 0 {
		out = append(out, mem.SliceBuffer(head))
	}
	return out
}

// UnmarshalBuffers implements codec.BufferUnmarshaler.
func (m *ReadResponse) UnmarshalBuffers(data mem.BufferSlice) error {
	return codec.Fields(data, func(r *codec.Reader, num protowire.Number, typ protowire.Type) (bool, error) {
		switch num {
		case 1:
			return true, codec.ReadUint(r, typ, &m.Index)
		case 2:
			m.Data = append(m.Data, nil)
			return true, codec.ReadBytes(r, typ, &m.Data[len(m.Data)-1])
		case 3:
			m.Present = append(m.Present, nil)
			return true, codec.ReadBytes(r, typ, &m.Present[len(m.Present)-1])
		case 4:
			return true, codec.ReadUint(r, typ, &m.Instance)
		case 5:
			return true, codec.ReadBytes(r, typ, &m.Packed)
		}
		return false, nil
	})
}

// MarshalBuffers implements codec.BufferMarshaler.
func (m *FetchChunkResponse) MarshalBuffers() mem.BufferSlice {
	b := make([]byte, 0, 90+len(m.Present)+len(m.Lost)+len(m.Holes))
	b = codec.AppendUint(b, 1, m.LastIndex)
	b = codec.AppendUint(b, 2, m.Applied)
	b = codec.AppendBytes(b, 3, m.Present)
	b = codec.AppendBytes(b, 5, m.Lost)
	b = codec.AppendBytes(b, 6, m.Holes)
	b = codec.AppendUint(b, 7, m.Birth)
	b = codec.AppendUint(b, 8, m.Next)
	b = codec.AppendUint(b, 9, m.LastDeletion)
	b = codec.AppendBytes(b, 10, m.Refs)
	b = codec.AppendUint(b, 11, m.Checksum)
	for _, l := range m.Following {
		encoded := l.MarshalBuffers().Materialize()
		b = append(codec.AppendBytesHead(b, 12, len(encoded)), encoded...)
	}
	if len(m.Data) > 0 {
		b = codec.AppendBytesHead(b, 4, len(m.Data))
	}
	return codec.Join(b, m.Data)
}

// UnmarshalBuffers implements codec.BufferUnmarshaler.
func (m *FetchChunkResponse) UnmarshalBuffers(data mem.BufferSlice) error {
	return codec.Fields(data, func(r *codec.Reader, num protowire.Number, typ protowire.Type) (bool, error) {
		switch num {
		case 1:
			return true, codec.ReadUint(r, typ, &m.LastIndex)
		case 2:
			return true, codec.ReadUint(r, typ, &m.Applied)
		case 3:
			return true, codec.ReadBytes(r, typ, &m.Present)
		case 4:
			return true, codec.ReadBytes(r, typ, &m.Data)
		case 5:
			return true, codec.ReadBytes(r, typ, &m.Lost)
		case 6:
			return true, codec.ReadBytes(r, typ, &m.Holes)
		case 7:
			return true, codec.ReadUint(r, typ, &m.Birth)
		case 8:
			return true, codec.ReadUint(r, typ, &m.Next)
		case 9:
			return true, codec.ReadUint(r, typ, &m.LastDeletion)
		case 10:
			return true, codec.ReadBytes(r, typ, &m.Refs)
		case 11:
			return true, codec.ReadUint(r, typ, &m.Checksum)
		case 12:
			return true, m.readFollowing(r, typ)
		}
		return false, nil
	})
}

// readFollowing leaves a nested layer to the generated code, which bounds the depth of nesting.
func (m *FetchChunkResponse) readFollowing(r *codec.Reader, typ protowire.Type) error {
	var encoded []byte
	if err := codec.ReadBytes(r, typ, &encoded); err != nil {
		return err
	}
	l := new(FetchChunkResponse)
	m.Following = append(m.Following, l)
	return proto.Unmarshal(encoded, l)
}
