package workload

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

func largeFileRows() Group {
	return Group{
		{Name: "write", Title: "write a large file in order + fsync", Unit: MBPerSecond, Run: writeLarge},
		{Name: "read", Title: "read the large file in order", Unit: MBPerSecond, Cold: true, Needs: "write", Run: readLarge},
		{Name: "randread", Title: "random 4 KiB reads", Unit: OpsPerSecond, Cold: true, Needs: "write", Run: readRandom},
		{Name: "randrw", Title: "random 4 KiB I/O, 90% reads", Unit: OpsPerSecond, Needs: "write", Run: mixRandom},
	}
}

const largeName = "large"

func (t *Trial) largePath() string { return filepath.Join(t.Dir, largeName) }

// WriteFile writes size bytes to a new file in pieces of 1 MiB, and fsyncs the file.
func WriteFile(ctx context.Context, path string, size int64) error {
	return WithFile(path, createFlags, func(f *os.File) error {
		if err := writePieces(ctx, f, size); err != nil {
			return err
		}
		return f.Sync()
	})
}

// ReadFile reads and verifies a file that WriteFile has written.
func ReadFile(ctx context.Context, path string, size int64) error {
	return WithFile(path, os.O_RDONLY, func(f *os.File) error { return readPieces(ctx, f, size) })
}

func writePieces(ctx context.Context, f *os.File, size int64) error {
	piece := make([]byte, pieceBytes)
	for offset := int64(0); offset < size && ctx.Err() == nil; offset += pieceBytes {
		fill(piece, offset/BlockBytes, 0)
		if _, err := f.Write(piece); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func readPieces(ctx context.Context, f *os.File, size int64) error {
	piece := make([]byte, pieceBytes)
	for offset := int64(0); offset < size && ctx.Err() == nil; offset += pieceBytes {
		if _, err := io.ReadFull(f, piece); err != nil {
			return fmt.Errorf("offset %d of %s: %w", offset, f.Name(), err)
		}
		if err := Verify(f.Name(), piece, offset/BlockBytes, 0); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// writeLarge does not start a write that would fill the file system, which others may be using.
func writeLarge(t *Trial) (float64, error) {
	var space unix.Statfs_t
	if err := unix.Statfs(t.Dir, &space); err == nil && space.Blocks > 0 {
		if free := int64(space.Bavail) * space.Bsize; free < t.LargeBytes+t.LargeBytes/8 {
			return 0, fmt.Errorf("not enough space for a file of %d MiB: %d MiB are free", t.LargeBytes>>20, free>>20)
		}
	}
	seconds, err := t.TimeDurable(func() error { return WriteFile(t.Context, t.largePath(), t.LargeBytes) })
	return float64(t.LargeBytes) / 1e6 / seconds, err
}

func readLarge(t *Trial) (float64, error) {
	seconds, err := t.Time(func() error { return ReadFile(t.Context, t.largePath(), t.LargeBytes) })
	return float64(t.LargeBytes) / 1e6 / seconds, err
}

// readRandom reads no block twice. It ends early after an eighth of the blocks, so that a small file stays cold.
func readRandom(t *Trial) (float64, error) {
	blocks := rand.New(rand.NewPCG(1, 1)).Perm(int(t.LargeBytes / BlockBytes))
	blocks = blocks[:len(blocks)/8]
	buf, reads := make([]byte, BlockBytes), 0
	seconds, err := t.Time(func() error {
		return WithFile(t.largePath(), os.O_RDONLY, func(f *os.File) (err error) {
			reads, err = t.repeatUpTo(len(blocks), func(i int) error { return readBlock(f, buf, int64(blocks[i]), 0) })
			return err
		})
	})
	return float64(reads) / seconds, err
}

// mixRandom works like a database that has been running for a while. It cuts the large file to half its size and
// reads it once before the timed part.
func mixRandom(t *Trial) (rate float64, err error) {
	size := t.LargeBytes / 2
	err = WithFile(t.largePath(), os.O_RDWR, func(f *os.File) error {
		if err := f.Truncate(size); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
		if err := readPieces(t.Context, f, size); err != nil {
			return err
		}
		versions, buf := make([]uint64, size/BlockBytes), make([]byte, BlockBytes)
		random, ops := rand.New(rand.NewPCG(2, 2)), 0
		seconds, err := t.Time(func() (err error) {
			ops, err = t.Repeat(func(int) error {
				block := random.Int64N(int64(len(versions)))
				if random.IntN(10) > 0 {
					return readBlock(f, buf, block, versions[block])
				}
				versions[block]++
				return WriteBlock(f, buf, block, versions[block])
			})
			if err != nil {
				return err
			}
			return f.Sync()
		})
		rate = float64(ops) / seconds
		return err
	})
	return rate, err
}
