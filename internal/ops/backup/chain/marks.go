package chain

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/ops/backup"
)

// mark is a fact about a backup, stored as an empty file beside it. The value is that file's suffix.
type mark string

const (
	// The backup has zeros in place of data that the cluster has lost. It is no base, and does not count in a prune.
	markIncomplete mark = ".incomplete"
	// A verification has found damage in the file. Neither it nor a backup that needs it is a base.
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

func (m mark) set(path string) error {
	return durable.WriteFile(filepath.Dir(path), filepath.Base(m.of(path)), nil)
}

func (m mark) remove(path string) error {
	if err := os.Remove(m.of(path)); !errors.Is(err, errors.KindNotExist) {
		return err
	}
	return nil
}

func removeMarks(path string) error {
	for _, m := range []mark{markIncomplete, markDamaged, markPassedFsck, markFailedFsck} {
		if err := m.remove(path); err != nil {
			return err
		}
	}
	return nil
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

func setVerdict(path string, v backup.Verdict) error {
	switch v {
	case backup.Passed:
		return markPassedFsck.set(path)
	case backup.Failed:
		return markFailedFsck.set(path)
	}
	return nil
}

// lastPassed is the argument of backup.Cluster.Judge.
func (l *Listing) lastPassed() (taken time.Time) {
	for _, e := range l.Entries {
		switch e.Verdict {
		case backup.Passed:
			taken = e.Header.Snapshot.Time()
		case backup.Failed:
			taken = time.Time{}
		}
	}
	return taken
}
