package davd

import (
	"context"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"

	"dfs/share/davd/page"
)

var readMethods = []string{http.MethodGet, http.MethodHead, http.MethodOptions, "PROPFIND"}

// request is one authenticated request. It serves WebDAV's methods itself, and hands the page's queries to their jobs.
type request struct {
	*Server
	*exchange
	body    []byte   // except for a PUT or a POST
	changes []change // what begin has reserved
}

func (q *request) serve() (err error) {
	name, ok := q.pathOf(q.http.URL)
	handle := q.handler()
	switch {
	case !ok:
		return refusal{http.StatusNotFound, "this share is at " + q.href("/", true) + "; a proxy must not remove that prefix"}
	case q.ReadOnly && !slices.Contains(readMethods, q.http.Method) && !q.posts("select"): // which changes no file
		return refusal{http.StatusForbidden, "this share is read-only"}
	case handle == nil:
		return refusal{http.StatusMethodNotAllowed, "this method is not supported; upload with PUT"}
	}
	q.sentPath = name
	if q.path, err = q.storedTarget(name); err != nil {
		return err
	}
	if !q.streamsBody() && q.body == nil { // a request that starts over has its body
		if q.body, err = q.readContent(xmlBytesMax, "the request's body is larger than 64 KiB"); err != nil {
			return err
		}
	}
	if err := q.checkPath(); err != nil {
		return err
	}
	defer func() { q.locks.end(q.changes) }()
	return handle()
}

var methods = map[string]func(*request) error{
	http.MethodGet: (*request).get, http.MethodHead: (*request).get, http.MethodOptions: (*request).options,
	http.MethodPut: (*request).put, http.MethodDelete: (*request).delete, "MKCOL": (*request).mkcol,
	"PROPFIND": (*request).propfind, "PROPPATCH": (*request).proppatch,
	"COPY": (*request).transfer, "MOVE": (*request).transfer,
	"LOCK": (*request).lock, "UNLOCK": (*request).unlock,
}

// handler returns nil for an unknown method.
func (q *request) handler() func() error {
	if handle := q.pageHandler(); handle != nil {
		return handle
	}
	if handle := methods[q.http.Method]; handle != nil {
		return func() error { return handle(q) }
	}
	return nil
}

func (q *request) streamsBody() bool {
	return q.http.Method == http.MethodPut || q.http.Method == http.MethodPost
}

// isDeep reads the header Depth of a request that allows 0 and infinity.
func (q *request) isDeep() (bool, error) {
	switch strings.ToLower(q.http.Header.Get("Depth")) {
	case "", "infinity":
		return true, nil
	case "0":
		return false, nil
	}
	return false, refusal{http.StatusBadRequest, "the header Depth must be 0 or infinity"}
}

func (q *request) options() error {
	stat, err := q.statIfExists(q.path)
	if err != nil {
		return err
	}
	allowed := "OPTIONS, LOCK, GET, HEAD, DELETE, PROPPATCH, COPY, MOVE, UNLOCK, PROPFIND"
	if stat == nil {
		allowed = "OPTIONS, LOCK, PUT, MKCOL"
	} else if !stat.IsDir() {
		allowed += ", PUT"
	}
	q.out.Header().Set("Allow", allowed)
	q.out.Header().Set("DAV", "1, 2")
	q.out.Header().Set("MS-Author-Via", "DAV")
	return nil
}

func (q *request) mkcol() error {
	if len(q.body) > 0 {
		return refusal{http.StatusUnsupportedMediaType, "a MKCOL must have no body"}
	}
	// Parallel uploads all make their directory. The later ones expect 405, whatever is locked inside it.
	if stat, _ := q.statIfExists(q.path); stat != nil {
		return refusal{http.StatusMethodNotAllowed, "the name exists"}
	}
	if err := q.begin(change{path: q.path, name: true, concurrent: true}); err != nil {
		return err
	}
	err := q.withRoom(q.path, func() error { return q.Files.Mkdir(q.path, 0o777) })
	return q.sendStatus(http.StatusCreated, inDirectory(err))
}

func (q *request) delete() error {
	if q.path == "/" || strings.Contains(q.http.RequestURI, "#") {
		return refusal{http.StatusForbidden, "the share itself or a fragment cannot be deleted"}
	}
	if err := q.begin(change{path: q.path, name: true}); err != nil {
		return err
	}
	_, err := q.Files.Stat(q.path)
	if isConfirmed := q.http.URL.Query().Has("forever"); err == nil && isConfirmed {
		err = q.Files.RemoveAll(q.path)
	} else if err == nil {
		err = explainTrash(q.keeper().RemoveAll(context.WithoutCancel(q.http.Context()), q.path, q.path))
	}
	if err == nil || isMissing(err) { // a mount may have removed a locked file
		q.locks.unlockTree(q.path)
	}
	return q.sendStatus(http.StatusNoContent, err)
}

func (q *request) get() error {
	f, err := q.Files.Open(q.path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	stat, err := f.Stat()
	if err != nil {
		return err
	}
	if stat.IsDir() && q.user.IsAccount() {
		page.Serve(q.out, http.StatusOK, q.Prefix)
		return nil
	}
	if stat.IsDir() {
		return q.showListing()
	}
	content := q.buffers.NewReader(f, stat.Size())
	defer content.Discard()
	if strings.Contains(q.http.Header.Get("Range"), ",") { // ServeContent would read from a goroutine that outlives it
		q.http.Header.Del("Range")
	}
	q.out.Header().Set("ETag", etag(stat))
	q.out.Header().Set("Content-Type", contentType(q.path))
	q.out.Header().Set("Content-Disposition", "attachment")
	http.ServeContent(q.out, q.http, "", httpModTime(stat), io.NewSectionReader(content, 0, stat.Size()))
	return nil
}
