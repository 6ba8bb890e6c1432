package davd

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"dfs/posixclient"
	"dfs/share"
	"dfs/share/trash"
)

const (
	// unfinishedLife is how long an unfinished upload stays after its last change.
	unfinishedLife = 48 * time.Hour
	// unfinishedLifeIfFull replaces unfinishedLife when an upload finds no room.
	unfinishedLifeIfFull = 10 * time.Minute
)

var (
	uploadID = regexp.MustCompile(`^[0-9a-f]{32}$`)

	errUploadID   = refusal{http.StatusBadRequest, "an upload's id must be 32 random hex digits"}
	errUploadGone = refusal{http.StatusGone, "this upload has expired, or continues elsewhere"}
	errRoomFreed  = refusal{http.StatusServiceUnavailable, "there was no room, so abandoned uploads were removed; try again"}
)

// unfinished is the file of an upload in parts. It holds a prefix of the upload, so its length is the progress.
type unfinished struct {
	dir  share.HiddenDir
	name string
}

func (u unfinished) path() string { return path.Join(u.dir.Path(), u.name) }

func (u unfinished) open(flags int) (*posixclient.File, error) {
	f, err := u.dir.Files.Open(u.name, flags|posixclient.OpenNoFollow, 0o600)
	if isMissing(err) {
		return nil, errUploadGone
	}
	return f, err
}

// lock takes a flock on the open file. It then checks the name, because a takeover may have come since the open.
func (u unfinished) lock(f *posixclient.File, how int) error {
	if err := f.Flock(how | posixclient.LockNoWait); errors.Is(err, syscall.EAGAIN) {
		return errBusy
	} else if err != nil {
		return err
	}
	_, err := u.dir.Files.Lstat(u.name)
	if isMissing(err) {
		return errUploadGone
	}
	return err
}

// unfinishedName returns the file name for the id in a parameter of the query. The name depends on the account too, so
// an id is useless to other accounts.
func (p pageUpload) unfinishedName(parameter string) (string, error) {
	id := p.http.URL.Query().Get(parameter)
	if !uploadID.MatchString(id) {
		return "", errUploadID
	}
	return unfinishedNameOf(p.user, id), nil
}

func unfinishedNameOf(user *share.User, id string) string {
	return fmt.Sprintf("%s%x", share.UnfinishedPrefix, sha256.Sum256([]byte(user.Account+"/"+id)))
}

// changeOfUnfinished keeps other requests off an unfinished upload, in whichever top folder that is. A later request can
// abort a stalled one, as it would a PUT.
func (p pageUpload) changeOfUnfinished(name string) change {
	return change{path: "/.dfs/" + name, upload: p.content}
}

// findUnfinished looks in both top folders, because the upload's folder may have been moved or removed meanwhile.
func (p pageUpload) findUnfinished(name string) (unfinished, error) {
	tops := p.user.Tops()
	if contains(share.SharedTop, p.path) {
		slices.Reverse(tops) // which saves calls
	}
	for _, top := range tops {
		dir, err := p.user.OpenHidden(top, share.Uploads)
		if err == nil {
			_, err = dir.Files.Lstat(name)
		}
		if !holdsNoUpload(err) {
			return unfinished{dir: dir, name: name}, err
		}
	}
	return unfinished{}, errUploadGone
}

// openUnfinished finds an unfinished upload, and opens its file.
func (p pageUpload) openUnfinished(name string, flags int) (unfinished, *posixclient.File, error) {
	u, err := p.findUnfinished(name)
	if err != nil {
		return unfinished{}, nil, err
	}
	f, err := u.open(flags)
	return u, f, err
}

func holdsNoUpload(err error) bool {
	return isMissing(err) || errors.Is(err, syscall.EACCES) || errors.Is(err, share.ErrHiddenNameTaken)
}

