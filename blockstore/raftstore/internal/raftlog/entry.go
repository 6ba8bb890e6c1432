package raftlog

import (
	"encoding/binary"
	"time"

	"github.com/hashicorp/raft"

	"dfs/internal/base/errors"
)

// An entry in the seglog (the index is the seglog's own):
//
//	0  version u8 = 1        8  term u64
//	1  raft.LogType u8      16  AppendedAt, seconds since 1970 i64
//	2  flags u8             24  and nanoseconds u32
//	3  zero u8              28  extensions, then the data up to the end
//	4  extension bytes u32
//
// Little endian. Flag 1: AppendedAt is the zero time.
const (
	entryVersion   = 1
	entryHeadBytes = 28
	flagZeroTime   = 1
	flagsKnown     = flagZeroTime
)

// AppendEntryHead appends everything of l's encoding that precedes l.Data. The seglog and the append frames share this
// encoding.
func AppendEntryHead(dst []byte, l *raft.Log) []byte {
	flags, sec, nsec := uint8(0), int64(0), uint32(0)
	if l.AppendedAt.IsZero() {
		flags = flagZeroTime
	} else {
		sec, nsec = l.AppendedAt.Unix(), uint32(l.AppendedAt.Nanosecond())
	}
	dst = append(dst, entryVersion, uint8(l.Type), flags, 0)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(l.Extensions)))
	dst = binary.LittleEndian.AppendUint64(dst, l.Term)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(sec))
	dst = binary.LittleEndian.AppendUint32(dst, nsec)
	return append(dst, l.Extensions...)
}

// DecodeEntry decodes the entry at index; out's slices point into b. Errors: KindTooNew, KindCorrupt.
func DecodeEntry(index uint64, b []byte, out *raft.Log) error {
	if len(b) > 0 && b[0] != entryVersion {
		return errors.New(errors.KindTooNew, "log entry %d has version %d, this binary knows %d: use a newer binary",
			index, b[0], entryVersion)
	}
	if len(b) < entryHeadBytes || b[2]&^flagsKnown != 0 || b[3] != 0 {
		return errors.New(errors.KindCorrupt, "log entry %d of %d bytes makes no sense", index, len(b))
	}
	ext := uint64(binary.LittleEndian.Uint32(b[4:]))
	nsec := binary.LittleEndian.Uint32(b[24:])
	if ext > uint64(len(b)-entryHeadBytes) || nsec >= 1e9 {
		return errors.New(errors.KindCorrupt, "log entry %d of %d bytes makes no sense (%d bytes of extensions)",
			index, len(b), ext)
	}
	*out = raft.Log{Index: index, Type: raft.LogType(b[1]), Term: binary.LittleEndian.Uint64(b[8:])}
	if b[2]&flagZeroTime == 0 {
		out.AppendedAt = time.Unix(int64(binary.LittleEndian.Uint64(b[16:])), int64(nsec))
	}
	if ext > 0 {
		out.Extensions = b[entryHeadBytes : entryHeadBytes+ext : entryHeadBytes+ext]
	}
	if data := b[entryHeadBytes+ext:]; len(data) > 0 {
		out.Data = data
	}
	return nil
}
