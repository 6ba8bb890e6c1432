package davd

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path"
	"strings"

	"dfs/posixclient"
	"dfs/share"
	"dfs/share/trash"
)

// pageEntries is the number of a directory's entries that a request holds at once.
const pageEntries = 1000

// exchange is what WebDAV and the page's jobs have in common: a user, a path, the HTTP request and its reply. It does not
// lead to the Server, so a job is given each table that it uses.
type exchange struct {
	user     *share.User
	Files    *posixclient.Client // the user's
	http     *http.Request
	content  *body // to be read instead of http.Body
	out      *response
	prefix   string // Options.Prefix
	path     string // in the share, as storedPath spells it
	sentPath string // as the client spells it
	log      *slog.Logger
}

// keeper makes the changes that need room, or that lose a file.
func (x *exchange) keeper() trash.Keeper { return trash.Keeper{User: x.user, Log: x.log} }

// withRoom is Keeper.WithRoom.
func (x *exchange) withRoom(name string, change func() error) error {
	return x.keeper().WithRoom(name, change)
}

// readContent reads the whole body. tooLarge explains the limit to the client.
func (x *exchange) readContent(bytesMax int, tooLarge string) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(x.content, int64(bytesMax)+1))
	if len(content) > bytesMax {
		err = refusal{http.StatusRequestEntityTooLarge, tooLarge}
	}
	return content, err
}

// statIfExists returns nil for a missing file.
func (x *exchange) statIfExists(name string) (os.FileInfo, error) {
	return ifExists(x.Files.Stat(name))
}

func ifExists(stat os.FileInfo, err error) (os.FileInfo, error) {
	if isMissing(err) {
		return nil, nil
	}
	return stat, err
}

// statFolder returns the attributes of the request's directory.
func (x *exchange) statFolder() (os.FileInfo, error) {
	stat, err := x.Files.Stat(x.path)
	if err == nil && !stat.IsDir() {
		return nil, refusal{http.StatusConflict, "this is a file, not a folder"}
	}
	return stat, err
}

func (x *exchange) eachEntry(dir string, use func(os.FileInfo) error) error {
	return x.user.ReadPages(x.Files, dir, pageEntries, func(page []os.FileInfo) error {
		for _, stat := range page {
			if err := use(stat); err != nil {
				return err
			}
		}
		return nil
	})
}

// visible returns the files and directories among entries of the request's path. It follows symbolic links, and omits
// broken ones.
func (x *exchange) visible(page []os.FileInfo) (list []os.FileInfo, _ error) {
	for _, stat := range page {
		if stat.Mode().Type() == os.ModeSymlink {
			target, err := x.Files.Stat(path.Join(x.path, stat.Name()))
			if unlessHidden(err) != nil {
				return nil, err
			} else if err == nil {
				stat = target
			}
		}
		if stat.IsDir() || stat.Mode().IsRegular() {
			list = append(list, stat)
		}
	}
	return list, nil
}

// resolveParent resolves the symbolic links in all but the last component.
func resolveParent(files *posixclient.Client, name string) (string, error) {
	dir, err := share.RealPath(files, path.Dir(name))
	return path.Join(dir, path.Base(name)), err
}

// href spells the request's path as the client did, because clients ignore what is not below the URL that they sent.
func (x *exchange) href(name string, isDir bool) string {
	if x.sentPath != x.path && contains(x.path, name) {
		name = x.sentPath + strings.TrimPrefix(name, x.path)
	}
	return hrefBelow(x.prefix, name, isDir)
}

func (x *exchange) beginJSON() {
	x.out.Header().Set("Content-Type", "application/json")
	x.out.Header().Set("Cache-Control", "no-store") // a browser's back button ignores no-cache, even after a logout
}

func (x *exchange) sendJSON(reply any) error {
	x.beginJSON()
	return json.NewEncoder(x.out).Encode(reply)
}

// sendStatus replies with a status alone, unless the handler's last step has failed with err.
func (x *exchange) sendStatus(status int, err error) error {
	if err == nil {
		x.out.WriteHeader(status)
	}
	return err
}

// unlessAborted keeps a request out of the log if its client has gone. The page aborts many while the user scrolls or
// types.
func (x *exchange) unlessAborted(err error) error {
	if err != nil && x.http.Context().Err() != nil {
		return refusal{http.StatusRequestTimeout, "the request was aborted"}
	}
	return err
}
