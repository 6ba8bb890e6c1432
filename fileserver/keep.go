package fileserver

import (
	"context"
	"log/slog"
	"path"
	"strings"
	"syscall"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
)

// keepPage is how many entries of a directory are listed at a time.
const keepPage = 1024

// Keep marks a file or a tree as staying in the store, and moves its data back from the pool. With undo it clears the
// marks, and the leader then moves the data. The path starts at the root of the file system. Symbolic links are not
// followed. After an error, a second call continues the work.
func Keep(ctx context.Context, cl *cluster.Cluster, name string, undo bool) error {
	opt := Options{Name: "dfs pool keep", Logger: slog.New(slog.DiscardHandler)}
	return withFiles(ctx, cl, opt, func(files *fs.Server) error { return keepPath(ctx, files, name, !undo) })
}

func keepPath(ctx context.Context, files *fs.Server, name string, keep bool) error {
	name = path.Join("/", name)
	at := fs.DirEntry{Ino: fs.RootIno, Type: syscall.S_IFDIR}
	for part := range strings.FieldsFuncSeq(name, func(r rune) bool { return r == '/' }) {
		e, err := files.Lookup(ctx, &fs.Caller{}, at.Ino, part)
		if err != nil {
			return errors.New(errors.KindOf(err), "%q: %w; the path starts at the root of dfs, not of this machine", name, err)
		}
		if at.Ino, at.Type = e.Attr.Ino, e.Attr.Mode&syscall.S_IFMT; !keepable(at) {
			return errors.New(errors.KindInvalid, "%q is neither a file nor a directory; give a path without symbolic links", part)
		}
	}
	return keepTree(ctx, files, name, at, keep)
}

func keepable(e fs.DirEntry) bool {
	return e.Name != "." && e.Name != ".." && (e.Type == syscall.S_IFDIR || e.Type == syscall.S_IFREG)
}

// keepTree marks a directory before it lists the entries, so that later entries inherit the mark.
func keepTree(ctx context.Context, files *fs.Server, name string, at fs.DirEntry, keep bool) error {
	err := files.KeepInStore(ctx, at.Ino, keep)
	for cookie := uint64(0); err == nil && at.Type == syscall.S_IFDIR; {
		var page []fs.DirEntry
		if page, err = listPage(ctx, files, at.Ino, cookie); len(page) == 0 {
			break
		}
		for _, e := range page {
			if cookie = e.Cookie; !keepable(e) {
				continue
			}
			if err := keepTree(ctx, files, path.Join(name, e.Name), e, keep); err != nil {
				return err
			}
		}
	}
	if err == nil || errors.Is(err, errors.KindStale) || errors.Is(err, errors.KindNotExist) { // removed meanwhile
		return nil
	}
	return errors.New(errors.KindOf(err), "%q: %w", name, err)
}

func listPage(ctx context.Context, files *fs.Server, dir fs.Ino, cookie uint64) (page []fs.DirEntry, _ error) {
	h, err := files.OpenDir(ctx, &fs.Caller{}, dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = files.ReleaseDir(ctx, h) }() // nothing was written through it
	err = files.ReadDir(ctx, h, cookie, false, func(e fs.DirEntry) bool {
		page = append(page, e)
		return len(page) < keepPage
	})
	return page, err
}
