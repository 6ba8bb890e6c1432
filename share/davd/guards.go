package davd

import (
	"net/http"
	"path"
	"slices"

	"golang.org/x/sys/unix"
)

// The nodes check permissions, but all accounts share the table of WebDAV locks. These checks run before a request
// reaches that table, or begins a removal that it could not finish.

// checkPath runs before a request's handler.
func (q *request) checkPath() error {
	switch method := q.http.Method; {
	case method == http.MethodDelete, method == "MOVE", method == "LOCK": // one lock must not cover the whole shared folder
		return q.checkRemovable(q.path)
	case method == http.MethodPut, slices.Contains(readMethods, method): // a PUT begins with a lookup of its own
		return nil
	}
	return q.checkReach(q.path)
}

// checkReach refuses a name that the account cannot look up. Otherwise a 423 would reveal that another account has
// locked the name.
func (q *request) checkReach(name string) error {
	if !q.user.IsAccount() {
		return nil
	}
	_, err := ifExists(q.Files.Lstat(name))
	return err
}

// checkRemovable is checkReach for a name that is to be removed or replaced. It also refuses a home and the shared
// folder, which a COPY or MOVE would empty because it cannot remove them.
func (q *request) checkRemovable(name string) error {
	if !q.user.IsAccount() {
		return nil
	}
	stat, err := ifExists(q.Files.Lstat(name))
	if err != nil || stat == nil || !stat.IsDir() {
		return err
	}
	return q.checkWritable(path.Dir(name))
}

// checkWritable refuses an account that may not change name.
func (q *request) checkWritable(name string) error {
	if !q.user.IsAccount() {
		return nil
	}
	return q.Files.Access(name, unix.W_OK)
}
