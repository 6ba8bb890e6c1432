package davd

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/webdav"
)

const (
	xmlBytesMax    = 64 << 10
	lockSecondsMax = 3600
)

var (
	readMethods = []string{http.MethodGet, http.MethodHead, http.MethodOptions, "PROPFIND"}
	errChanged  = refusal{http.StatusPreconditionFailed, "the file is not in the state that the request expects"}
)

// request is one authenticated request, and the webdav.FileSystem on which the library serves it.
type request struct {
	*Server
	http *http.Request
	path string

	listed     map[string]info // what a PROPFIND has fetched, by path
	entries    []os.FileInfo   // of the directory of a PROPFIND
	wantsQuota bool
	transfer   transfer
	failure    error // the first error for which the library has no fitting status
}

func (q *request) serve(w http.ResponseWriter) error {
	method := q.http.Method
	if !slices.Contains(readMethods, method) {
		if q.ReadOnly {
			return refusal{http.StatusForbidden, "this share is read-only"}
		}
		if err := q.checkConditions(); err != nil {
			return err
		}
	}
	if method == http.MethodGet || method == http.MethodHead {
		return q.get(w)
	}
	if err := q.prepare(); err != nil {
		return err
	}
	if method == "MKCOL" { // parallel uploads all make their directory, and the library would reply 423 to the later ones
		q.making.Lock()
		defer q.making.Unlock()
	}
	held := &heldResponse{ResponseWriter: w}
	(&webdav.Handler{FileSystem: q, LockSystem: q.locks}).ServeHTTP(held, q.http)
	if held.status >= http.StatusBadRequest {
		_ = q.note(refusal{held.status, webdav.StatusText(held.status)})
	}
	if err := cmp.Or(q.failure, q.finishTransfer(q.failure == nil)); err != nil {
		return err
	}
	if held.status != 0 {
		w.WriteHeader(held.status)
	}
	return nil
}

// note records err as the request's failure, and returns it. The library handles missing files itself.
func (q *request) note(err error) error {
	if _, refused := err.(refusal); !refused && isMissing(err) {
		return os.ErrNotExist
	}
	q.failure = cmp.Or(q.failure, err)
	return err
}

// prepare refuses what the library would do wrongly or without a bound.
func (q *request) prepare() error {
	header := q.http.Header
	if q.http.Method == http.MethodPut {
		if header.Get("Content-Range") != "" {
			return refusal{http.StatusBadRequest, "a PUT must have the whole file"}
		}
		return nil
	}
	text, err := io.ReadAll(io.LimitReader(q.http.Body, xmlBytesMax+1))
	if err != nil {
		return err
	}
	if len(text) > xmlBytesMax {
		return refusal{http.StatusRequestEntityTooLarge, "the request's body is larger than 64 KiB"}
	}
	q.http.Body = io.NopCloser(bytes.NewReader(text))
	switch q.http.Method {
	case http.MethodPost:
		return refusal{http.StatusMethodNotAllowed, "upload with PUT"}
	case http.MethodDelete:
		if q.path == "/" || strings.Contains(q.http.RequestURI, "#") {
			return refusal{http.StatusForbidden, "the share itself or a fragment cannot be deleted"}
		}
	case "LOCK": // the lock of a client that has crashed must expire
		if n, err := strconv.Atoi(strings.TrimPrefix(header.Get("Timeout"), "Second-")); err != nil || n > lockSecondsMax {
			header.Set("Timeout", fmt.Sprint("Second-", lockSecondsMax))
		}
	case "COPY", "MOVE":
		return q.prepareTransfer()
	case "PROPFIND":
		q.wantsQuota = bytes.Contains(text, []byte("quota-"))
		return q.prepareListing()
	}
	return nil
}

// checkConditions evaluates the conditional headers of a change, which the library ignores.
func (q *request) checkConditions() error {
	header := q.http.Header
	match, noneMatch := strings.Join(header.Values("If-Match"), ","), strings.Join(header.Values("If-None-Match"), ",")
	since, _ := http.ParseTime(header.Get("If-Unmodified-Since"))
	if match == "" && noneMatch == "" && since.IsZero() {
		return nil
	}
	current, err := q.Files.Stat(q.path)
	if err != nil && !isMissing(err) {
		return err
	}
	matches := func(list string) bool {
		return err == nil && slices.ContainsFunc(strings.Split(list, ","), func(tag string) bool {
			tag = strings.TrimSpace(tag)
			return tag == "*" || tag == etag(current)
		})
	}
	modified := err == nil && !since.IsZero() && current.ModTime().Truncate(time.Second).After(since)
	if match != "" && !matches(match) || match == "" && modified || matches(strings.ReplaceAll(noneMatch, "W/", "")) {
		return errChanged
	}
	return nil
}

func (q *request) get(w http.ResponseWriter) error {
	f, err := q.Files.Open(q.path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	stat, err := f.Stat()
	if err != nil {
		return err
	}
	if stat.IsDir() {
		return q.showListing(w)
	}
	content := q.buffers.NewReader(f, stat.Size())
	defer content.Discard()
	if strings.Contains(q.http.Header.Get("Range"), ",") { // ServeContent would read from a goroutine that outlives it
		q.http.Header.Del("Range")
	}
	w.Header().Set("ETag", etag(stat))
	w.Header().Set("Content-Type", contentType(q.path))
	w.Header().Set("Content-Disposition", "attachment")
	http.ServeContent(w, q.http, "", stat.ModTime(), io.NewSectionReader(content, 0, stat.Size()))
	return nil
}
