package chain

import (
	"os"
	"strings"

	"dfs/backup"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
)

// mark is a fact about a backup, stored as an empty file beside it. The value is that file's suffix.
type mark string

const (
	// The backup has zeros in place of data that the cluster has lost.
	markIncomplete mark = ".incomplete"
	// A verification has found damage in the file.
	markDamaged mark = ".damaged"
	// fsck's verdict on the backup's snapshot.
	markPassedFsck mark = ".passed-fsck"
	markFailedFsck mark = ".failed-fsck"
)

// of returns the path of the mark of a backup's file.
func (m mark) of(path string) string { return strings.TrimSuffix(path, completeSuffix) + string(m) }

func (m mark) isOn(path string) bool {
	_, err := os.Lstat(m.of(path))
	return err == nil
}

func verdictOf(path string) backup.Verdict {
	switch {
	case markFailedFsck.isOn(path):
		return backup.Failed
	case markPassedFsck.isOn(path):
		return backup.Passed
	}
	return backup.Unchecked
}

// IsMarked reports whether a backup's file is marked as incomplete. A mark that cannot be examined counts.
func IsMarked(path string) bool {
	_, err := os.Lstat(markIncomplete.of(path))
	return !errors.Is(err, errors.KindNotExist) && !errors.Is(err, errors.KindNameTooLong)
}

// ErrIncomplete is the error of a command that has found an incomplete backup in a chain.
func ErrIncomplete(number int) error {
	return errors.New(errors.KindCorrupt, "backup %d is incomplete: it has zeros in place of data that the cluster "+
		"could not read. dfs fsck names the files: %s. Then back up again", number, advice.ForDamagedFiles)
}
