package save

import (
	"context"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"dfs/fs/fsimage"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/internal/auth/account"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/leaveout"
)

// isTrash knows the names that freedesktop.org gives a trash, which desktops and the file manager use.
func isTrash(name string) bool {
	uid, isPersonal := strings.CutPrefix(name, ".Trash-")
	return name == commonTrash || isPersonal && uid != "" && strings.Trim(uid, "0123456789") == ""
}

// commonTrash has a trash for each user.
const commonTrash = ".Trash"

// trash has the directories files and info. Its origins are relative to top.
type trash struct{ path, top string }

// findDeleted sets s.deleted. It follows the walk of the listed folders, and repeats none of that walk's names.
func (s *survey) findDeleted(ctx context.Context, listed []string) error {
	trashes, err := s.trashesFor(ctx, listed)
	if err != nil {
		return err
	}
	var found listing
	for _, t := range trashes {
		if err := s.searchTrash(ctx, t, listed, &found); err != nil {
			return err
		}
	}
	below := survey{store: s.store, view: s.view, report: s.report, walked: maps.Clone(s.walked), names: found.names}
	err = below.walk(ctx, found.folders)
	s.deleted = below.names
	return err
}

// trashesFor returns the trashes that may take a file of the listed folders. Those lie above a folder, or in a home.
func (s *survey) trashesFor(ctx context.Context, listed []string) (trashes []trash, _ error) {
	tops := map[string]bool{}
	for _, p := range listed {
		for dir := path.Dir(p); !tops[dir]; dir = path.Dir(dir) {
			tops[dir] = true
		}
	}
	if tops[account.Root] {
		_, homes, err := s.readDir(ctx, account.Root)
		if err != nil {
			return nil, err
		}
		for _, home := range homes {
			tops[path.Join(account.Root, home.Name)] = true
		}
	}
	for top := range tops {
		_, entries, err := s.readDir(ctx, top)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if isTrash(e.Name) {
				trashes = append(trashes, trash{path.Join(top, e.Name), top})
			}
		}
		_, users, err := s.readDir(ctx, path.Join(top, commonTrash))
		if err != nil {
			return nil, err
		}
		for _, user := range users {
			trashes = append(trashes, trash{path.Join(top, commonTrash, user.Name), top})
		}
	}
	return trashes, nil
}

// searchTrash adds the entries that were in a listed folder, and the listed folders that lie in an entry.
func (s *survey) searchTrash(ctx context.Context, t trash, listed []string, found *listing) error {
	files, entries, err := s.readDir(ctx, t.path+"/files")
	if err != nil || s.walked[files.ino] {
		return err
	}
	origins, err := s.origins(ctx, t)
	if err != nil {
		return err
	}
	for _, e := range entries {
		origin := origins[e.Name+".trashinfo"]
		if leaveout.Covers(listed, origin) {
			found.add(files, e)
		}
		for _, p := range listed {
			if rest, isBelow := strings.CutPrefix(p, origin+"/"); isBelow && origin != "" {
				inner, _, err := s.readDir(ctx, path.Join(files.path, e.Name, rest))
				if err != nil {
					return err
				}
				if inner.counts {
					found.folders = append(found.folders, inner)
				}
			}
		}
	}
	return nil
}

// origins returns the path that each info file has, by its name. It skips one that is too large for its inode.
func (s *survey) origins(ctx context.Context, t trash) (map[string]string, error) {
	_, entries, err := s.readDir(ctx, t.path+"/info")
	if err != nil {
		return nil, err
	}
	origins := map[string]string{}
	for batch := range slices.Chunk(entries, logical.ReadBlocksMax) {
		inos := make([]uint64, len(batch))
		for i, e := range batch {
			inos[i] = e.Ino
		}
		inodes, _, err := s.store.InodesPastDamage(ctx, s.view, inos)
		if err != nil {
			return nil, err
		}
		for i, in := range inodes {
			if in != nil && in.IsRegular() && fsimage.IsInline(in) {
				origins[batch[i].Name] = t.originIn(string(in.Inline))
			}
		}
	}
	return origins, nil
}

// originIn returns "" if the info file has no valid path.
func (t trash) originIn(info string) string {
	_, rest, _ := strings.Cut(info, "\nPath=")
	escaped, _, _ := strings.Cut(rest, "\n")
	switch origin, err := url.PathUnescape(escaped); {
	case err != nil || origin == "":
		return ""
	case path.IsAbs(origin):
		return path.Clean(origin)
	default:
		return path.Join(t.top, origin)
	}
}

// readDir returns a folder that counts, with the entries that can be read. It returns zeros if p leads to no directory.
func (s *survey) readDir(ctx context.Context, p string) (_ folder, entries []layout.Entry, _ error) {
	file, err := s.lookUp(ctx, p)
	if fsimage.IsAbsent(err) || errors.Is(err, errors.KindNameTooLong) {
		return folder{}, nil, nil
	} else if err != nil || !file.IsDir() {
		return folder{}, nil, errors.Ignore(err, errors.KindCorrupt)
	}
	err = s.store.Image(s.view).List(ctx, file.Inode)(func(e layout.Entry) error {
		entries = append(entries, e)
		return nil
	})
	return countedFolder(p, file.Inode), entries, errors.Ignore(err, errors.KindCorrupt)
}
