package davd

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"dfs/internal/base/parse"
	"dfs/internal/serve"
	"dfs/internal/serve/trash"
	"dfs/posixclient"
)

// trashedHeader names the entry of the trash that a replaced file has become, as TOP/ID.
const trashedHeader = "X-Trashed"

var (
	errNoTrash    = refusal{http.StatusNotFound, "only your own folder and the shared folder have a trash"}
	errNotInTrash = refusal{http.StatusNotFound, "this is no longer in the trash"}
	errTopFolder  = refusal{http.StatusForbidden, "a home or the shared folder cannot be deleted"}
)

// trashed is how the page names an entry of a trash.
type trashed struct {
	Top string `json:"top"`
	ID  string `json:"id"`
}

func trashedOf(added trash.Added) trashed {
	return trashed{Top: path.Base(added.In.Top), ID: idOfKey(added.Key)}
}

// trashListing is the reply to the view "trash". Times are seconds since 1970, or 0 if there is none.
type trashListing struct {
	Bytes   int64        `json:"bytes"`
	More    bool         `json:"more"`
	Entries []trashEntry `json:"entries"`
}

type trashEntry struct {
	ID      string `json:"id"`
	Name    string `json:"name"` // percent-encoded
	Folder  string `json:"folder"`
	IsDir   bool   `json:"dir"`
	Size    int64  `json:"size"`
	Deleted int64  `json:"deleted"`
	Expires int64  `json:"expires"`
}

// idOfKey makes any key safe for a URL. A desktop uses the file's name as its key.
func idOfKey(key string) string { return base64.RawURLEncoding.EncodeToString([]byte(key)) }

func (q *request) movesToTrash() bool {
	return q.http.Method == http.MethodPost && q.http.URL.RawQuery == "trash"
}

// moveToTrash outlives its client, as a MOVE does.
func (q *request) moveToTrash() error {
	if path.Dir(q.path) == "/" {
		return errTopFolder
	}
	if _, err := q.Files.Lstat(q.path); err != nil {
		return err
	}
	if err := q.begin(change{path: q.path, name: true}); err != nil {
		return err
	}
	name, bin, err := q.trashFor(q.path)
	if err != nil {
		return err
	}
	added, err := bin.Put(context.WithoutCancel(q.http.Context()), name)
	if err != nil {
		return explainTrash(err)
	}
	q.locks.unlockTree(q.path)
	q.beginJSON()
	return json.NewEncoder(q.out).Encode(trashedOf(added))
}

// trashFor also returns the name without symbolic links on the way.
func (q *request) trashFor(name string) (string, trash.Trash, error) {
	name, err := resolveParent(q.Files, name)
	if err != nil {
		return "", trash.Trash{}, err
	}
	bin, err := trash.For(q.user, name)
	return name, bin, explainTrash(err)
}

func explainTrash(err error) error {
	if errors.Is(err, serve.ErrHiddenNameTaken) || errors.Is(err, serve.ErrSourceRemains) || errors.Is(err, syscall.EXDEV) {
		return refusal{http.StatusConflict, err.Error()}
	}
	return err
}

// replaceFile calls rename, which gives an upload a name. It first keeps the old file in the trash, if the request asks
// for that.
func (q *request) replaceFile(name string, rename func(flags uint32) error) error {
	if !q.user.IsAccount() || !q.http.URL.Query().Has("trash") {
		return rename(0)
	}
	old, err := ifExists(q.Files.Lstat(name))
	switch {
	case err != nil:
		return err
	case old == nil:
		return rename(posixclient.RenameNoReplace)
	case old.IsDir():
		return syscall.EISDIR
	}
	name, bin, err := q.trashFor(name)
	if err != nil {
		return err
	}
	added, unkeep, err := bin.Keep(q.http.Context(), name)
	if err != nil {
		return explainTrash(err)
	}
	flags := posixclient.RenameNoReplace // if the old file has moved to the trash, whatever takes its name must stay
	if now, err := q.Files.Lstat(name); err == nil && inode(now) == inode(old) {
		flags = 0
	}
	entry := trashedOf(added)
	q.out.Header().Set(trashedHeader, entry.Top+"/"+entry.ID)
	if err = rename(flags); err == nil {
		return nil
	}
	q.out.Header().Del(trashedHeader)
	if flags == 0 && hasUnknownOutcome(err) { // the rename may yet take effect, and leave only the link in the trash
		return err
	}
	if err := unkeep(); err != nil {
		q.Log.Warn("an upload has failed, and the old file is in the trash", "path", name, "error", err)
	}
	return err
}

