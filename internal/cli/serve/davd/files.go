package davd

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"os"
	"path"

	"golang.org/x/net/webdav"

	"dfs/posixclient"
)

var (
	_ webdav.FileSystem      = (*request)(nil)
	_ webdav.DeadPropsHolder = (*resource)(nil)
	_ io.WriterTo            = (*resource)(nil)
	_ webdav.ETager          = info{}
	_ webdav.ContentTyper    = info{}
)

// info lets the library describe a file without reading it.
type info struct{ os.FileInfo }

func (i info) ETag(context.Context) (string, error)        { return etag(i.FileInfo), nil }
func (i info) ContentType(context.Context) (string, error) { return contentType(i.Name()), nil }

func inode(i os.FileInfo) uint64 {
	stat, _ := posixclient.StatOf(i)
	return stat.Ino
}

func etag(i os.FileInfo) string {
	return fmt.Sprintf(`"%x-%x-%x"`, inode(i), i.ModTime().UnixNano(), i.Size())
}

func contentType(name string) string {
	return cmp.Or(mime.TypeByExtension(path.Ext(name)), "application/octet-stream")
}

func (q *request) Stat(_ context.Context, name string) (os.FileInfo, error) {
	if known, ok := q.listed[clean(name)]; ok {
		return known, nil
	}
	stat, err := q.Files.Stat(clean(name))
	return info{stat}, q.note(err)
}

func (q *request) Mkdir(_ context.Context, name string, mode os.FileMode) error {
	name = clean(name)
	err := q.Files.Mkdir(name, mode|0o700)
	if err == nil && name == q.transfer.to {
		q.transfer.made, err = q.Files.Stat(name)
	}
	return q.note(err)
}

func (q *request) RemoveAll(_ context.Context, name string) error {
	if q.http.Method != http.MethodDelete {
		return q.note(q.clearDestination(clean(name)))
	}
	return q.note(q.Files.RemoveAll(clean(name)))
}

func (q *request) Rename(_ context.Context, from, to string) error {
	flags := posixclient.RenameNoReplace
	if q.mayReplace() {
		flags = 0
	}
	return q.note(q.Files.Rename2(clean(from), clean(to), flags))
}

func (q *request) OpenFile(ctx context.Context, name string, flags int, mode os.FileMode) (webdav.File, error) {
	if flags&os.O_CREATE != 0 {
		u, err := q.newUpload(clean(name), mode)
		return u, q.note(err)
	}
	stat, err := q.Stat(ctx, name)
	return &resource{q: q, path: clean(name), stat: stat}, err
}

// unsupported has the methods of webdav.File that the library does not call on every kind of file.
type unsupported struct{}

func (unsupported) Read([]byte) (int, error)           { return 0, errors.ErrUnsupported }
func (unsupported) Write([]byte) (int, error)          { return 0, errors.ErrUnsupported }
func (unsupported) Seek(int64, int) (int64, error)     { return 0, errors.ErrUnsupported }
func (unsupported) Readdir(int) ([]os.FileInfo, error) { return nil, errors.ErrUnsupported }

// resource is a file or directory that the library describes or copies. No node has it open.
type resource struct {
	unsupported
	q    *request
	path string
	stat os.FileInfo
}

func (r *resource) Stat() (os.FileInfo, error) { return r.stat, nil }
func (r *resource) Close() error               { return nil }

func (r *resource) Readdir(int) ([]os.FileInfo, error) {
	if r.q.http.Method != "COPY" {
		return r.q.entries, nil
	}
	list, err := r.q.listForCopy(r.path)
	return list, r.q.note(err)
}

// WriteTo serves the io.Copy of a COPY.
func (r *resource) WriteTo(w io.Writer) (int64, error) {
	f, err := r.q.Files.Open(r.path, os.O_RDONLY, 0)
	if err != nil {
		r.q.failure = err
		return 0, err
	}
	defer func() { _ = f.Close() }()
	return io.Copy(w, f)
}

// DeadProps reports the space of a directory as in RFC 4331.
func (r *resource) DeadProps() (map[xml.Name]webdav.Property, error) {
	if !r.q.wantsQuota || !r.stat.IsDir() {
		return nil, nil
	}
	u, err := r.q.Files.StatFSAt(r.path)
	if isMissing(err) || errors.Is(err, os.ErrPermission) {
		return nil, nil
	}
	props := map[xml.Name]webdav.Property{}
	for local, n := range map[string]uint64{"quota-available-bytes": u.Available, "quota-used-bytes": u.Total - u.Free} {
		name := xml.Name{Space: "DAV:", Local: local}
		props[name] = webdav.Property{XMLName: name, InnerXML: fmt.Append(nil, n)}
	}
	return props, r.q.note(err)
}

// Patch refuses, because clients' own properties are not stored.
func (*resource) Patch(patches []webdav.Proppatch) ([]webdav.Propstat, error) {
	refused := webdav.Propstat{Status: http.StatusForbidden}
	for _, p := range patches {
		refused.Props = append(refused.Props, p.Props...)
	}
	return []webdav.Propstat{refused}, nil
}
