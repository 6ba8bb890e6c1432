package davd

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"syscall"
	"time"

	"dfs/share"
)

// transfer is a COPY or a MOVE.
type transfer struct {
	*request
	isMove, deep, overwrite bool
	mtime                   *time.Time  // for the copy of a single file
	from, to                string      // without symbolic links on the way
	source, old             os.FileInfo // old is nil if the destination is new
}

var errOverlap = refusal{http.StatusForbidden, "the source and the destination overlap"}

func (q *request) transfer() error {
	destination, err := q.destination()
	if err != nil {
		return err
	}
	if err := q.checkRemovable(destination); err != nil {
		return err
	}
	t := &transfer{request: q, isMove: q.http.Method == "MOVE"}
	if err := t.parseHeaders(); err != nil {
		return err
	}
	changes := []change{{path: destination, name: true}}
	if t.isMove {
		changes = append(changes, change{path: q.path, name: true})
	}
	if err := q.begin(changes...); err != nil {
		return err
	}
	if err := t.locate(destination); err != nil {
		return err
	}
	if err := t.checkStamp(); err != nil {
		return err
	}
	switch err := t.runWithLinks(); {
	case errors.Is(err, share.ErrSourceRemains), errors.Is(err, errHalfMoved):
		return refusal{http.StatusConflict, err.Error() +
			"; do not repeat this MOVE, which would replace the destination by the rest, but move those files singly"}
	case errors.Is(err, syscall.EXDEV): // too many names
		return refusal{http.StatusBadGateway, err.Error()}
	case errors.Is(err, os.ErrExist) && !t.overwrite:
		return errChanged
	case err != nil:
		return explainTrash(err)
	}
	if t.isMove {
		q.locks.unlockTree(q.path)
		t.trackMove()
	}
	q.locks.unlockBelow(destination) // its own lock stays, for an editor that saves by renaming
	if t.old == nil {
		q.out.WriteHeader(http.StatusCreated)
	} else {
		q.out.WriteHeader(http.StatusNoContent)
	}
	return nil
}

func (q *request) destination() (string, error) {
	text := q.http.Header.Get("Destination")
	u, err := url.Parse(text)
	if err != nil || u.Path == "" {
		return "", refusal{http.StatusBadRequest, "the header Destination is not valid"}
	}
	name, ok := q.pathOf(u)
	switch {
	case strings.ContainsAny(text, "#?"): // /photos/#1.jpg would replace /photos
		return "", refusal{http.StatusBadRequest, "in the header Destination, write # as %23 and ? as %3F"}
	case !q.isOwnHost(q.http, u):
		return "", refusal{http.StatusBadGateway, "the destination is on another server; if this request came through " +
			"a proxy, start the share with --trusted-proxy " + share.Peer(q.http.RemoteAddr).String()}
	case !ok:
		return "", refusal{http.StatusBadGateway, "the destination is outside this share"}
	}
	if name, err = q.storedDestination(name); err != nil {
		return "", err
	}
	if contains(q.path, name) || contains(name, q.path) {
		return "", errOverlap
	}
	return name, nil
}

func (t *transfer) parseHeaders() (err error) {
	overwrite := strings.ToUpper(cmp.Or(t.http.Header.Get("Overwrite"), "T"))
	if overwrite != "T" && overwrite != "F" {
		return refusal{http.StatusBadRequest, "the header Overwrite must be T or F"}
	}
	t.overwrite = overwrite == "T"
	if t.deep, err = t.isDeep(); err != nil {
		return err
	}
	if !t.isMove {
		t.mtime, err = t.wantedMtime()
	}
	return err
}

// locate finds both ends. If the source is a symbolic link, a MOVE takes the link and a COPY its target.
func (t *transfer) locate(destination string) error {
	if _, err := t.Files.Stat(t.path); err != nil { // a broken link counts as missing
		return err
	}
	target, err := share.RealPath(t.Files, t.path)
	if err != nil {
		return err
	}
	t.from = target
	if t.isMove {
		if t.from, err = resolveParent(t.Files, t.path); err != nil {
			return err
		}
	}
	if t.source, err = t.Files.Lstat(t.from); err != nil {
		return err
	}
	if _, err := t.Files.Stat(path.Dir(destination)); err != nil {
		return inDirectory(err)
	}
	if t.to, err = resolveParent(t.Files, destination); err != nil {
		return inDirectory(err)
	}
	t.old, err = t.Files.Lstat(t.to)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return inDirectory(err)
	}
	switch {
	case t.isMove && t.source.IsDir() && !t.deep:
		return refusal{http.StatusBadRequest, "a MOVE of a directory needs the depth infinity"}
	case t.old == nil:
		return nil
	case !t.overwrite:
		return errChanged
	case contains(t.to, target), contains(t.to, t.from), contains(t.from, t.to), inode(t.old) == inode(t.source):
		return errOverlap
	}
	return nil
}
