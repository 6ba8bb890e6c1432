package snaprestore

import (
	"cmp"
	"context"
	"math"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/share"
)

// The last version of a file that was emptied from a trash is in that trash, whose layout package share/trash shows.
// An undelete compares such an entry as if the old snapshot had it at its origin, which the entry's info file names.

const infoSuffix = ".trashinfo"

var (
	trashName = regexp.MustCompile(`^\.Trash-\d+$`)
	// infoText finds an origin, which starts at the directory that has the trash.
	infoText = regexp.MustCompile(`(?m)\A\[Trash Info\]$(?s:.*?)^Path=([^/].*)$`)
)

// trashEntry is a file or a directory in a trash of the old snapshot.
type trashEntry struct {
	layout.Entry
	info *layout.Inode
}

// origin returns "" unless the info file names a path below the directory that has the trash.
func (e trashEntry) origin() string {
	match := infoText.FindSubmatch(e.info.Inline)
	if match == nil || e.info.Nlink != 1 {
		return ""
	}
	origin, err := url.PathUnescape(string(match[1]))
	isLocal := path.Clean("/"+origin) == "/"+origin
	if err != nil || !isLocal || len(path.Base(origin)) > layout.NameMax || strings.ContainsRune(origin, 0) {
		return ""
	}
	return origin
}

// isByItsOwner reports whether only the owner of the info file can have written it. Otherwise a user could rewrite
// another's file in a shared folder, move it into a trash, and so borrow that owner's rights.
func (e trashEntry) isByItsOwner(trash *layout.Inode) bool {
	const groupAndOthers = 0o077
	return e.info.Mode&groupAndOthers == 0 || trash.UID == e.info.UID && trash.Mode&groupAndOthers == 0
}

// findTrashes reads the trashes in a directory of the old snapshot that lies above the path.
func (w *walker) findTrashes(ctx context.Context, top *layout.Inode) error {
	entries, err := w.old.entries(ctx, top)
	for _, e := range entries {
		if trashName.MatchString(e.Name) {
			err = cmp.Or(err, w.readTrash(ctx, e.Ino))
		}
	}
	return err
}

// readTrash adds a fork for each emptied entry that can return to its origin. Of several with one origin, only the last
// can. An info file returns only with an entry that returns into the trash.
func (w *walker) readTrash(ctx context.Context, ino uint64) error {
	trash, err := w.old.tree.Inode(ctx, ino)
	if err != nil || !trash.IsDir() {
		return err
	}
	files, filesErr := w.old.child(ctx, trash, "files")
	infos, infosErr := w.old.child(ctx, trash, "info")
	if err := cmp.Or(filesErr, infosErr); err != nil || !isLiveDir(files) || !isLiveDir(infos) {
		return err
	}
	entries, err := w.old.trashEntries(ctx, files, infos)
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e trashEntry) bool { return !e.isByItsOwner(trash) })
	var inos []uint64
	for _, e := range entries {
		w.trashed[e.Ino] = true
		inos = append(inos, e.Ino)
	}
	is, err := w.now.footprints(ctx, inos)
	if err != nil {
		return err
	}
	hasNewer := map[string]bool{"": true}
	for _, e := range entries {
		origin, isEmptied := e.origin(), is[e.Ino].links == 0
		// A marked entry is an old version that only its owner may read.
		returns := isEmptied && !hasNewer[origin] && !strings.Contains(e.Name, share.ViewerMark)
		hasNewer[origin] = true
		if returns {
			if returns, err = w.forkAtOrigin(ctx, trash.Parent, e); err != nil {
				return err
			}
		}
		w.leftOut[nameIn{files.Ino, e.Name}] = returns
		w.leftOut[nameIn{infos.Ino, e.Name + infoSuffix}] = returns || !isEmptied
	}
	return nil
}

// trashEntries returns the entries that have an info file, newest first.
func (s snapshot) trashEntries(ctx context.Context, files, infos *layout.Inode) (entries []trashEntry, _ error) {
	fileNames, filesErr := s.entries(ctx, files)
	infoNames, infosErr := s.entries(ctx, infos)
	if err := cmp.Or(filesErr, infosErr); err != nil {
		return nil, err
	}
	infoOf := map[string]*layout.Inode{}
	for batch := range slices.Chunk(infoNames, inodesAtOnce) {
		inodes, err := s.tree.Children(ctx, infos, batch)
		if err != nil {
			return nil, err
		}
		for i, in := range inodes {
			infoOf[batch[i].Name] = in
		}
	}
	for _, e := range fileNames {
		if info := infoOf[e.Name+infoSuffix]; info != nil {
			entries = append(entries, trashEntry{e, info})
		}
	}
	slices.SortStableFunc(entries, func(a, b trashEntry) int { return b.info.Btime.Time().Compare(a.info.Btime.Time()) })
	return entries, nil
}