// topOf returns the top folder for the unfinished uploads to a path.
func topOf(user *share.User, name string) (string, error) {
	dir, err := share.RealPath(user.Files, path.Dir(name))
	if err != nil {
		return "", err
	}
	return user.TopFor(dir)
}

// abandoned says which unfinished uploads to remove.
type abandoned struct {
	idle    time.Duration
	onlyOwn bool
}

func (a abandoned) remove(ctx context.Context, user *share.User, top string) (removed int, _ error) {
	dir, err := user.OpenHidden(top, share.Uploads)
	if holdsNoUpload(err) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	entries, err := dir.Files.WithContext(ctx).ReadDir("/")
	if err != nil || len(entries) == 0 {
		return 0, err
	}
	return a.removeListed(user, dir, entries)
}

// removeListed takes the time from the nodes, because the share's clock may be ahead of theirs.
func (a abandoned) removeListed(user *share.User, dir share.HiddenDir, entries []os.DirEntry) (removed int, _ error) {
	now, err := user.NodeTime()
	if err != nil {
		return 0, err
	}
	for _, entry := range entries {
		if info, err := entry.Info(); err != nil || !a.matches(info, user, now) {
			continue
		}
		u := unfinished{dir: dir, name: entry.Name()}
		isRemoved, err := u.removeIf(func(info os.FileInfo) bool { return a.matches(info, user, now) })
		if isRemoved {
			removed++
		} else if unlessHidden(err) != nil {
			return removed, err
		}
	}
	return removed, nil
}

// removeIf holds the exclusive flock, so that no part arrives between the check and the removal. A file that the account
// may not open is past its last part: it has the permissions of an attempt to finish it.
func (u unfinished) removeIf(isAbandoned func(os.FileInfo) bool) (isRemoved bool, _ error) {
	f, err := u.open(os.O_RDONLY)
	if err == nil {
		defer func() { _ = f.Close() }()
		err = u.lock(f, posixclient.LockExclusive)
	}
	if err == errBusy || err == errUploadGone {
		return false, nil
	} else if err != nil && !errors.Is(err, syscall.EACCES) {
		return false, err
	}
	if info, err := u.dir.Files.Lstat(u.name); err != nil || !isAbandoned(info) {
		return false, err
	}
	err = u.dir.Files.Unlink(u.name)
	return err == nil, err
}

// matches uses the ctime, because an attempt to finish an upload sets the mtime.
func (a abandoned) matches(info os.FileInfo, user *share.User, now time.Time) bool {
	if !info.Mode().IsRegular() || !strings.HasPrefix(info.Name(), share.UnfinishedPrefix) {
		return false
	}
	stat, _ := posixclient.StatOf(info)
	return now.Sub(stat.Ctime) >= a.idle && (!a.onlyOwn || user.Owns(info))
}

func expireUnfinished(ctx context.Context, user *share.User, life time.Duration) (failures error) {
	for _, top := range user.Tops() {
		_, err := abandoned{idle: life}.remove(ctx, user, top)
		failures = errors.Join(failures, err)
	}
	return failures
}

// isPageUpload is false for WebDAV apps, which send no Origin.
func isPageUpload(x *exchange) bool {
	query := x.http.URL.Query()
	isUpload := x.http.Method == http.MethodPut || query.Has("begin") || query.Has("part")
	return isUpload && x.user.IsAccount() && x.http.Header.Get("Origin") != ""
}

// freeRoomAfter removes the account's idle uploads if another of its uploads has failed for lack of room. It returns
// the error for the client.
func freeRoomAfter(x *exchange, failure error, idle time.Duration) error {
	if !trash.LacksRoom(failure) || !isPageUpload(x) {
		return failure
	}
	top, err := topOf(x.user, x.sentPath)
	if err != nil {
		return failure
	}
	own := abandoned{idle: idle, onlyOwn: true}
	if removed, _ := own.remove(x.http.Context(), x.user, top); removed > 0 {
		return errRoomFreed
	}
	return failure
}
