package fileconn

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// slowFile takes a second to make a write durable, and has room for a given number of bytes.
type slowFile struct {
	mu   sync.Mutex
	data []byte
	room int
}

func (f *slowFile) WriteInOrder(data []byte, off int64) (int, error) {
	time.Sleep(time.Duration(off / ChunkBytes)) // orders the writes that start together
	defer time.Sleep(time.Second)
	f.mu.Lock()
	defer f.mu.Unlock()
	if off != int64(len(f.data)) {
		return 0, nil
	}
	n := min(len(data), f.room-len(f.data))
	f.data = append(f.data, data[:n]...)
	return n, nil
}

func (f *slowFile) WriteAt(data []byte, off int64) (int, error) {
	n, err := f.WriteInOrder(data, off)
	if n < len(data) {
		err = syscall.ENOSPC
	}
	return n, err
}

func (f *slowFile) Size() (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return int64(len(f.data)), nil
}

func TestStreamOverlapsWrites(t *testing.T) {
	data := make([]byte, 10*ChunkBytes+5)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	for room, want := range map[int]error{len(data): nil, 3 * ChunkBytes: syscall.ENOSPC, len(data) - 1: syscall.ENOSPC} {
		synctest.Test(t, func(t *testing.T) {
			file := &slowFile{data: slices.Clone(data[:7]), room: room}
			stream, start := NewStream(file, 7), time.Now()
			for part := range slices.Chunk(data[7:], 100_000) {
				_, _ = stream.Write(part) // Flush repeats the error
			}
			err := stream.Flush()
			if took := time.Since(start); err != want || took > 5*time.Second || !bytes.Equal(file.data, data[:room]) {
				t.Errorf("with room for %d bytes, the file has %d after %v: %v", room, len(file.data), took, err)
			}
		})
	}
}
