package davd

import (
	"errors"
	"io"
	"net/http"
	"os"
	"syscall"
	"time"

	"dfs/share"
)

const copyBytes = 256 << 10

// refusal is an error with its HTTP status.
type refusal struct {
	status int
	text   string
}

func (r refusal) Error() string { return r.text }

var statusOfErrno = map[syscall.Errno]int{
	syscall.ENOENT: http.StatusNotFound, syscall.ENOTDIR: http.StatusNotFound, syscall.ELOOP: http.StatusNotFound,
	syscall.EACCES: http.StatusForbidden, syscall.EPERM: http.StatusForbidden, syscall.EROFS: http.StatusForbidden,
	syscall.ENXIO: http.StatusForbidden, syscall.EBUSY: http.StatusForbidden,
	syscall.ENOSPC: http.StatusInsufficientStorage, syscall.EDQUOT: http.StatusInsufficientStorage,
	syscall.EINVAL: http.StatusBadRequest, syscall.ENAMETOOLONG: http.StatusBadRequest,
	syscall.EISDIR: http.StatusMethodNotAllowed, syscall.EEXIST: http.StatusMethodNotAllowed,
	syscall.ENOTEMPTY: http.StatusConflict, syscall.EXDEV: http.StatusBadGateway,
	syscall.EFBIG: http.StatusRequestEntityTooLarge,
}

func explain(err error) (status int, text string) {
	if r, ok := errors.AsType[refusal](err); ok {
		return r.status, r.text
	}
	for no, status := range statusOfErrno {
		if errors.Is(err, no) {
			return status, no.Error()
		}
	}
	return http.StatusServiceUnavailable, "the cluster did not complete the request; see the share's log"
}

func isMissing(err error) bool {
	status, _ := explain(err)
	return status == http.StatusNotFound
}

// hasUnknownOutcome tells a failure of the cluster from a refusal.
func hasUnknownOutcome(err error) bool {
	status, _ := explain(err)
	return status == http.StatusServiceUnavailable
}

// changedIfTaken translates the error of a rename that may replace nothing.
func changedIfTaken(err error) error {
	if errors.Is(err, os.ErrExist) {
		return errChanged
	}
	return err
}

// unless drops an error that is the harmless one.
func unless(harmless, err error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}

// unlessHidden drops the error of an entry that has vanished, or that the share may not read.
func unlessHidden(err error) error {
	if isMissing(err) || errors.Is(err, os.ErrPermission) {
		return nil
	}
	return err
}

// inDirectory translates the error of making a name.
func inDirectory(err error) error {
	if isMissing(err) {
		return refusal{http.StatusConflict, "the directory for the new name does not exist"}
	}
	return err
}

// response is a reply that may take any time while it makes progress.
type response struct {
	http.ResponseWriter
	control *http.ResponseController
	started bool
}

func (r *response) extendDeadline() { _ = r.control.SetWriteDeadline(time.Now().Add(share.SilenceMax)) }

func (r *response) Write(p []byte) (int, error) {
	r.started = true
	r.extendDeadline()
	return r.ResponseWriter.Write(p)
}

func (r *response) ReadFrom(from io.Reader) (int64, error) {
	return io.CopyBuffer(struct{ io.Writer }{r}, from, make([]byte, copyBytes))
}
