package davd

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"os"
	"path"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/posixclient"
)

// uploadDepth is the number of pieces in flight. Each waits for a commit.
const uploadDepth = 12

// upload is a file that gets its name at Close, unless the request has failed. If the share dies before that, the
// cluster frees the file.
type upload struct {
	unsupported
	q    *request
	path string
	file *posixclient.File
}

var _ io.ReaderFrom = (*upload)(nil)

func (q *request) newUpload(name string, mode os.FileMode) (*upload, error) {
	old, err := q.Files.Stat(name)
	switch {
	case isMissing(err):
		err = nil
	case err == nil && old.IsDir():
		err = syscall.EISDIR
	case err == nil:
		err = q.Files.Access(name, unix.W_OK)
	}
	if err != nil {
		return nil, err
	}
	f, err := q.Files.Open(path.Dir(name), os.O_RDWR|posixclient.OpenTmpfile, mode)
	return &upload{q: q, path: name, file: f}, err
}

// ReadFrom serves the library's io.Copy. Unlike Write, it sees that the source has failed.
func (u *upload) ReadFrom(from io.Reader) (int64, error) {
	w := u.q.buffers.NewWriter(u.file, uploadDepth)
	n, err := io.CopyBuffer(io.NewOffsetWriter(w, 0), struct{ io.Reader }{from}, make([]byte, copyBytes))
	u.q.failure = cmp.Or(u.q.failure, err, w.Flush())
	return n, u.q.failure
}

func (u *upload) Stat() (os.FileInfo, error) {
	stat, err := u.file.Stat()
	u.q.failure = cmp.Or(u.q.failure, err)
	return info{stat}, err
}

func (u *upload) Close() error {
	if u.q.failure == nil {
		u.q.failure = u.publish()
	}
	_ = u.file.Close() // all changes are durable already
	return u.q.failure
}

func (u *upload) publish() error {
	if u.q.http.Method == http.MethodPut { // a mount may have changed the file during the upload
		if err := u.q.checkConditions(); err != nil {
			return err
		}
	}
	switch err := u.file.Link(u.path); {
	case !errors.Is(err, os.ErrExist):
		return err
	case u.q.http.Method == "LOCK":
		return nil
	case !u.q.mayReplace():
		return errChanged
	}
	if err := u.inherit(); err != nil && !isMissing(err) {
		return err
	}
	temporary := nameBeside(u.path)
	if err := u.file.Link(temporary); err != nil {
		return err
	}
	err := u.q.Files.Rename(temporary, u.path)
	if err != nil {
		_ = u.q.Files.Unlink(temporary)
	}
	return err
}

func (q *request) mayReplace() bool {
	return q.http.Header.Get("If-None-Match") != "*" && q.http.Header.Get("Overwrite") != "F"
}

// inherit copies the old file's permissions and user attributes, and its owner and group where that is allowed.
func (u *upload) inherit() error {
	old, err := u.q.Files.Stat(u.path)
	if err != nil {
		return err
	}
	names, err := u.q.Files.Listxattr(u.path)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !strings.HasPrefix(name, "user.") && name != "system.posix_acl_access" {
			continue
		}
		value, err := u.q.Files.Getxattr(u.path, name)
		if err == nil {
			err = u.file.Setxattr(name, value, 0)
		}
		if err != nil {
			return err
		}
	}
	if stat, _ := posixclient.StatOf(old); u.file.Chown(int(stat.UID), int(stat.GID)) != nil {
		_ = u.file.Chown(-1, int(stat.GID))
	}
	return u.file.Chmod(old.Mode().Perm())
}

// nameBeside returns an unused name in the directory of name.
func nameBeside(name string) string { return path.Join(path.Dir(name), ".dfs-webdav-"+rand.Text()) }
