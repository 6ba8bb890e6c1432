package zeroed

import (
	"errors"
	"time"
)

// ErrPoolLacksData is in the error of a file server's read of lost pooled data. Its kind is that of any other EIO.
var ErrPoolLacksData = errors.New("the pool lacks data")

// Refill is one step of putting lost data back into a file.
type Refill struct {
	Ino uint64
	// Ctime is the one that the file had when the caller found Data to be right. Each change by a program raises it.
	Ctime time.Time
	Block uint64 // the first one
	Data  []byte // whole blocks of one piece, which begin below the file's size
	// Mtime replaces the one that a repair has set. It may be nil.
	Mtime *time.Time
}
