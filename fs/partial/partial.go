// Package partial renames the files that have zeros in place of lost data, so that no program takes them for whole.
//
// Each name of such a file gets a suffix, and loses it when the file is filled or the loss is accepted. The name is the
// only record. So a name that has no room for the suffix loses its end for good. No rename replaces another file.
package partial

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// Suffix ends the name of a file that lacks data.
const Suffix = ".dfs-partial"

var anySuffix = regexp.MustCompile(`(?s)^(.+)\.dfs-partial(-[0-9]+)?$`)

// WholeName returns a name or a path without the suffix.
func WholeName(name string) string {
	dir, base := path.Split(name)
	if match := anySuffix.FindStringSubmatch(base); match != nil {
		return dir + match[1]
	}
	return name
}

// TakeName calls take with "NAME.dfs-partial", "NAME.dfs-partial-2" and so on, until that gives no KindExist.
func TakeName(whole string, take func(name string) error) (name string, _ error) {
	for try, suffix := 1, Suffix; ; try++ {
		name = whole + suffix
		if len(name) > layout.NameMax {
			name = strings.ToValidUTF8(whole[:layout.NameMax-len(suffix)], "_") + suffix
		}
		if err := take(name); !errors.Is(err, errors.KindExist) {
			return name, err
		}
		suffix = fmt.Sprintf("%s-%d", Suffix, try+1)
	}
}

// Link is one name of a file.
type Link struct {
	Ino, Dir fs.Ino
	Path     string
}

// Links returns all names of the wanted regular files, by inode. It skips damaged directories.
func Links[V any](ctx context.Context, image fsimage.Image, wanted map[uint64]V) (map[uint64][]Link, error) {
	links := map[uint64][]Link{}
	if len(wanted) == 0 {
		return links, nil
	}
	err := image.Walk(ctx, func(p string, dir *layout.Inode, e layout.Entry) error {
		if _, isWanted := wanted[e.Ino]; isWanted && e.Type == syscall.S_IFREG {
			links[e.Ino] = append(links[e.Ino], Link{Ino: fs.Ino(e.Ino), Dir: fs.Ino(dir.Ino), Path: p})
		}
		return nil
	}, func(string, error) {})
	return links, errors.Ignore(err, errors.KindCorrupt)
}

// Renamer renames files while mounts run. It skips a name that leads to another file by now. The caller syncs.
type Renamer struct {
	Files *fs.Server
	Log   func(text string) // gets a sentence for each name
}

// Mark adds the suffix to each name.
func (r Renamer) Mark(ctx context.Context, links []Link) error {
	for _, l := range links {
		_, err := TakeName(path.Base(l.Path), func(name string) error { return r.rename(ctx, l, name) })
		if err != nil && !isGone(err) {
			return err
		}
	}
	return nil
}

// Unmark takes the suffix off each name, unless another file has the name without it. It updates the links' paths.
func (r Renamer) Unmark(ctx context.Context, links []Link) error {
	for i, l := range links {
		whole := WholeName(l.Path)
		if whole == l.Path {
			continue
		}
		switch err := r.rename(ctx, l, path.Base(whole)); {
		case errors.Is(err, errors.KindExist):
			r.Log(fmt.Sprintf("%q keeps that name, because another file is %q now", l.Path, whole))
		case err == nil:
			links[i].Path = whole
		case !isGone(err):
			return err
		}
	}
	return nil
}

func isGone(err error) bool {
	return errors.Is(err, errors.KindNotExist) || errors.Is(err, errors.KindStale)
}

func (r Renamer) rename(ctx context.Context, l Link, to string) error {
	superuser, from := &fs.Caller{}, path.Base(l.Path)
	e, err := r.Files.Lookup(ctx, superuser, l.Dir, from)
	if err == nil && e.Attr.Ino != l.Ino {
		return errors.Of(errors.KindStale)
	}
	if err == nil {
		err = r.Files.Rename(ctx, superuser, l.Dir, from, l.Dir, to, unix.RENAME_NOREPLACE)
	}
	if err != nil {
		return fmt.Errorf("renaming %q: %w", l.Path, err)
	}
	r.Log(fmt.Sprintf("renamed %q to %q", l.Path, to))
	return nil
}
