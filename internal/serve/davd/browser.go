package davd

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/internal/serve"
)

// views are the queries of a GET with which the page reads. Only a share with accounts has them.
var views = map[string]func(*request) error{
	"list":     (*request).list,
	"busy":     (*request).busy,
	"state":    (*request).fileState,
	"digest":   (*request).digestOfUpload,
	"sha256":   (*request).digestOfFile,
	"versions": asWalk((*request).versions),
	"deleted":  asWalk((*request).deleted),
	"trash":    (*request).listTrash,
	"zip":      asWalk((*request).zip),

	"selection": asWalk((*request).zipSelection),
	"search":    asWalk((*request).searchNames),
	"thumbnail": (*request).thumbnail,
}

// actions are the queries of a POST with which the page changes files. Each reads its own body.
var actions = map[string]func(*request) error{
	"trash":   (*request).moveToTrash,
	"restore": (*request).restore,
	"purge":   (*request).purge,
	"empty":   (*request).emptyTrash,
	"select":  (*request).selectEntries,
	"begin":   (*request).beginUpload,
	"part":    (*request).appendPart,
	"finish":  (*request).finishUpload,
	"discard": (*request).discardUpload,
}

// pageHandler returns the view or the action that the first key of the query names, or nil.
func (q *request) pageHandler() func(*request) error {
	key, _, _ := strings.Cut(q.http.URL.RawQuery, "&")
	key, _, _ = strings.Cut(key, "=")
	switch method := q.http.Method; {
	case !q.user.IsAccount():
		return nil
	case method == http.MethodGet, method == http.MethodHead:
		return views[key]
	case method == http.MethodPost:
		return actions[key]
	}
	return nil
}

var (
	errNoFolder     = refusal{http.StatusConflict, "this is a file, not a folder"}
	errTooManyWalks = refusal{http.StatusTooManyRequests,
		fmt.Sprintf("you have %d zips or searches running; wait until one has ended", serve.WalksMax)}
)

// statFolder returns the attributes of the request's directory.
func (q *request) statFolder() (os.FileInfo, error) {
	stat, err := q.Files.Stat(q.path)
	if err == nil && !stat.IsDir() {
		return nil, errNoFolder
	}
	return stat, err
}

// asWalk counts a view against the account's limit on requests that take memory for each name.
func asWalk(view func(*request) error) func(*request) error {
	return func(q *request) error {
		if !q.user.Walks.TryAcquire(1) {
			return errTooManyWalks
		}
		defer q.user.Walks.Release(1)
		return view(q)
	}
}

func (q *request) beginJSON() {
	q.out.Header().Set("Content-Type", "application/json")
	q.out.Header().Set("Cache-Control", "no-store") // a browser's back button ignores no-cache, even after a logout
}

// busy replies whether another request is changing the path. The page asks after it aborts an upload, because the
// bytes in transit may still complete that upload.
func (q *request) busy() error {
	if _, err := q.statIfExists(q.path); err != nil { // checks the permission
		return err
	}
	q.beginJSON()
	return json.NewEncoder(q.out).Encode(q.locks.isChanging(q.path))
}

// list sends a folder while it is read. Each entry is [name, size, seconds, isDir]. The name is percent-encoded,
// because a JSON string cannot hold invalid UTF-8.
func (q *request) list() error {
	if _, err := q.statFolder(); err != nil {
		return err
	}
	usage, err := q.Files.StatFSAt(q.path)
	if err != nil {
		return err
	}
	user, err := json.Marshal(q.user.Account)
	if err != nil {
		return err
	}
	isWritable := !q.ReadOnly && q.Files.Access(q.path, unix.W_OK) == nil
	q.beginJSON()
	out := bufio.NewWriterSize(q.out, sendBytes) // Flush reports the errors
	_, _ = fmt.Fprintf(out, `{"user":%s,"writable":%t,"total":%d,"used":%d,"available":%d,"entries":[`,
		user, isWritable, usage.Total, usage.Total-usage.Free, usage.Available)
	separator := ""
	err = q.user.ReadPages(q.Files, q.path, pageEntries, func(page []os.FileInfo) error {
		page, err := q.visible(page)
		for _, stat := range page {
			_, err = fmt.Fprintf(out, `%s["%s",%d,%d,%t]`,
				separator, url.PathEscape(stat.Name()), stat.Size(), stat.ModTime().Unix(), stat.IsDir())
			separator = ","
		}
		return err
	})
	if err != nil {
		return err
	}
	_, _ = out.WriteString("]}")
	return out.Flush()
}
