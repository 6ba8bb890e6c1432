package davd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"

	"dfs/internal/serve/thumbnail"
	"dfs/internal/serve/trash"
	"dfs/posixclient"
)

// pictureFile is a file that the user has opened.
type pictureFile struct{ *posixclient.File }

var _ thumbnail.File = pictureFile{}

func (f pictureFile) Version() (thumbnail.Version, error) {
	info, err := f.Stat()
	if err != nil {
		return thumbnail.Version{}, err
	}
	if info.IsDir() {
		return thumbnail.Version{}, refusal{http.StatusConflict, "this is a folder, not a picture"}
	}
	stat, _ := posixclient.StatOf(info)
	return thumbnail.Version{Inode: liveInode(info), Size: info.Size(), CtimeNanos: stat.Ctime.UnixNano()}, nil
}

// openPicture opens the request's path, or the entry of its trash whose id the query has.
func (q *request) openPicture() (f *posixclient.File, err error) {
	if q.http.URL.Query().Get("thumbnail") == "" {
		return q.Files.Open(q.path, os.O_RDONLY, 0)
	}
	err = q.withEntry("thumbnail", func(_ context.Context, bin trash.Trash, key string) (err error) {
		f, err = bin.OpenEntry(key)
		return err
	})
	return f, err
}

// thumbnail opens the picture first, because only that checks the user's permission.
func (q *request) thumbnail() error {
	f, err := q.openPicture()
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	file := pictureFile{f}
	version, err := file.Version()
	if err != nil {
		return err
	}
	tag := fmt.Sprintf(`"t%x-%x-%x"`, version.Inode, version.CtimeNanos, version.Size)
	q.out.Header().Set("ETag", tag)
	q.out.Header().Set("Vary", "Cookie") // a browser's back button ignores no-cache, even after a logout
	if strings.Contains(q.http.Header.Get("If-None-Match"), tag) {
		q.out.WriteHeader(http.StatusNotModified)
		return nil
	}
	image, err := q.thumbnails.Get(q.http.Context(), q.user.Account, file, version)
	if _, isRefused := errors.AsType[thumbnail.Refusal](err); isRefused {
		return refusal{http.StatusUnsupportedMediaType, err.Error()}
	} else if errors.Is(err, thumbnail.ErrChanged) {
		return refusal{http.StatusConflict, err.Error()}
	} else if err != nil {
		return q.unlessAborted(err)
	}
	q.out.Header().Set("Content-Type", image.ContentType)
	q.out.Header().Set("Content-Length", strconv.Itoa(len(image.Data)))
	_, err = q.out.Write(image.Data)
	return q.unlessAborted(err)
}

// unlessAborted keeps a request out of the log if its client has gone. The page aborts many while the user scrolls or
// types.
func (q *request) unlessAborted(err error) error {
	if err != nil && q.http.Context().Err() != nil {
		return refusal{http.StatusRequestTimeout, "the request was aborted"}
	}
	return err
}
