package setup

import (
	"cmp"
	"context"
	stderrors "errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/space/diskspace"
)

const (
	copyBufferBytes = 1 << 20
	// A file may have so many unreadable pages. With more, its disk is failing as a whole.
	badPagesMax, pageBytes = 256, 4096
)

// allocatedBytes returns the space that some entries of dir take. It leaves out what it cannot read.
func allocatedBytes(dir string, names []string) (bytes uint64) {
	for _, name := range names {
		_ = filepath.Walk(filepath.Join(dir, name), func(_ string, info fs.FileInfo, err error) error {
			if err == nil {
				bytes += uint64(info.Sys().(*syscall.Stat_t).Blocks) * 512
			}
			return nil
		})
	}
	return bytes
}

// copyEntries copies the entries of a directory into another, with their holes, and makes the copies durable. If names
// is not nil, it copies only those.
func copyEntries(ctx context.Context, from, to string, names []string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		source, target := filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())
		switch {
		case names != nil && !slices.Contains(names, entry.Name()):
		case entry.IsDir():
			if err = os.Mkdir(target, 0o700); err == nil {
				_ = diskspace.DisableCopyOnWrite(target) // it works only before the files exist; the node warns of a failure
				err = copyEntries(ctx, source, target, nil)
			}
		case entry.Type().IsRegular():
			err = copyFile(ctx, source, target)
		default:
			err = errors.New(errors.KindInvalid, "%s is neither a file nor a directory", escape.ShellWord(source))
		}
		if err != nil {
			return err
		}
	}
	return durable.SyncDir(to)
}

func copyFile(ctx context.Context, from, to string) error {
	in, err := os.OpenFile(from, os.O_RDONLY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // it was only read
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return cmp.Or(copyData(ctx, in, out), out.Sync(), out.Close())
}

// copyData copies the ranges of a file that are no holes.
func copyData(ctx context.Context, in, out *os.File) error {
	info, err := in.Stat()
	if err != nil {
		return err
	}
	buffer := make([]byte, min(info.Size(), copyBufferBytes))
	source := skippingReader{file: in}
	for at, end := int64(0), int64(0); ctx.Err() == nil; {
		if at == end {
			at, err = in.Seek(end, unix.SEEK_DATA)
			if stderrors.Is(err, unix.ENXIO) { // only a hole follows
				return out.Truncate(info.Size())
			} else if err != nil {
				return err
			}
			if end, err = in.Seek(at, unix.SEEK_HOLE); err != nil {
				return err
			}
		}
		part := buffer[:min(end-at, int64(len(buffer)))]
		if err := source.read(part, at); err != nil {
			return err
		}
		if _, err := out.WriteAt(part, at); err != nil {
			return err
		}
		at += int64(len(part))
	}
	return ctx.Err()
}

// skippingReader reads zeros in place of a bad sector. All of a store has checksums, which then show what is lost.
type skippingReader struct {
	file     io.ReaderAt
	badPages int
}

func (r *skippingReader) read(p []byte, at int64) error {
	_, err := r.file.ReadAt(p, at)
	if !stderrors.Is(err, unix.EIO) || r.badPages == badPagesMax {
		return err
	}
	if len(p) <= pageBytes {
		r.badPages++
		clear(p)
		return nil
	}
	for page := range slices.Chunk(p, pageBytes) {
		if err := r.read(page, at); err != nil {
			return err
		}
		at += pageBytes
	}
	return nil
}
