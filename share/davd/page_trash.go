package davd

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"dfs/internal/base/parse"
	"dfs/posixclient"
	"dfs/share"
	"dfs/share/trash"
)

// trashedHeader names the entry of the trash that a replaced file has become, as TOP/ID.
const trashedHeader = "X-Trashed"

var (
	errNoTrash    = refusal{http.StatusNotFound, "only your own folder and the shared folder have a trash"}
	errNotInTrash = refusal{http.StatusNotFound, "this is no longer in the trash"}
	errTopFolder  = refusal{http.StatusForbidden, "a home or the shared folder cannot be deleted"}
)

// pageTrash serves the trash to the page. Package trash stores it.
type pageTrash struct{ *exchange }

// trashed is how the page names an entry of a trash.
type trashed struct {
	Top string `json:"top"`
	ID  string `json:"id"`
}

func trashedOf(added trash.Added) trashed {
	return trashed{Top: path.Base(added.In.Top), ID: idOfKey(added.Key)}
}

// trashListing is the reply to "GET ?trash". Times are seconds since 1970, or 0 if there is none.
type trashListing struct {
	Bytes   int64        `json:"bytes"`
	More    bool         `json:"more"` // Bytes may be too small
	IsCut   bool         `json:"cut"`  // entries are left out
	Entries []trashEntry `json:"entries"`
}

type trashEntry struct {
	ID       string `json:"id"`
	Name     string `json:"name"` // percent-encoded
	Folder   string `json:"folder"`
	IsDir    bool   `json:"dir"`
	IsClosed bool   `json:"closed"`
	Size     int64  `json:"size"`
	Deleted  int64  `json:"deleted"`
	Expires  int64  `json:"expires"`
}

// idOfKey makes any key safe for a URL. A desktop uses the file's name as its key.
func idOfKey(key string) string { return base64.RawURLEncoding.EncodeToString([]byte(key)) }

// put outlives its client, as a MOVE does. reserve is request.begin.
func (t pageTrash) put(reserve func(...change) error, locks *lockTable) error {
	if path.Dir(t.path) == "/" {
		return errTopFolder
	}
	if _, err := t.Files.Lstat(t.path); err != nil {
		return err
	}
	if err := reserve(change{path: t.path, name: true}); err != nil {
		return err
	}
	name, bin, err := t.trashFor(t.path)
	if err != nil {
		return err
	}
	added, err := bin.Put(context.WithoutCancel(t.http.Context()), name)
	if err != nil {
		return explainTrash(err)
	}
	locks.unlockTree(t.path)
	return t.sendJSON(trashedOf(added))
}

// trashFor also returns the name without symbolic links on the way.
func (t pageTrash) trashFor(name string) (string, trash.Trash, error) {
	name, err := resolveParent(t.Files, name)
	if err != nil {
		return "", trash.Trash{}, err
	}
	bin, err := trash.For(t.user, name)
	return name, bin, explainTrash(err)
}

func explainTrash(err error) error {
	if errors.Is(err, share.ErrHiddenNameTaken) || errors.Is(err, share.ErrSourceRemains) || errors.Is(err, syscall.EXDEV) {
		return refusal{http.StatusConflict, err.Error()}
	}
	return err
}

// replaceFile calls rename, which gives an upload a name. It first keeps the old file in the trash: as a person's entry
// with its Undo if the request asks for that, and else as an app's.
func (t pageTrash) replaceFile(upload, name string, rename func(flags uint32) error) error {
	if !t.user.IsAccount() || !t.http.URL.Query().Has("trash") {
		return explainTrash(t.keeper().Replace(t.http.Context(), upload, name, func() error { return rename(0) }))
	}
	old, err := ifExists(t.Files.Lstat(name))
	switch {
	case err != nil:
		return err
	case old == nil:
		return rename(posixclient.RenameNoReplace)
	case old.IsDir():
		return syscall.EISDIR
	}
	name, bin, err := t.trashFor(name)
	if err != nil {
		return err
	}
	added, unkeep, err := bin.Keep(t.http.Context(), name)
	if err != nil {
		return explainTrash(err)
	}
	flags := posixclient.RenameNoReplace // if the old file has moved to the trash, whatever takes its name must stay
	if now, err := t.Files.Lstat(name); err == nil && inode(now) == inode(old) {
		flags = 0
	}
	entry := trashedOf(added)
	t.out.Header().Set(trashedHeader, entry.Top+"/"+entry.ID)
	if err = rename(flags); err == nil {
		added.Seal()
		return nil
	}
	t.out.Header().Del(trashedHeader)
	if flags == 0 && hasUnknownOutcome(err) { // the rename may yet take effect, and leave only the link in the trash
		return err
	}
	if err := unkeep(); err != nil {
		t.log.Warn("an upload has failed, and the old file is in the trash", "path", name, "error", err)
	}
	return err
}

