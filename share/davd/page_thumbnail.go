package davd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"

	"dfs/posixclient"
	"dfs/share/thumbnail"
	"dfs/share/trash"
)

// pageThumbnail serves the thumbnail of a picture to the page. Package thumbnail makes and caches it.
type pageThumbnail struct {
	*exchange
	maker *thumbnail.Maker
}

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
func (t pageThumbnail) openPicture() (f *posixclient.File, err error) {
	if t.http.URL.Query().Get("thumbnail") == "" {
		return t.Files.Open(t.path, os.O_RDONLY, 0)
	}
	err = pageTrash{t.exchange}.withEntry("thumbnail", func(_ context.Context, bin trash.Trash, key string) (err error) {
		f, err = bin.OpenEntry(key)
		return err
	})
	return f, err
}

// send opens the picture first, because only that checks the user's permission.
func (t pageThumbnail) send() error {
	f, err := t.openPicture()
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
	t.out.Header().Set("ETag", tag)
	t.out.Header().Set("Vary", "Cookie") // a browser's back button ignores no-cache, even after a logout
	if strings.Contains(t.http.Header.Get("If-None-Match"), tag) {
		t.out.WriteHeader(http.StatusNotModified)
		return nil
	}
	image, err := t.maker.Get(t.http.Context(), t.user.Account, file, version)
	if _, isRefused := errors.AsType[thumbnail.Refusal](err); isRefused {
		return refusal{http.StatusUnsupportedMediaType, err.Error()}
	} else if errors.Is(err, thumbnail.ErrChanged) {
		return refusal{http.StatusConflict, err.Error()}
	} else if err != nil {
		return t.unlessAborted(err)
	}
	t.out.Header().Set("Content-Type", image.ContentType)
	t.out.Header().Set("Content-Length", strconv.Itoa(len(image.Data)))
	_, err = t.out.Write(image.Data)
	return t.unlessAborted(err)
}
