package copytree

import (
	"cmp"
	"io"
	"math"
	"os"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/sys/unix"

	"dfs/internal/errors"
	"dfs/internal/escape"
)

// copyFile skips the look at a target that is expected to be absent. If another program has created the target
// meanwhile, the exclusive create fails and the usual way is taken.
func (c *copier) copyFile(from, to Path, info os.FileInfo) error {
	if c.expectsNew {
		if err := c.copyData(from, to, info, os.O_EXCL, true); !errors.Is(err, errors.KindExist) {
			return err
		}
	}
	existing, err := to.stat()
	if err == nil && idOf(from, info).same(idOf(to, existing)) {
		return errSameFile(from, to)
	}
	holdsHoles := err != nil || existing.Mode().IsRegular() // a FIFO or a device must get the zeros
	return c.copyData(from, to, info, os.O_TRUNC, holdsHoles)
}

func (c *copier) copyData(from, to Path, info os.FileInfo, createFlag int, holdsHoles bool) error {
	in, err := from.FS.open(from.Name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // it was only read
	out, err := to.FS.open(to.Name, os.O_WRONLY|os.O_CREATE|createFlag, c.creationMode(info))
	if err != nil {
		return err
	}
	t := transfer{in, out, c.buf, newProgress(c.Messages, info)}
	if holdsHoles && statOf(info).Blocks*512 < info.Size() {
		err = t.copySparse()
	} else {
		_, err = t.copyUpTo(math.MaxInt64)
	}
	err = cmp.Or(err, out.Close())
	t.progress.end(err)
	return err
}

// transfer copies the contents of one file.
type transfer struct {
	in, out  file
	buf      []byte
	progress progress
}

// copyUpTo copies n bytes between the current offsets, or fewer if the source ends.
func (t transfer) copyUpTo(n int64) (int64, error) {
	return io.CopyBuffer(io.MultiWriter(t.out, t.progress), io.LimitReader(t.in, n), t.buf)
}

// copySparse copies only the ranges that hold data.
func (t transfer) copySparse() error {
	for done := int64(0); ; {
		start, err := t.in.Seek(done, unix.SEEK_DATA)
		switch {
		case errors.Is(err, errors.KindNoDevice): // only a hole follows
			size, err := t.in.Seek(0, io.SeekEnd)
			if err != nil {
				return err
			}
			return t.out.Truncate(size)
		case err != nil && done == 0: // the file system cannot find holes
			_, err := t.copyUpTo(math.MaxInt64)
			return err
		case err != nil:
			return err
		}
		end, err := t.in.Seek(start, unix.SEEK_HOLE)
		if err != nil {
			return err
		}
		for _, f := range []file{t.in, t.out} {
			if _, err := f.Seek(start, io.SeekStart); err != nil {
				return err
			}
		}
		t.progress.add(start - done)
		if n, err := t.copyUpTo(end - start); err != nil || n < end-start {
			return err // a file in sysfs is shorter than its size
		}
		done = end
	}
}

// progress shows how much of a file is copied. The zero value shows nothing. Errors of the bar never fail a copy: the
// library reports one when the file grows meanwhile.
type progress struct{ bar *progressbar.ProgressBar }

func newProgress(messages io.Writer, info os.FileInfo) progress {
	if !escape.IsTerminal(messages) || info.Size() == 0 {
		return progress{}
	}
	return progress{progressbar.DefaultBytes(info.Size(), escape.Name(info.Name()))}
}

func (p progress) add(bytes int64) {
	if p.bar != nil {
		_ = p.bar.Add64(bytes)
	}
}

func (p progress) Write(b []byte) (int, error) {
	p.add(int64(len(b)))
	return len(b), nil
}

// end completes the bar, or leaves it where the copy failed.
func (p progress) end(failure error) {
	switch {
	case p.bar == nil:
	case failure != nil:
		_ = p.bar.Exit()
	default:
		_ = p.bar.Finish()
	}
}
