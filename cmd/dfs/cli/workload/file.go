package workload

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

const (
	BlockBytes = 4096    // the size of a small file and of a random read or write
	pieceBytes = 1 << 20 // the size of a sequential read or write
	stampBytes = 16
)

// noise is the incompressible part of every file's contents.
var noise = sync.OnceValue(func() []byte {
	b := make([]byte, pieceBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
})

// blockNoise returns the contents of a block after its stamp.
func blockNoise(block int64) []byte {
	return noise()[block*BlockBytes%pieceBytes:][stampBytes:BlockBytes]
}

// fill writes into b the contents of the blocks from first on. Each block starts with its number and its version.
func fill(b []byte, first int64, version uint64) {
	for block := first; len(b) > 0; block, b = block+1, b[BlockBytes:] {
		binary.LittleEndian.PutUint64(b, uint64(block))
		binary.LittleEndian.PutUint64(b[8:], version)
		copy(b[stampBytes:], blockNoise(block))
	}
}

// Verify checks that b, which was read from path, holds what fill writes.
func Verify(path string, b []byte, first int64, version uint64) error {
	for block := first; len(b) > 0; block, b = block+1, b[BlockBytes:] {
		if binary.LittleEndian.Uint64(b) != uint64(block) || binary.LittleEndian.Uint64(b[8:]) != version ||
			!bytes.Equal(b[stampBytes:BlockBytes], blockNoise(block)) {
			return fmt.Errorf("%s: the data read differs from the data written", path)
		}
	}
	return nil
}

// open is os.OpenFile without the runtime's poller, whose extra system calls other programs do not make.
func open(path string, flags int) (*os.File, error) {
	var fd int
	err := uninterrupted("open", path, func() (err error) {
		fd, err = unix.Open(path, flags|unix.O_CLOEXEC, 0o644)
		return err
	})
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), path), nil
}

// WithFile opens path, calls use and closes the file. It returns the first error.
func WithFile(path string, flags int, use func(*os.File) error) error {
	f, err := open(path, flags)
	if err != nil {
		return err
	}
	if err := use(f); err != nil {
		_ = f.Close()
		return err
	}
	return f.Close()
}

const createFlags = os.O_RDWR | os.O_CREATE | os.O_TRUNC

func fdatasync(f *os.File) error {
	return uninterrupted("fdatasync", f.Name(), func() error { return unix.Fdatasync(int(f.Fd())) })
}

// uninterrupted repeats a system call on path until no signal interrupts it.
func uninterrupted(op, path string, call func() error) error {
	for {
		err := call()
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EINTR) {
			return &os.PathError{Op: op, Path: path, Err: err}
		}
	}
}

// readBlock reads one block of f into buf and verifies it.
func readBlock(f *os.File, buf []byte, block int64, version uint64) error {
	if _, err := f.ReadAt(buf, block*BlockBytes); err != nil {
		return fmt.Errorf("block %d of %s: %w", block, f.Name(), err)
	}
	return Verify(f.Name(), buf, block, version)
}

// WriteBlock writes a version of one block of f. It overwrites buf.
func WriteBlock(f *os.File, buf []byte, block int64, version uint64) error {
	fill(buf, block, version)
	_, err := f.WriteAt(buf, block*BlockBytes)
	return err
}