// open opens the trash of the request's path.
func (t pageTrash) open() (trash.Trash, error) {
	if !slices.Contains(t.user.Tops(), t.path) {
		return trash.Trash{}, errNoTrash
	}
	bin, err := trash.Open(t.user, t.path)
	return bin, explainTrash(err)
}

func (t pageTrash) list() error {
	var listing trash.Listing
	bin, err := t.open()
	if err == nil {
		listing, err = bin.List(t.http.Context())
	}
	if unless(os.ErrNotExist, err) != nil {
		return err
	}
	reply := trashListing{Bytes: listing.Bytes, More: listing.IsIncomplete, IsCut: listing.IsCut, Entries: []trashEntry{}}
	for _, e := range listing.Entries {
		reply.Entries = append(reply.Entries, trashEntry{ID: idOfKey(e.Key), Name: url.PathEscape(path.Base(e.Origin)),
			Folder: hrefBelow(t.prefix, path.Dir(e.Origin), true), IsDir: e.IsDir, IsClosed: e.IsClosed, Size: e.Bytes,
			Deleted: max(0, e.Deleted.Unix()), Expires: max(0, e.Expires.Unix())})
	}
	return t.sendJSON(reply)
}

// withEntry calls use with the entry whose id is the value of a key of the query.
func (t pageTrash) withEntry(action string, use func(ctx context.Context, bin trash.Trash, key string) error) error {
	key, err := base64.RawURLEncoding.DecodeString(t.http.URL.Query().Get(action))
	if err != nil || !trash.IsKey(string(key)) {
		return refusal{http.StatusBadRequest, "this is not the id of an entry of the trash"}
	}
	bin, err := t.open()
	if err == nil {
		err = use(context.WithoutCancel(t.http.Context()), bin, string(key))
	}
	if errors.Is(err, os.ErrNotExist) {
		return errNotInTrash
	}
	return explainTrash(err)
}

func (t pageTrash) restore() error {
	return t.withEntry("restore", func(ctx context.Context, bin trash.Trash, key string) error {
		name, err := bin.Restore(ctx, key)
		if err != nil {
			return err
		}
		return t.sendJSON(map[string]string{"href": hrefBelow(t.prefix, name, false)})
	})
}

func (t pageTrash) purge() error {
	err := t.withEntry("purge", func(ctx context.Context, bin trash.Trash, key string) error { return bin.Purge(ctx, key) })
	return t.sendStatus(http.StatusNoContent, err)
}

func (t pageTrash) empty() error {
	bin, err := t.open()
	if err == nil {
		err = bin.Empty(context.WithoutCancel(t.http.Context()))
	}
	return t.sendStatus(http.StatusNoContent, unless(os.ErrNotExist, err))
}

// explainFull adds to a lack of space how much the trash holds, which the account can free.
func (t pageTrash) explainFull(changedPath string, err error) error {
	if !trash.LacksRoom(err) || !t.user.IsAccount() {
		return err
	}
	top, _, _ := strings.Cut(strings.TrimPrefix(changedPath, "/"), "/")
	if !slices.Contains(t.user.Tops(), "/"+top) {
		return err
	}
	var listing trash.Listing
	if bin, err := trash.Open(t.user, "/"+top); err == nil {
		listing, _ = bin.Count(t.http.Context()) // the refusal matters more
	}
	if len(listing.Entries) == 0 {
		return err
	}
	size := parse.SizeText(uint64(listing.Bytes))
	if listing.IsIncomplete && listing.Bytes == 0 {
		size = "an unknown amount"
	} else if listing.IsIncomplete {
		size = "at least " + size
	}
	_, cause := explain(err)
	return refusal{http.StatusInsufficientStorage, fmt.Sprintf("%s; the trash of %s holds %s", cause, top, size)}
}
