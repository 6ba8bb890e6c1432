package device

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/tests/support/smalldisk"
	"dfs/wal"
)

// A device on a disk on which nothing is free any more is opened again: else nobody could remove anything. The windows that are free
// lie where the checksum file has holes.
func TestOpenOnFullDisk(t *testing.T) {
	dir := smalldisk.New(t, "32m")
	d := mustOpen(t, filepath.Join(dir, "dev"), nil)
	for v := range uint64(1000) { // of the 1024 large windows that the files have room for
		mustApply(t, d, whole(v, 300, 1, 9))
	}
	mustCheckpoint(t, d, "")
	d.Close()
	if err := os.Truncate(filepath.Join(d.status.Dir, lockName), 0); err != nil { // as a loss of power may leave it
		t.Fatal(err)
	}
	smalldisk.Fill(t, dir)
	d, err := Open(d.status.Dir, testOptions(nil))
	if err != nil {
		t.Fatal("on a full disk:", err)
	}
	defer d.Close()
	mustApply(t, d, &wal.Record{Trims: []wal.Span{{VDisk: 1, Count: 1 << 40}}})
	if data, bad := mustRead(t, d, 2, 300, 1); len(bad) > 0 || data[0] != 9 {
		t.Error(data[0], bad)
	}
}

// A copy whose content just fits on the disk ends: what comes last needs no space of its own.
func TestCopyEndsOnFullDisk(t *testing.T) {
	dir := smalldisk.New(t, "32m")
	d := mustOpen(t, filepath.Join(dir, "dev"), nil)
	defer d.Close()
	in := blockstore.ChunkData{ChunkInfo: blockstore.ChunkInfo{ChunkID: geom.ChunkOf(7, 0), LastIndex: 5}, Present: []byte{1, 0}, Data: bytes.Repeat([]byte{9}, blockSize)}
	if err := d.PutChunk(in); err != nil {
		t.Fatal(err)
	}
	smalldisk.Fill(t, dir)
	if err := d.ResetTo(5, []byte("meta")); err != nil {
		t.Fatal("on a full disk:", err)
	}
	if data, bad := mustRead(t, d, 7, 0, 1); len(bad) > 0 || data[0] != 9 {
		t.Error(data[0], bad)
	}
}
