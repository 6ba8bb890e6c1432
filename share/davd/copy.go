package davd

import (
	"cmp"
	"net/http"
	"os"
	"path"
	"syscall"
	"time"

	"dfs/posixclient"
)

var errWithheld = refusal{http.StatusForbidden, "nothing was copied, because the snapshot withholds files of other " +
	"users in this folder; download it to get your own, or ask whoever runs this server to bring all back with " +
	"dfs snapshot undelete"}

// stage copies to a temporary name beside to.
func (r *replacement) stage(from, to string, source os.FileInfo) error {
	if isSpecial := source.Mode().Type()&^(os.ModeDir|os.ModeSymlink) != 0; isSpecial {
		if from == r.from {
			return syscall.ENXIO
		}
		return nil
	}
	temporary := nameBeside(to)
	r.staged[temporary] = to
	r.undo = append(r.undo, func() error { return r.Files.RemoveAll(temporary) })
	return r.copy(from, temporary, source)
}

func (r *replacement) isStaged(name string) bool { return r.staged[name] != "" }

func (r *replacement) publishStaged() error {
	for temporary, name := range r.staged {
		if err := r.Files.Rename2(temporary, name, posixclient.RenameNoReplace); err != nil {
			return err
		}
		r.undo = append(r.undo, func() error { return r.Files.Rename(name, temporary) })
	}
	return nil
}

// copy makes the new name to, with the date of its source. It copies symbolic links as links, and skips devices.
func (r *replacement) copy(from, to string, source os.FileInfo) error {
	if isPlaceholder(source) {
		return errWithheld
	}
	switch source.Mode().Type() {
	case 0:
		return r.copyFile(from, &upload{path: to, mode: source.Mode().Perm()})
	case os.ModeDir:
		return r.copyDir(from, to, source)
	case os.ModeSymlink:
		target, err := r.Files.Readlink(from)
		if err != nil {
			return err
		}
		if err := r.Files.Symlink(target, to); err != nil {
			return err
		}
		return r.Files.Lchtimes(to, time.Now(), source.ModTime())
	}
	return nil
}

// copyFile keeps the date, unless u has one.
func (t *transfer) copyFile(from string, u *upload) error {
	f, err := t.Files.Open(from, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if u.properties, err = readProperties(t.Files, from); err != nil {
		return err
	}
	source, err := f.Stat()
	if err != nil {
		return err
	}
	u.mtime = cmp.Or(u.mtime, new(source.ModTime()))
	u.x = t.exchange
	u.isCopy = true
	_, err = u.run(t.buffers, f)
	return err
}

func (r *replacement) copyDir(from, to string, source os.FileInfo) error {
	if r.isStaged(from) { // a symbolic link has put the copy inside its source
		return nil
	}
	if err := r.withRoom(to, func() error { return r.Files.Mkdir(to, source.Mode().Perm()|0o700) }); err != nil {
		return err
	}
	err := r.copyProperties(from, to)
	if err == nil && r.deep {
		err = r.eachEntry(from, func(entry os.FileInfo) error {
			return r.copy(path.Join(from, entry.Name()), path.Join(to, entry.Name()), entry)
		})
	}
	if err != nil {
		return err
	}
	return r.Files.Chtimes(to, time.Now(), source.ModTime())
}

func (t *transfer) copyProperties(from, to string) error {
	value, err := readProperties(t.Files, from)
	if err != nil {
		return err
	}
	return writeProperties(t.Files, to, value)
}
