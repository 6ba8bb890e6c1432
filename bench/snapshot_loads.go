package main

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

const blockBytes = 4096

// startSingle starts a plain cluster on loopback with no mount. The caller must stop the farm, even after an error.
func startSingle(c config, name string) (*farm, error) {
	f := &farm{c: c, dir: filepath.Join(c.dir, name), host: "127.0.0.1"}
	if err := os.MkdirAll(f.dir, 0o755); err != nil {
		return f, err
	}
	return f, f.startPlainNodes()
}

// operatorArgs completes the arguments of a dfs command for this plain cluster.
func (f *farm) operatorArgs(args ...string) []string {
	return append(args, "--cluster", strings.Join(f.addrs, ","))
}

// dropCaches mounts the first mount anew. The nodes keep their caches.
func (f *farm) dropCaches() error {
	if err := f.unmount(f.mounts[0]); err != nil {
		return err
	}
	return f.remount(f.mounts[0])
}

// writeInPlace writes size bytes that do not compress over the start of a file, and fsyncs it.
func writeInPlace(path string, size int64) (time.Duration, error) {
	source := make([]byte, 32*mebi) // larger than zstd's window
	_, _ = rand.NewChaCha8([32]byte{}).Read(source)
	start := time.Now()
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	for done := int64(0); done < size; done += mebi {
		if _, err := f.Write(source[done%int64(len(source)):][:min(mebi, size-done)]); err != nil {
			return 0, err
		}
	}
	err = f.Sync()
	return time.Since(start), err
}

// readWhole reads a file of a known size in pieces of 1 MiB.
func readWhole(path string, size int64) (time.Duration, error) {
	start := time.Now()
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	// The wrappers hide ReadFrom and WriteTo, which would ignore the buffer.
	n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{f}, make([]byte, mebi))
	if err == nil && n != size {
		err = fmt.Errorf("%s has %d bytes, want %d", path, n, size)
	}
	return time.Since(start), err
}

// scatter overwrites blocks of a file at random places. Equal seeds give equal places.
type scatter struct {
	file   *os.File
	blocks int64
	rng    *rand.Rand
	block  [blockBytes]byte
}

// withScatter calls use with a scatter for the file at path, and then fsyncs the file.
func withScatter(path string, seed uint64, use func(*scatter) error) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	s := &scatter{file: f, blocks: info.Size() / blockBytes, rng: rand.New(rand.NewPCG(seed, 0))}
	_, _ = rand.NewChaCha8([32]byte{1}).Read(s.block[:])
	return cmp.Or(use(s), f.Sync())
}

func (s *scatter) writeBlock(n int64) error {
	_, err := s.file.WriteAt(s.block[:], n*blockBytes)
	return err
}

// writeShare overwrites one block in every so many, each at most once.
func (s *scatter) writeShare(oneIn int64) error {
	for _, n := range s.rng.Perm(int(s.blocks))[:max(1, s.blocks/oneIn)] {
		if err := s.writeBlock(int64(n)); err != nil {
			return err
		}
	}
	return nil
}

// syncedWrite times one write with its fdatasync.
func (s *scatter) syncedWrite() (time.Duration, error) {
	start := time.Now()
	err := cmp.Or(s.writeBlock(s.rng.Int64N(s.blocks)), syscall.Fdatasync(int(s.file.Fd())))
	return time.Since(start), err
}

// slowestDuring returns the slowest synced write of those that are made while work runs.
func (s *scatter) slowestDuring(work func() error) (slowest time.Duration, _ error) {
	done := make(chan error, 1)
	go func() { done <- work() }()
	for {
		took, err := s.syncedWrite()
		if err != nil {
			return 0, cmp.Or(err, <-done)
		}
		slowest = max(slowest, took)
		select {
		case err := <-done:
			return slowest, err
		default:
		}
	}
}
