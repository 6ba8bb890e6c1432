package posixclient

import (
	"context"
	"strings"
	"syscall"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/filepb"
)

// symlinksMax is how many symlinks one path may lead through, as in Linux.
const symlinksMax = 40

// pathMax is what a path must be shorter than, in bytes, as in Linux.
const pathMax = 4096

// walksMax bounds how often a path is walked anew because others remove and replace what it leads through.
const walksMax = 100

// anew runs f, which walks a path and then works on the inodes it found by their numbers, and again where one of them is gone by then: what
// replaces it atomically has the name at every moment.
func (c *Client) anew(f func() error) error {
	for walks := 1; ; walks++ {
		if err := f(); !errors.Is(err, errors.KindStale) || walks == walksMax {
			return err
		}
		if c.dir != nil {
			c.dir.stale.Store(true)
		}
	}
}

// walkState is a path being resolved: the directories walked so far, and what is left.
type walkState struct {
	stack []node // from the root to where we are
	rest  []string
	links int
}

// split gives a path's components. Empty ones are dropped; a slash at the end counts as
// "/.", so that what is before it must be a directory.
func split(path string) []string {
	parts := strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
	if len(parts) > 0 && strings.HasSuffix(path, "/") {
		parts = append(parts, ".")
	}
	return parts
}

// cut splits a path into what leads to its last component, that component ("/" for
// the root itself), and whether slashes follow it.
func cut(path string) (dir, name string, slash bool) {
	trimmed := strings.TrimRight(path, "/")
	if trimmed == "" {
		return "/", "/", false
	}
	i := strings.LastIndexByte(trimmed, '/')
	return trimmed[:i+1], trimmed[i+1:], len(trimmed) < len(path)
}

func baseName(path string) string {
	_, name, _ := cut(path)
	return name
}

func join(dir, name string) string { return strings.TrimRight(dir, "/") + "/" + name }

// prefixes lists "/a", "/a/b", … for MkdirAll.
func prefixes(path string) []string {
	var list []string
	at := ""
	for _, p := range split(path) {
		if p != "." {
			at += "/" + p
			list = append(list, at)
		}
	}
	return list
}

func isDir(a *filepb.Attr) bool  { return a.GetMode()&syscall.S_IFMT == syscall.S_IFDIR }
func isLink(a *filepb.Attr) bool { return a.GetMode()&syscall.S_IFMT == syscall.S_IFLNK }

func checkPath(path string) error {
	switch {
	case path == "":
		return errors.Of(errors.KindNotExist)
	case len(path) >= pathMax:
		return errors.Of(errors.KindNameTooLong)
	case strings.IndexByte(path, 0) >= 0:
		return errors.Of(errors.KindInvalid)
	}
	return nil
}

// resolve returns the attributes of what path names, for a change. KindReadOnly if that is not in the live file system.
func (c *Client) resolve(path string, follow bool) (*filepb.Attr, error) {
	n, err := c.walk(path, follow)
	if err == nil && n.c.view != liveView {
		return nil, errors.Of(errors.KindReadOnly)
	}
	return n.Attr, err
}

// walk returns what path names. All paths begin at the root.
func (c *Client) walk(path string, follow bool) (node, error) {
	if err := checkPath(path); err != nil {
		return node{}, err
	}
	if dir, name, ok := c.resolvedParent(path); ok {
		if n, err := dir.child(name); err != nil || !follow || !isLink(n.Attr) {
			return n, err
		}
	}
	c = c.at(liveView)
	w := &walkState{stack: []node{{&filepb.Attr{Ino: c.topIno(), Mode: syscall.S_IFDIR}, c}}, rest: split(path)}
	for len(w.rest) > 0 {
		if err := w.step(follow || len(w.rest) > 1); err != nil {
			return node{}, err
		}
	}
	if len(w.stack) == 1 {
		return c.root()
	}
	return w.stack[len(w.stack)-1], nil
}

