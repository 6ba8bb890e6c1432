package davd

import (
	_ "embed"
	"errors"
	"html/template"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
)

//go:embed listing.html
var listingHTML string

var listingPage = template.Must(template.New("").Parse(listingHTML))

// list returns the files and directories at the request's path. It follows symbolic links, and omits broken ones.
func (q *request) list() (list []os.FileInfo, _ error) {
	entries, err := q.Files.ReadDir(q.path)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		stat, err := e.Info()
		if e.Type() == os.ModeSymlink {
			if stat, err = q.Files.Stat(path.Join(q.path, e.Name())); isMissing(err) || errors.Is(err, os.ErrPermission) {
				continue
			}
		}
		if err != nil {
			return nil, err
		}
		if stat.IsDir() || stat.Mode().IsRegular() {
			list = append(list, stat)
		}
	}
	return list, nil
}

// prepareListing fetches all that a PROPFIND reports. The library would ask for each entry three times, and would
// report a directory that it cannot read as empty.
func (q *request) prepareListing() error {
	stat, err := q.Files.Stat(q.path)
	if err != nil {
		return err
	}
	q.listed[q.path] = info{stat}
	switch depth := q.http.Header.Get("Depth"); {
	case !stat.IsDir() || depth == "0":
		return nil
	case depth != "1":
		return refusal{http.StatusForbidden, "a PROPFIND of a directory needs the header Depth, with 0 or 1"}
	}
	q.entries, err = q.list()
	for _, e := range q.entries {
		q.listed[path.Join(q.path, e.Name())] = info{e}
	}
	return err
}

type link struct{ Name, URL, Size, Modified string }

func linkTo(name string) link {
	return link{Name: escape.Text(path.Base(name)), URL: (&url.URL{Path: name}).EscapedPath()}
}

func (q *request) showListing(w http.ResponseWriter) error {
	entries, err := q.list()
	if err != nil {
		return err
	}
	slices.SortStableFunc(entries, func(a, b os.FileInfo) int {
		return strings.Compare(strings.ToLower(a.Name()), strings.ToLower(b.Name()))
	})
	page := struct {
		Title              string
		Trail, Dirs, Files []link
	}{Title: escape.Text(q.path)}
	for dir := q.path; dir != "/"; dir = path.Dir(dir) {
		page.Trail = slices.Insert(page.Trail, 0, linkTo(dir))
	}
	for _, e := range entries {
		l := linkTo(path.Join(q.path, e.Name()))
		l.Size = parse.SizeText(uint64(e.Size()))
		if e.ModTime().Unix() != 0 {
			l.Modified = e.ModTime().Format("2006-01-02 15:04 MST")
		}
		if e.IsDir() {
			page.Dirs = append(page.Dirs, l)
		} else {
			page.Files = append(page.Files, l)
		}
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'")
	return listingPage.Execute(w, page)
}
