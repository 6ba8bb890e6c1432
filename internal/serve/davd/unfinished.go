package davd

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"dfs/internal/serve"
	"dfs/posixclient"
)

const (
	// unfinishedLife is how long an unfinished upload stays after its last change.
	unfinishedLife = 48 * time.Hour
	// unfinishedLifeIfFull replaces unfinishedLife when a request finds no room. Users cannot see unfinished uploads, so
	// they could not free that room themselves.
	unfinishedLifeIfFull = time.Minute
)

var (
	uploadID = regexp.MustCompile(`^[0-9a-f]{32}$`)

	errUploadID   = refusal{http.StatusBadRequest, "an upload's id must be 32 random hex digits"}
	errUploadGone = refusal{http.StatusGone, "this upload has expired, or continues elsewhere"}
	errRoomFreed  = refusal{http.StatusServiceUnavailable, "there was no room, so abandoned uploads were removed; try again"}
)

// unfinished is the file of an upload in parts. It holds a prefix of the upload, and is all the state that there is.
type unfinished struct {
	dir  serve.HiddenDir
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

// unfinishedName returns the file name for the id in a parameter of the query. The name depends on the account too, so
// an id is useless to other accounts.
func (q *request) unfinishedName(parameter string) (string, error) {
	id := q.http.URL.Query().Get(parameter)
	if !uploadID.MatchString(id) {
		return "", errUploadID
	}
	return fmt.Sprintf("%s%x", serve.UnfinishedPrefix, sha256.Sum256([]byte(q.user.Account+"/"+id))), nil
}

// changeOfUnfinished keeps other requests off an unfinished upload, in whichever top folder that is. A later request can
// abort a stalled one, as it would a PUT.
func (q *request) changeOfUnfinished(name string) change {
	return change{path: "/.dfs/" + name, upload: q.content}
}

// findUnfinished looks in both top folders, because the upload's folder may have been moved or removed meanwhile.
func (q *request) findUnfinished(name string) (unfinished, error) {
	tops := q.user.Tops()
	if contains(serve.SharedTop, q.path) {
		slices.Reverse(tops) // which saves calls
	}
	for _, top := range tops {
		dir, err := q.user.OpenHidden(top, serve.Uploads)
		if err == nil {
			_, err = dir.Files.Lstat(name)
		}
		if !holdsNoUpload(err) {
			return unfinished{dir: dir, name: name}, err
		}
	}
	return unfinished{}, errUploadGone
}

func holdsNoUpload(err error) bool {
	return isMissing(err) || errors.Is(err, syscall.EACCES) || errors.Is(err, serve.ErrHiddenNameTaken)
}

// topOf returns the top folder for the unfinished uploads to a path.
func (q *request) topOf(name string) (string, error) {
	dir, err := serve.RealPath(q.Files, path.Dir(name))
	if err != nil {
		return "", err
	}
	return q.user.TopFor(dir)
}

// removeUnfinished removes a top folder's unfinished uploads, of any account, that have not changed since a time.
func removeUnfinished(ctx context.Context, user *serve.User, top string, since time.Time) (removed int, _ error) {
	dir, err := user.OpenHidden(top, serve.Uploads)
	if holdsNoUpload(err) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	f, err := dir.Files.WithContext(ctx).Open("/", os.O_RDONLY|posixclient.OpenDirectory, 0)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }()
	for {
		entries, err := f.ReadDir(pageEntries)
		if err == io.EOF {
			return removed, nil
		} else if err != nil {
			return removed, err
		}
		for _, entry := range entries {
			if !isAbandoned(entry, since) {
				continue
			}
			if err := dir.Files.Unlink(entry.Name()); err == nil {
				removed++
			} else if unlessHidden(err) != nil {
				return removed, err
			}
		}
	}
}

// isAbandoned uses the ctime, because an attempt to finish an upload sets the mtime.
func isAbandoned(entry os.DirEntry, since time.Time) bool {
	info, err := entry.Info()
	if err != nil || !info.Mode().IsRegular() || !strings.HasPrefix(entry.Name(), serve.UnfinishedPrefix) {
		return false
	}
	stat, _ := posixclient.StatOf(info)
	return stat.Ctime.Before(since)
}

func expireUnfinished(ctx context.Context, user *serve.User, now time.Time) (failures error) {
	for _, top := range user.Tops() {
		_, err := removeUnfinished(ctx, user, top, now.Add(-unfinishedLife))
		failures = errors.Join(failures, err)
	}
	return failures
}

// freeRoomAfter removes abandoned uploads if a request has failed for lack of room. It returns the error for the client.
func (q *request) freeRoomAfter(failure error, now time.Time) error {
	isFull := errors.Is(failure, syscall.EDQUOT) || errors.Is(failure, syscall.ENOSPC)
	if !isFull || !q.user.IsAccount() {
		return failure
	}
	top, err := q.topOf(q.changedPath())
	if err != nil {
		return failure
	}
	if removed, _ := removeUnfinished(q.http.Context(), q.user, top, now.Add(-unfinishedLifeIfFull)); removed > 0 {
		return errRoomFreed
	}
	return failure
}
