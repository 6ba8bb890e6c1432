package rescue

import (
	"context"
	"fmt"
	"slices"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
)

// Users can make and rearrange names during a rescue, and one of them may own the root directory. So a name proves
// nothing. Each directory is judged by its inode, and then used by its number. One that does not fit is left alone, and
// the next name is tried.

// loss is the end of one session. Its files go into one folder for each writer.
type loss struct {
	name    string            // date, time and host
	folders map[uint32]folder // by writer; they may have been lost or moved since
}

// folder is a directory of the rescue.
type folder struct {
	ino  uint64
	name string
	path string
}

func (d folder) child(ino uint64, name string) folder { return folder{ino, name, d.path + "/" + name} }

// owns reports whether in is a directory of o that denies these permissions. The group's bits also bound an ACL.
func (o Owner) owns(in *layout.Inode, denied uint32) bool {
	return in.IsDir() && in.UID == o.UID && in.Mode&denied == 0
}

// enter returns the directory with a name, and makes it if the name is free. ok is false if something else has the name.
func (w *worker) enter(ctx context.Context, parent folder, name string, o Owner, denied uint32) (_ folder, ok bool, _ error) {
	for {
		in, err := w.Lookup(ctx, Entry{parent.ino, name})
		if err == nil {
			return parent.child(in.Ino, name), o.owns(in, denied), nil
		}
		if !errors.Is(err, errors.KindNotExist) {
			return folder{}, false, err
		}
		ino, err := w.Mkdir(ctx, Entry{parent.ino, name}, o)
		if !errors.Is(err, errors.KindExist) {
			return parent.child(ino, name), err == nil, err
		}
	}
}

// home returns /dfs-rescued/<uid>. Its owner may have opened it to others: the folders in it are private too.
func (w *worker) home(ctx context.Context, o Owner) (folder, error) {
	for try := 1; ; try++ {
		name := away.RescueFolderName(try)
		dir, ok, err := w.enter(ctx, folder{ino: layout.RootIno}, name, Owner{Mode: 0o755}, away.RescueFolderDenies)
		if ok {
			dir, ok, err = w.enter(ctx, dir, fmt.Sprint(o.UID), o, 0)
		}
		if ok || err != nil {
			return dir, err
		}
	}
}

// folderOf returns the folder of a loss in home. It never uses one that somebody else has made.
func (w *worker) folderOf(ctx context.Context, l *loss, home folder, o Owner) (folder, error) {
	if made, ok := l.folders[o.UID]; ok {
		in, err := w.Lookup(ctx, Entry{home.ino, made.name})
		if err == nil && in.Ino == made.ino && o.owns(in, 0o077) {
			return home.child(made.ino, made.name), nil
		}
		if err != nil && !isGone(err) {
			return folder{}, err
		}
	}
	for try := 1; ; try++ {
		name := numbered(l.name, try)
		ino, err := w.Mkdir(ctx, Entry{home.ino, name}, o)
		if ino != 0 {
			l.folders[o.UID] = home.child(ino, name)
		}
		if !errors.Is(err, errors.KindExist) {
			return home.child(ino, name), err
		}
	}
}

// numbered is for names that have room for a number, and whose dots begin no extension.
func numbered(name string, try int) string {
	if try == 1 {
		return name
	}
	return fmt.Sprintf("%s (%d)", name, try)
}

// descend returns the directory at a path below dir, and makes what is missing.
func (w *worker) descend(ctx context.Context, dir folder, names []string, o Owner) (folder, error) {
	for _, name := range names {
		for try := 1; ; try++ {
			next, ok, err := w.enter(ctx, dir, withSuffix(name, "", try), o, 0o077)
			if err != nil {
				return folder{}, err
			}
			if ok {
				dir = next
				break
			}
		}
	}
	return dir, nil
}

// fullPath returns the names of a path. The cluster supplies those of the directories that the writer did not know.
func (w *worker) fullPath(ctx context.Context, p *place) ([]string, error) {
	top, names := p.names()
	if len(names) == 0 {
		return []string{p.String()}, nil
	}
	for top != layout.RootIno {
		e, known := w.entries[top]
		if !known {
			var err error
			e, err = w.EntryOf(ctx, top)
			if err != nil && !isGone(err) && !isDamage(err) {
				return nil, err
			}
			w.entries[top] = e
		}
		if e == (Entry{}) || len(names) >= depthMax {
			return slices.Insert(names, 0, fmt.Sprintf("unknown folder %d", top)), nil
		}
		names = slices.Insert(names, 0, e.Name)
		top = e.Dir
	}
	return names, nil
}

// link gives a whole copy its name.
func (w *worker) link(ctx context.Context, f *file, c Copy, home folder, suffix string) error {
	names, err := w.fullPath(ctx, f.path)
	if err != nil {
		return err
	}
	top, err := w.folderOf(ctx, f.loss, home, f.writer.private())
	if err != nil {
		return err
	}
	last := len(names) - 1
	dir, err := w.descend(ctx, top, names[:last], f.writer.private())
	if err != nil {
		return err
	}
	for try := 1; ; try++ {
		name := withSuffix(names[last], f.fullSuffix(suffix), try)
		f.saved = saved{ino: c.Ino(), at: Entry{dir.ino, name}, folder: top.path, path: dir.path + "/" + name, suffix: suffix}
		if err := c.Link(ctx, f.saved.at); !errors.Is(err, errors.KindExist) {
			return err
		}
	}
}

func isGone(err error) bool {
	return errors.Is(err, errors.KindNotExist) || errors.Is(err, errors.KindStale)
}

// isDamage leaves out KindTooNew: such an inode is intact, so the interlock must go on protecting it.
func isDamage(err error) bool {
	return errors.Is(err, errors.KindCorrupt) || errors.Is(err, errors.KindForeign)
}

func isNoRoom(err error) bool {
	return errors.Is(err, errors.KindNoSpace) || errors.Is(err, errors.KindQuota)
}
