package chain

import (
	"os"
	"path/filepath"
	"strings"
	"sync"

	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/wal"
)

// A backup in a chain is incomplete if it has zeros in place of data that the cluster has lost. An empty file beside it
// says so. Such a backup is no base, and does not count in a prune.
const incompleteSuffix = ".incomplete"

// markOf returns the path of the mark of a backup's file.
func markOf(path string) string { return strings.TrimSuffix(path, completeSuffix) + incompleteSuffix }

// IsMarked reports whether a backup's file is marked as incomplete. A mark that cannot be examined counts.
func IsMarked(path string) bool {
	_, err := os.Lstat(markOf(path))
	return !errors.Is(err, errors.KindNotExist) && !errors.Is(err, errors.KindNameTooLong)
}

func removeMark(path string) error {
	if err := os.Remove(markOf(path)); !errors.Is(err, errors.KindNotExist) {
		return err
	}
	return nil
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
		if err := durable.WriteFile(filepath.Dir(l.path), filepath.Base(markOf(l.path)), nil); err != nil {
			return err
		}
	} else if l.spans[len(l.spans)-1].VDisk == span.VDisk {
		return nil
	}
	l.spans = append(l.spans, span)
	return nil
}