// openTrash opens the trash of the request's path.
func (q *request) openTrash() (trash.Trash, error) {
	if !slices.Contains(q.user.Tops(), q.path) {
		return trash.Trash{}, errNoTrash
	}
	bin, err := trash.Open(q.user, q.path)
	return bin, explainTrash(err)
}

func (q *request) listTrash() error {
	var listing trash.Listing
	bin, err := q.openTrash()
	if err == nil {
		listing, err = bin.List(q.http.Context())
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	reply := trashListing{Bytes: listing.Bytes, More: listing.IsIncomplete, Entries: []trashEntry{}}
	for _, e := range listing.Entries {
		reply.Entries = append(reply.Entries, trashEntry{ID: idOfKey(e.Key), Name: url.PathEscape(path.Base(e.Origin)),
			Folder: q.Options.href(path.Dir(e.Origin), true), IsDir: e.IsDir, Size: e.Bytes,
			Deleted: max(0, e.Deleted.Unix()), Expires: max(0, e.Expires.Unix())})
	}
	q.beginJSON()
	return json.NewEncoder(q.out).Encode(reply)
}

// withEntry calls use with the entry whose id is the value of a key of the query.
func (q *request) withEntry(action string, use func(ctx context.Context, bin trash.Trash, key string) error) error {
	key, err := base64.RawURLEncoding.DecodeString(q.http.URL.Query().Get(action))
	if err != nil || !trash.IsKey(string(key)) {
		return refusal{http.StatusBadRequest, "this is not the id of an entry of the trash"}
	}
	bin, err := q.openTrash()
	if err == nil {
		err = use(context.WithoutCancel(q.http.Context()), bin, string(key))
	}
	if errors.Is(err, os.ErrNotExist) {
		return errNotInTrash
	}
	return explainTrash(err)
}

func (q *request) restore() error {
	return q.withEntry("restore", func(ctx context.Context, bin trash.Trash, key string) error {
		name, err := bin.Restore(ctx, key)
		if err != nil {
			return err
		}
		q.beginJSON()
		return json.NewEncoder(q.out).Encode(map[string]string{"href": q.Options.href(name, false)})
	})
}

func (q *request) purge() error {
	err := q.withEntry("purge", func(ctx context.Context, bin trash.Trash, key string) error { return bin.Purge(ctx, key) })
	if err == nil {
		q.out.WriteHeader(http.StatusNoContent)
	}
	return err
}

func (q *request) emptyTrash() error {
	bin, err := q.openTrash()
	if err == nil {
		err = bin.Empty(context.WithoutCancel(q.http.Context()))
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	q.out.WriteHeader(http.StatusNoContent)
	return nil
}

func lacksRoom(err error) bool {
	return errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.ENOSPC)
}

// explainFull adds to a lack of space how much the trash holds, which the account can free.
func (q *request) explainFull(err error) error {
	if !lacksRoom(err) || !q.user.IsAccount() {
		return err
	}
	top, _, _ := strings.Cut(strings.TrimPrefix(q.changedPath(), "/"), "/")
	if !slices.Contains(q.user.Tops(), "/"+top) {
		return err
	}
	var listing trash.Listing
	if bin, err := trash.Open(q.user, "/"+top); err == nil {
		listing, _ = bin.Count(q.http.Context()) // the refusal matters more
	}
	if len(listing.Entries) == 0 {
		return err
	}
	size := parse.SizeText(uint64(listing.Bytes))
	if listing.IsIncomplete {
		size = "at least " + size
	}
	_, cause := explain(err)
	return refusal{http.StatusInsufficientStorage, fmt.Sprintf("%s; the trash of %s holds %s", cause, top, size)}
}

func expireTrash(ctx context.Context, user *serve.User, now time.Time) (failures error) {
	for _, top := range user.Tops() {
		bin, err := trash.Open(user, top)
		if err == nil {
			err = bin.Expire(ctx, now)
		}
		if !errors.Is(err, os.ErrNotExist) {
			failures = errors.Join(failures, err)
		}
	}
	return failures
}
