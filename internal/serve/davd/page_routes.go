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

var errTooManyWalks = refusal{http.StatusTooManyRequests,
	fmt.Sprintf("you have %d zips or searches running; wait until one has ended", serve.WalksMax)}

// pageHandler returns the handler that the method and the first key of the query name, or nil. Only a share with accounts
// has them. The handler of a POST reads its own body.
func (q *request) pageHandler() func() error {
	key, _, _ := strings.Cut(q.http.URL.RawQuery, "&")
	key, _, _ = strings.Cut(key, "=")
	if !q.user.IsAccount() || key == "" {
		return nil
	}
	method := q.http.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	x := q.exchange
	trash, versions := pageTrash{x}, pageVersions{x}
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
	}[method+" "+key]
}

// posts reports whether the request is the page's POST with exactly this query.
func (q *request) posts(query string) bool {
	return q.user.IsAccount() && q.http.Method == http.MethodPost && q.http.URL.RawQuery == query
}

// asWalk counts a handler against the account's limit on requests that take memory for each name.
func asWalk(x *exchange, handle func() error) func() error {
	return func() error {
		if !x.user.Walks.TryAcquire(1) {
			return errTooManyWalks
		}
		defer x.user.Walks.Release(1)
		return handle()
	}
}

// sendFolder sends a folder while it is read. Each entry is [name, size, seconds, isDir]. The name is percent-encoded,
// because a JSON string cannot hold invalid UTF-8.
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
	x.beginJSON()
	out := bufio.NewWriterSize(x.out, sendBytes) // Flush reports the errors
	_, _ = fmt.Fprintf(out, `{"user":%s,"writable":%t,"total":%d,"used":%d,"available":%d,"entries":[`,
		user, isWritable, usage.Total, usage.Total-usage.Free, usage.Available)
	separator := ""
	err = x.user.ReadPages(x.Files, x.path, pageEntries, func(page []os.FileInfo) error {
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