// step walks one component.
func (w *walkState) step(follow bool) error {
	name := w.rest[0]
	w.rest = w.rest[1:]
	here := w.stack[len(w.stack)-1]
	if !isDir(here.Attr) {
		return errors.Of(errors.KindNotDir)
	}
	switch name {
	case ".":
		return nil
	case "..":
		w.stack = w.stack[:max(1, len(w.stack)-1)]
		return nil
	}
	child, err := here.child(name)
	if err != nil {
		return err
	}
	if !isLink(child.Attr) || !follow {
		w.stack = append(w.stack, child)
		return nil
	}
	if w.links++; w.links > symlinksMax {
		return errors.Of(errors.KindLoop)
	}
	target, err := child.c.readlink(child.GetIno())
	if err != nil {
		return err
	}
	if strings.HasPrefix(target, "/") {
		w.stack = w.stack[:1]
	}
	w.rest = append(split(target), w.rest...)
	return nil
}

// place is where a name is, or will be.
type place struct {
	dir   uint64
	path  string // of dir, ending in a slash
	name  string
	slash bool // the path had a slash at its end: the name is to be a directory's
}

// normal tells a name that can be made and removed from ".", ".." and the root.
func (p place) normal() bool { return p.name != "." && p.name != ".." && p.name != "/" }

// parent resolves all of path but its last component.
func (c *Client) parent(path string) (place, error) {
	if err := checkPath(path); err != nil {
		return place{}, err
	}
	if dir, name, ok := c.resolvedParent(path); ok && dir.c.view == liveView {
		return place{dir: dir.GetIno(), path: c.dir.prefix, name: name}, nil
	}
	p := place{dir: c.topIno(), path: "/"}
	var above string
	above, p.name, p.slash = cut(path)
	if len(split(above)) == 0 {
		return p, nil
	}
	dir, err := c.resolve(above, true)
	if err != nil {
		return place{}, err
	}
	p.dir, p.path = dir.GetIno(), above
	return p, nil
}

// newName is the place of a name that is to be made and is no directory's.
func (c *Client) newName(path string) (place, error) {
	p, err := c.parent(path)
	if err != nil {
		return p, err
	}
	if !p.normal() {
		return p, errors.Of(errors.KindExist)
	}
	if p.slash {
		if _, err := c.lookup(p.dir, p.name); err != nil {
			return p, err
		}
		return p, errors.Of(errors.KindExist)
	}
	return p, nil
}

func (c *Client) getAttr(ino uint64) (attr *filepb.Attr, err error) {
	if c.view == virtualView {
		return virtualAttr(ino), nil
	}
	r, err := query(c, "stat", filepb.FilesClient.GetAttr, &filepb.InodeRequest{Caller: c.caller(), Ino: ino})
	return r.GetAttr(), err
}

func (c *Client) lookup(dir uint64, name string) (attr *filepb.Attr, err error) {
	r, err := query(c, "lookup", filepb.FilesClient.Lookup,
		&filepb.NameRequest{Caller: c.caller(), Dir: dir, Name: []byte(name)})
	return r.GetAttr(), err
}

// withNode calls use with what path names, and walks again as anew does.
func (c *Client) withNode(path string, follow bool, use func(node) error) error {
	return c.anew(func() error {
		n, err := c.walk(path, follow)
		if err != nil {
			return err
		}
		return use(n)
	})
}

// rpc is a method of filepb.FilesClient.
type rpc[Q, R any] func(filepb.FilesClient, context.Context, Q, ...grpc.CallOption) (R, error)

// query sends a request that changes nothing.
func query[Q, R any](c *Client, what string, method rpc[Q, R], request Q) (reply R, err error) {
	err = c.conn.Call(c.ctx, what, func(ctx context.Context, a *fileconn.Attachment) (err error) {
		reply, err = method(a.Files, ctx, request)
		return err
	})
	return reply, err
}

// change sends a request that must take effect only once.
func change[Q, R any](c *Client, what string, method rpc[Q, R], request Q) error {
	return c.conn.Change(c.ctx, what, func(ctx context.Context, a *fileconn.Attachment) error {
		_, err := method(a.Files, ctx, request)
		return err
	})
}
