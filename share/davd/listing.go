package davd

import (
	"bufio"
	"cmp"
	_ "embed"
	"html/template"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
)

const (
	// sortBytesMax is the memory in which all listings for browsers are sorted. One that finds it used up is sent in
	// several sorted parts.
	sortBytesMax = 48 << 20
	rowBytes     = 80 // without the name
)

//go:embed listing.html
var listingHTML string

var listingPage = template.Must(template.New("").Parse(listingHTML))

// link is what the template shows of a file.
type link struct {
	Name, URL, Size, Modified string
	IsDir                     bool
}

// row is an entry that waits to be sorted.
type row struct {
	name, sortKey string
	size, mtime   int64
	isDir         bool
}

// listing is a directory's page for browsers. The exported fields are for the template.
type listing struct {
	Title, Root string
	Trail       []link
	Parts       int // the sorted parts that were sent

	q        *request
	out      *bufio.Writer
	rows     []row
	reserved int64 // of q.sorting
}

func (q *request) linkTo(name string, isDir bool) link {
	return link{Name: escape.Text(path.Base(name)), URL: q.href(name, isDir), IsDir: isDir}
}

func (q *request) showListing() error {
	l := &listing{Title: escape.Text(q.path), Root: q.href("/", true), q: q, out: bufio.NewWriterSize(q.out, sendBytes)}
	defer l.release()
	for dir := q.path; dir != "/"; dir = path.Dir(dir) {
		l.Trail = slices.Insert(l.Trail, 0, q.linkTo(dir, true))
	}
	q.out.Header().Set("Content-Type", "text/html; charset=utf-8")
	q.out.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'")
	if err := listingPage.ExecuteTemplate(l.out, "head", l); err != nil {
		return err
	}
	if err := q.readPages(l.add); err != nil {
		return err
	}
	if err := l.sendPart(); err != nil {
		return err
	}
	if err := listingPage.ExecuteTemplate(l.out, "foot", l); err != nil {
		return err
	}
	return l.out.Flush()
}

func (l *listing) add(page []os.FileInfo) error {
	page, err := l.q.visible(page)
	if err != nil {
		return err
	}
	var bytes int64
	for _, stat := range page {
		r := row{name: stat.Name(), size: stat.Size(), mtime: stat.ModTime().Unix(), isDir: stat.IsDir()}
		r.sortKey = strings.ToLower(r.name)
		l.rows = append(l.rows, r)
		bytes += int64(rowBytes + len(r.name) + len(r.sortKey))
	}
	if !l.q.sorting.TryAcquire(bytes) {
		return l.sendPart()
	}
	l.reserved += bytes
	return nil
}

func compareRows(a, b row) int {
	switch {
	case a.isDir == b.isDir:
		return cmp.Or(strings.Compare(a.sortKey, b.sortKey), strings.Compare(a.name, b.name))
	case a.isDir:
		return -1
	}
	return 1
}

func (l *listing) sendPart() error {
	defer l.release()
	if len(l.rows) > 0 {
		l.Parts++
	}
	slices.SortFunc(l.rows, compareRows)
	for _, r := range l.rows {
		shown := l.q.linkTo(path.Join(l.q.path, r.name), r.isDir)
		shown.Size = parse.SizeText(uint64(r.size))
		if r.mtime != 0 {
			shown.Modified = time.Unix(r.mtime, 0).Format("2006-01-02 15:04 MST")
		}
		if err := listingPage.ExecuteTemplate(l.out, "row", shown); err != nil {
			return err
		}
	}
	return nil
}

func (l *listing) release() {
	l.q.sorting.Release(l.reserved)
	l.reserved = 0
	l.rows = nil
}
