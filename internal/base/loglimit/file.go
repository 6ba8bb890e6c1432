package loglimit

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
)

// FileBytesMax is the size from which a File starts anew.
const FileBytesMax = 8 << 20

// keptBytesMax is what stays of a log that cannot be copied. The room that this leaves spaces out the next tries.
const keptBytesMax = FileBytesMax - 1<<20

// File bounds a log that is open for appending. It copies a full log to NAME.1 and empties it, because other processes
// share the descriptor. If the copy fails, the log keeps its newest lines. Anything but a regular file is only written
// to. It is safe for concurrent use.
type File struct {
	To  *os.File
	Log *slog.Logger // reports dropped lines; it must write to To directly, and not through this File

	mu sync.Mutex
}

// Write implements io.Writer.
func (f *File) Write(line []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if info, err := f.To.Stat(); err == nil && info.Mode().IsRegular() && info.Size() >= FileBytesMax {
		f.rotate(info)
	}
	return f.To.Write(line)
}

func (f *File) rotate(info os.FileInfo) {
	failure := f.copyEnd(info)
	if failure == nil {
		_ = f.To.Truncate(0) // the next line tries again
		return
	}
	lines := f.newestLines(info.Size())
	if f.To.Truncate(0) != nil {
		return
	}
	kept, _ := f.To.Write(lines) // they fit on a full disk, unless another program has just taken their room
	f.Log.Error("the log is full and cannot be copied, so its oldest lines are dropped",
		"bytes", info.Size()-int64(kept), "cause", failure)
}

// procPath leads to the log, even if that was renamed or removed.
func (f *File) procPath() string { return fmt.Sprintf("/proc/self/fd/%d", f.To.Fd()) }

// newestLines returns the lines that begin in the last keptBytesMax of a full log, as far as they can be read.
func (f *File) newestLines(size int64) []byte {
	from, err := os.Open(f.procPath())
	if err != nil {
		return nil
	}
	defer from.Close()
	end := make([]byte, keptBytesMax)
	n, _ := from.ReadAt(end, size-keptBytesMax)
	_, lines, _ := bytes.Cut(end[:n], []byte("\n"))
	return lines
}

// copyEnd copies the log, or the end of one that has grown without a bound.
func (f *File) copyEnd(info os.FileInfo) error {
	name, err := os.Readlink(f.procPath())
	if err != nil {
		return err
	}
	from, err := os.Open(name)
	if err != nil {
		return err
	}
	defer from.Close()
	_ = os.Remove(name + ".1") // if it stays, O_EXCL reports that
	to, err := os.OpenFile(name+".1", os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	defer to.Close()
	length := min(info.Size(), 2*FileBytesMax)
	_, err = io.Copy(to, io.NewSectionReader(from, info.Size()-length, length))
	return err
}
