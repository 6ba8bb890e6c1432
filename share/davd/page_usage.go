package davd

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"dfs/posixclient"
	"dfs/share"
	"dfs/share/trash"
)

// uploadAttr describes an unfinished upload as "ID SIZE PATH", so that the page can list it in any browser.
const uploadAttr = "user.dfs.upload"

// hiddenUsage is the reply to "GET TOP/?usage": what counts against a top folder's quota, but is in none of its folders.
type hiddenUsage struct {
	TrashBytes int64          `json:"bytes"`
	More       bool           `json:"more"` // the trash may hold more
	Uploads    []listedUpload `json:"uploads"`
}

// listedUpload is an unfinished upload of the account.
type listedUpload struct {
	ID      string `json:"id"`
	Href    string `json:"href"` // of its destination
	Size    int64  `json:"size"`
	Stored  int64  `json:"stored"`
	Changed int64  `json:"changed"` // seconds since 1970
}

func sendHiddenUsage(x *exchange) error {
	var listing trash.Listing
	bin, err := pageTrash{x}.open()
	if err == errNoTrash {
		return err
	} else if err == nil {
		listing, _ = bin.Count(x.http.Context()) // the trash's own screen reports its faults
	}
	uploads, err := listUnfinished(x)
	if err != nil {
		return x.unlessAborted(err)
	}
	return x.sendJSON(hiddenUsage{TrashBytes: listing.Bytes, More: listing.IsIncomplete, Uploads: uploads})
}

// listUnfinished has only the account's own files whose name follows from their id. Others can put files into the shared
// folder's directory.
func listUnfinished(x *exchange) ([]listedUpload, error) {
	uploads := []listedUpload{}
	dir, err := x.user.OpenHidden(x.path, share.Uploads)
	if holdsNoUpload(err) {
		return uploads, nil
	} else if err != nil {
		return nil, err
	}
	err = share.OneIdentity(dir.Files).ReadPages(dir.Files, "/", pageEntries, func(page []os.FileInfo) error {
		for _, file := range page {
			text, err := dir.Files.Lgetxattr(file.Name(), uploadAttr)
			if unlessHidden(err) != nil && !errors.Is(err, syscall.ENODATA) {
				return err
			}
			u, isWellFormed := parseListedUpload(file, string(text))
			if isWellFormed && x.user.Owns(file) && file.Name() == unfinishedNameOf(x.user, u.ID) {
				u.Href = hrefBelow(x.prefix, "", false) + u.Href
				uploads = append(uploads, u)
			}
		}
		return nil
	})
	return uploads, err
}

func parseListedUpload(file os.FileInfo, attribute string) (_ listedUpload, isWellFormed bool) {
	stat, _ := posixclient.StatOf(file)
	u := listedUpload{Stored: file.Size(), Changed: stat.Ctime.Unix()}
	_, err := fmt.Sscanln(attribute, &u.ID, &u.Size, &u.Href)
	return u, err == nil && uploadID.MatchString(u.ID) && u.Size >= 0 && strings.HasPrefix(u.Href, "/")
}

// describe sets uploadAttr. A failed attempt to finish the upload may have made the file read-only.
func (p pageUpload) describe(u unfinished, size int64) error {
	text := fmt.Appendf(nil, "%s %d %s", p.http.URL.Query().Get("begin"), size, hrefBelow("", p.path, false))
	return unlessHidden(p.withRoom(u.path(), func() error { return u.dir.Files.Setxattr(u.name, uploadAttr, text, 0) }))
}

// withoutDescription removes uploadAttr before the file gets its name, so that watchers see no change after that. If
// naming fails, the upload is listed again.
func withoutDescription(f *posixclient.File, name func() error) error {
	text, readErr := f.Getxattr(uploadAttr)
	_ = f.Removexattr(uploadAttr) // it means nothing outside the hidden directory
	err := name()
	if err != nil && readErr == nil {
		_ = f.Setxattr(uploadAttr, text, 0) // an unlisted upload expires too
	}
	return err
}
