package copytree

import (
	"cmp"
	stderrors "errors"
	"io"
	"math"
	"os"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/client/fileconn"
	"dfs/posixclient"
)

func (c *copier) copyFile(from, to Path, info os.FileInfo) error {
	if c.expectsNew && !isSparse(info) {
		if done, err := c.copyWhole(from, to, info); done {
			return err
		}
	}
	existing, err := to.stat()
	if err == nil && idOf(from, info).same(idOf(to, existing)) {
		return errSameFile(from, to)
	}
	holdsHoles := err != nil || existing.Mode().IsRegular() // a FIFO or a device must get the zeros
	in, err := from.FS.open(from.Name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // it was only read
	out, err := to.FS.open(to.Name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, c.creationMode(info))
	if err != nil {
		return err
	}
	t := transfer{in, out, c.buf, newProgress(c.Messages, info)}
	remote, streams := out.(*posixclient.File)
	switch {
	case holdsHoles && isSparse(info):
		err = t.copySparse()
	case holdsHoles && streams && info.Size() > 2*fileconn.ChunkBytes:
		err = t.copyStream(fileconn.NewStream(remote.StreamTarget(), 0))
	default:
		_, err = t.copyUpTo(math.MaxInt64)
	}
	err = cmp.Or(err, out.Close())
	t.progress.end(err)
	return err
}

func isSparse(info os.FileInfo) bool { return statOf(info).Blocks*512 < info.Size() }

// copyWhole copies a file that is shorter than the buffer to a new name, which takes a cluster one request. If that
// fails for a reason other than an unreachable cluster, it is not done: the copy by single calls then finds the cause.
func (c *copier) copyWhole(from, to Path, info os.FileInfo) (done bool, err error) {
	in, err := from.FS.open(from.Name, os.O_RDONLY, 0)
	if err != nil {
		return true, err
	}
	n, err := io.ReadFull(in, c.buf)
	_ = in.Close() // it was only read
	if !stderrors.Is(err, io.EOF) && !stderrors.Is(err, io.ErrUnexpectedEOF) {
		return isUnreachable(err), err
	}
	err = to.FS.CreateFile(to.Name, c.buf[:n], c.creationMode(info))
	return err == nil || isUnreachable(err), err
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

// copyStream copies all of the source. The limit hides the source's WriteTo, which would not use the buffer.
func (t transfer) copyStream(out *fileconn.Stream) error {
	_, err := io.CopyBuffer(io.MultiWriter(out, t.progress), io.LimitReader(t.in, math.MaxInt64), t.buf)
	return cmp.Or(err, out.Flush())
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
