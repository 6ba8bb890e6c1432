// Package archive is the format of one backup: the blocks of a snapshot, or the changes between two snapshots.
//
//	header | frame | frame | … | index
//
// A frame holds extents, compressed with zstd and optionally encrypted with age. Frames ascend by block address, and
// each can be decoded alone. So an archive can be written to a pipe, and read at any address through the index.
//
// The header, the heads of frames and the index are never encrypted, and all stored bytes are under a CRC32C. An
// archive can therefore be listed and checked for damage without a key.
//
// Integers are little-endian. Decoders return KindForeign, KindTooNew or KindCorrupt, and allocate at most a few MiB
// whatever their input.
package archive
