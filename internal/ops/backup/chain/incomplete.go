package chain

import (
	"os"
	"sync"

	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// IsMarked reports whether a backup's file is marked as incomplete. A mark that cannot be examined counts.
func IsMarked(path string) bool {
	_, err := os.Lstat(markIncomplete.of(path))
	return !errors.Is(err, errors.KindNotExist) && !errors.Is(err, errors.KindNameTooLong)
}

// ErrIncomplete is the error of a command that has made or found an incomplete backup in a chain.
func ErrIncomplete(number int) error {
	return errors.New(errors.KindCorrupt, "backup %d is incomplete: it has zeros in place of data that the cluster "+
		"could not read. dfs fsck names the files: %s. Then back up again", number, advice.ForDamagedFiles)
}

// skipLog collects a span of each file that one backup skips. It is safe for concurrent use.
type skipLog struct {
	path string // of the finished backup

	mu    sync.Mutex
	spans []wal.Span
}

// add makes the mark durable before the zeros are written, so that it also holds for a resumed backup.
func (l *skipLog) add(span wal.Span) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.spans) == 0 {
		if err := markIncomplete.set(l.path); err != nil {
			return err
		}
	} else if l.spans[len(l.spans)-1].VDisk == span.VDisk {
		return nil
	}
	l.spans = append(l.spans, span)
	return nil
}