// forkAtOrigin reports false if the origin is outside the path, is taken, or has lost its directory.
func (w *walker) forkAtOrigin(ctx context.Context, top uint64, e trashEntry) (bool, error) {
	file, err := w.old.tree.Inode(ctx, e.Ino)
	if err != nil {
		return false, err
	}
	dirPath, base := path.Split(e.origin())
	old, err := w.old.writableDir(ctx, top, dirPath, deleterOf(e.info, file))
	if old == nil {
		return false, err
	}
	dirs, err := w.now.inodes(ctx, []uint64{old.Ino})
	now := dirs.found[old.Ino]
	if !isLiveDir(now) {
		return false, err
	}
	at, pathErr := w.now.pathOf(ctx, now.Ino)
	newer, oldErr := w.old.child(ctx, old, base)
	holder, nowErr := w.now.child(ctx, now, base)
	if err := cmp.Or(pathErr, oldErr, nowErr); err != nil || newer != nil || holder != nil && !mayBeReturned(file, holder) {
		return false, err
	}
	parent := &directory{path: at, old: old, now: now, live: now.Ino, isAbove: true, trashEntry: e.Ino}
	f := fork{parent: parent, path: path.Join(at, base), sides: [2]fsimage.File{fsimage.Top(file), fsimage.Top(holder)}}
	wanted := path.Join("/", w.opt.Path)
	if rest, isAbove := strings.CutPrefix(wanted, f.path+"/"); isAbove {
		f.rest = rest
	} else if !strings.HasPrefix(f.path+"/", strings.TrimSuffix(wanted, "/")+"/") {
		return false, nil
	}
	w.forks = append(w.forks, f)
	return true, nil
}

// mayBeReturned reports whether the holder of a name may be what an earlier undelete has made of file.
func mayBeReturned(file, holder *layout.Inode) bool {
	return file.UID == holder.UID && (file.IsDir() && holder.IsDir() || looksEqual(file, holder))
}

// deleterOf returns the user who has made an info file, with the groups of that user's files.
func deleterOf(info, file *layout.Inode) layout.Cred {
	user := layout.Cred{UID: info.UID, GID: info.GID}
	if file.UID == user.UID {
		user.Groups = []uint32{file.GID}
	}
	return user
}

// mayAccess counts a user's groups only against the user. No snapshot has the memberships, and the group of an own file
// proves none: it stays when chown gives the file to another user.
func mayAccess(user layout.Cred, dir *layout.Inode, acl layout.ACL, mask uint32) bool {
	const noGroup = math.MaxUint32
	alone := layout.Cred{UID: user.UID, GID: noGroup}
	return layout.MayAccess(alone, dir.Mode, dir.UID, dir.GID, acl, mask) &&
		layout.MayAccess(user, dir.Mode, dir.UID, dir.GID, acl, mask)
}

// writableDir returns the directory at a path below top, or nil if the user could make no name in it. Anybody can write
// an info file, so an undelete must put an entry nowhere that its user could not.
func (s snapshot) writableDir(ctx context.Context, top uint64, at string, user layout.Cred) (*layout.Inode, error) {
	start, err := s.tree.Inode(ctx, top)
	if err != nil {
		return nil, err
	}
	way, err := s.tree.Resolve(ctx, start, at)
	if fsimage.IsAbsent(err) || errors.Is(err, errors.KindNameTooLong) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for i, step := range way {
		mask := layout.MayExec
		if i == len(way)-1 {
			mask |= layout.MayWrite
		}
		in := step.Inode
		if acl, err := s.accessACL(ctx, in); err != nil || !in.IsDir() || !mayAccess(user, in, acl, mask) {
			return nil, err
		}
	}
	return way.Last().Inode, nil
}

// trashEntry returns the inode of the trash's entry that is at or above the path, or 0.
func (o oldPath) trashEntry() uint64 {
	for d := o.dir; d != nil; d = d.parent {
		if d.trashEntry != 0 {
			return d.trashEntry
		}
	}
	return 0
}

// reopenPaths forgets the paths that a trash's entry has claimed, if a snapshot has another file there while that entry
// is in the trash. Such a file is the newer version, although the entry has outlasted it.
func (s *search) reopenPaths(p *plan, paths []oldPath) {
	for _, o := range paths {
		if entry := s.trashEntryAt[o.path]; o.isMissing && p.trashed[entry] && entry != o.trashEntry() {
			delete(s.isDir, o.path)
		}
	}
}
