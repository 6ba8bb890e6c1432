package davd

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"golang.org/x/sync/semaphore"
	"golang.org/x/sys/unix"
)

var errTooManyWalks = refusal{http.StatusTooManyRequests, "too many zips or searches are running; wait until one has ended"}

// pageHandler returns the handler that the method and the first key of the query name, or nil. Only a share with accounts
// has them. The handler of a POST reads its own body.
func (q *request) pageHandler() func() error {
	if !q.user.IsAccount() || q.http.URL.RawQuery == "" {
		return nil
	}
	x := q.exchange
	trash, versions, links := pageTrash{x}, pageVersions{x}, pageLinks{x, q.Accounts}
	upload := pageUpload{exchange: x, buffers: q.buffers, reserve: q.begin}
	zip := pageZip{exchange: x, buffers: q.buffers, selections: &q.selections}
	return map[string]func() error{
		"GET list":  func() error { return sendFolder(x, q.ReadOnly) },
		"GET state": func() error { return sendFileState(x) },
		"GET busy":  func() error { return sendIsBusy(x, q.locks) },
		"GET usage": func() error { return sendHiddenUsage(x) },

		"GET trash": trash.list, "POST restore": trash.restore, "POST purge": trash.purge, "POST empty": trash.empty,
		"POST trash": func() error { return trash.put(q.begin, q.locks) },

		"POST begin": upload.begin, "POST part": upload.appendPart, "POST finish": upload.finish,
		"POST discard": upload.discard, "GET digest": upload.digestOfUnfinished, "GET sha256": upload.digestOfFile,

		"GET search":    asWalk(x, (&nameSearch{exchange: x}).serve),
		"GET thumbnail": pageThumbnail{exchange: x, maker: q.thumbnails}.send,
		"GET versions":  asWalk(x, versions.ofFile), "GET deleted": asWalk(x, versions.deleted),
		"GET zip": asWalk(x, zip.sendFolder), "POST select": zip.addSelection, "GET selection": asWalk(x, zip.sendSelection),

		"POST link": links.make, "POST endlink": links.end, "GET links": links.listAround, "GET mylinks": links.listOwn,
	}[q.pageQuery()]
}

// pageQuery returns the method and the first key of the query, as in "GET list". A HEAD counts as a GET.
func (x *exchange) pageQuery() string {
	key, _, _ := strings.Cut(x.http.URL.RawQuery, "&")
	key, _, _ = strings.Cut(key, "=")
	if x.http.Method == http.MethodHead {
		return http.MethodGet + " " + key
	}
	return x.http.Method + " " + key
}

// posts reports whether the request is the page's POST with exactly this query.
func (q *request) posts(query string) bool {
	return q.user.IsAccount() && q.http.Method == http.MethodPost && q.http.URL.RawQuery == query
}

// asWalk counts a handler against the account's limit on requests that take memory for each name.
func asWalk(x *exchange, handle func() error) func() error {
	return func() error { return limited(x.user.Walks, handle) }
}

func limited(walks *semaphore.Weighted, handle func() error) error {
	if !walks.TryAcquire(1) {
		return errTooManyWalks
	}
	defer walks.Release(1)
	return handle()
}

// sendFolder sends a folder with its quota.
func sendFolder(x *exchange, isReadOnly bool) error {
	if _, err := x.statFolder(); err != nil {
		return err
	}
	usage, err := x.Files.StatFSAt(x.path)
	if err != nil {
		return err
	}
	user, _ := json.Marshal(x.user.Account) // it does not fail for a string
	isWritable := !isReadOnly && x.Files.Access(x.path, unix.W_OK) == nil
	head := fmt.Sprintf(`"user":%s,"writable":%t,"total":%d,"used":%d,"available":%d`,
		user, isWritable, usage.Total, usage.Total-usage.Free, usage.Available)
	return sendEntries(x, head, x.readPages)
}

func (x *exchange) readPages(use func([]os.FileInfo) error) error {
	return x.user.ReadPages(x.Files, x.path, pageEntries, use)
}

// sendEntries sends the JSON fields in head, and then the entries while they are read. Each is [name, size, seconds, isDir].
// The name is percent-encoded, because a JSON string cannot hold invalid UTF-8.
func sendEntries(x *exchange, head string, readPages func(use func([]os.FileInfo) error) error) error {
	x.beginJSON()
	out := bufio.NewWriterSize(x.out, sendBytes) // Flush reports the errors
	_, _ = fmt.Fprintf(out, `{%s,"entries":[`, head)
	separator := ""
	err := readPages(func(page []os.FileInfo) error {
		page, err := x.visible(page)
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

// sendFileState replies with what the page needs for a conditional upload, or with null if the name is free.
func sendFileState(x *exchange) error {
	type state struct {
		Size     int64  `json:"size"`
		Modified int64  `json:"modified"`
		IsFolder bool   `json:"isFolder"`
		ETag     string `json:"etag"`
	}
	stat, err := x.statIfExists(x.path)
	if err != nil {
		return err
	}
	if stat == nil {
		return x.sendJSON(nil)
	}
	return x.sendJSON(state{Size: stat.Size(), Modified: stat.ModTime().Unix(), IsFolder: stat.IsDir(), ETag: etag(stat)})
}

// sendIsBusy replies whether another request is changing the path. The page asks after it aborts an upload, because the
// bytes in transit may still complete that upload.
func sendIsBusy(x *exchange, locks *lockTable) error {
	if _, err := x.statIfExists(x.path); err != nil { // checks the permission
		return err
	}
	return x.sendJSON(locks.isChanging(x.path))
}
