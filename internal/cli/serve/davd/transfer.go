package davd

import (
	"cmp"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"syscall"

	"dfs/posixclient"
)

// transfer is the state of a COPY or a MOVE. The library removes the destination before it knows that it can succeed.
// So a file replaces a file atomically, and any other destination is set aside until the end.
type transfer struct {
	source os.FileInfo
	to     string
	aside  string      // the old destination's temporary name
	made   os.FileInfo // the top directory of the copy
}

var errOverlap = refusal{http.StatusForbidden, "the source and the destination overlap"}

func (q *request) prepareTransfer() error {
	header := q.http.Header
	destination, err := url.Parse(header.Get("Destination"))
	overwrite := strings.ToUpper(cmp.Or(header.Get("Overwrite"), "T"))
	if err != nil || destination.Path == "" || overwrite != "T" && overwrite != "F" {
		return refusal{http.StatusBadRequest, "the header Destination or Overwrite is not valid"}
	}
	if strings.ContainsAny(header.Get("Destination"), "#?") { // /photos/#1.jpg would replace /photos
		return refusal{http.StatusBadRequest, "in the header Destination, write # as %23 and ? as %3F"}
	}
	header.Set("Overwrite", overwrite)
	t := &q.transfer
	if t.to = clean(destination.Path); contains(q.path, t.to) || contains(t.to, q.path) {
		return errOverlap
	}
	if t.source, err = q.Files.Stat(q.path); err != nil {
		return err
	}
	if _, err = q.Files.Stat(path.Dir(t.to)); isMissing(err) {
		return refusal{http.StatusConflict, "the destination's directory does not exist"}
	}
	return err
}

func contains(dir, name string) bool { return dir == "/" || strings.HasPrefix(name+"/", dir+"/") }

func (q *request) clearDestination(name string) error {
	t := &q.transfer
	if name != t.to { // another client writes into the copy
		return syscall.ENOTEMPTY
	}
	old, err := q.Files.Lstat(name)
	switch {
	case err != nil:
		return err
	case inode(old) == inode(t.source):
		return errOverlap
	case !old.IsDir() && !t.source.IsDir():
		return nil
	}
	aside := nameBeside(name)
	if err := q.Files.Rename(name, aside); err != nil {
		return err
	}
	t.aside = aside
	if _, err = q.Files.Stat(q.path); isMissing(err) { // a symbolic link led into the destination
		return errOverlap
	}
	return err
}

// finishTransfer removes the old destination after a success, and restores it after a failure.
func (q *request) finishTransfer(succeeded bool) (err error) {
	t := q.transfer
	switch {
	case t.aside == "":
	case succeeded:
		err = q.Files.RemoveAll(t.aside)
	default:
		if t.made != nil {
			err = q.Files.RemoveAll(t.to)
		}
		err = cmp.Or(err, q.Files.Rename2(t.aside, t.to, posixclient.RenameNoReplace))
	}
	if err != nil {
		q.Log.Error("the old destination remains under another name", "destination", t.to, "name", t.aside, "error", err)
	}
	return err
}

// listForCopy returns the entries that the library is to copy. It copies symbolic links itself, as links, and leaves
// out the copy, so that no COPY runs in a circle.
func (q *request) listForCopy(dir string) (list []os.FileInfo, _ error) {
	entries, err := q.Files.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		stat, err := e.Info()
		switch {
		case err != nil:
		case e.Type() == os.ModeSymlink:
			err = q.copyLink(path.Join(dir, e.Name()))
		case (e.IsDir() || e.Type().IsRegular()) && inode(stat) != inode(q.transfer.made):
			list = append(list, stat)
		}
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

func (q *request) copyLink(name string) error {
	target, err := q.Files.Readlink(name)
	if err != nil {
		return err
	}
	return q.Files.Symlink(target, q.transfer.to+strings.TrimPrefix(name, q.path))
}
