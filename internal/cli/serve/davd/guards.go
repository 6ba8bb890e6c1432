package davd

import (
	"os"
	"path"

	"golang.org/x/sys/unix"
)

// The checks that keep accounts apart where the table of locks, and not the cluster, would decide.

// checkReach keeps an account's change of a name that it cannot reach away from the table of locks. The reply would
// show whether another account has locked that name.
func (q *request) checkReach(name string) error {
	if !q.user.IsAccount() {
		return nil
	}
	if _, err := q.Files.Lstat(name); !isMissing(err) {
		return err
	}
	return nil
}

// checkWritable refuses an account that may not change name.
func (q *request) checkWritable(name string) error {
	if !q.user.IsAccount() {
		return nil
	}
	return q.Files.Access(name, unix.W_OK)
}

// checkRemovable refuses to empty a home or the shared folder on the way to a removal that must fail.
func (q *request) checkRemovable(stat os.FileInfo) error {
	if !stat.IsDir() {
		return nil
	}
	return q.checkWritable(path.Dir(q.path))
}
