package loglimit

import (
	"fmt"
	"io"
	"os"
	"sync"
)

// FileBytesMax is the size from which a File starts anew.
const FileBytesMax = 8 << 20

// File bounds a log that is open for appending. It copies a full log to NAME.1 and empties it, because other processes
// share the descriptor. Anything but a regular file is only written to. It is safe for concurrent use.
type File struct {
	To *os.File
	mu sync.Mutex
}

// Write implements io.Writer.
func (f *File) Write(line []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if info, err := f.To.Stat(); err == nil && info.Mode().IsRegular() && info.Size() >= FileBytesMax {
		_ = f.copyEnd(info) // on a full disk, the new lines matter more
		_ = f.To.Truncate(0)
	}
	return f.To.Write(line)
}

// copyEnd copies the log, or the end of one that has grown without a bound.
func (f *File) copyEnd(info os.FileInfo) error {
	name, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", f.To.Fd()))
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
