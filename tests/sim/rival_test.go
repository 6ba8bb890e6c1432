package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"path"
	"regexp"
	"syscall"
	"time"

	"dfs/fs"
)

// meddling is what a rival does in another mount's folder.
type meddling string

const (
	readsFiles    meddling = "reads files"
	removesFiles  meddling = "removes files"
	renamesFiles  meddling = "renames files"
	rewritesFiles meddling = "rewrites files"
	removesFolder meddling = "removes the folder"
	renamesFolder meddling = "renames the folder"
)

var meddlings = []meddling{readsFiles, removesFiles, renamesFiles, rewritesFiles, removesFolder, renamesFolder}

// movedSuffix is what a rival's rename adds to a name. A file that is moved like that counts as in its place.
var movedSuffix = regexp.MustCompile(`-moved\d+`)

// removal is a rival's attempt to remove or to overwrite a file.
type removal struct {
	path  string
	began time.Duration
	seen  []byte // the file's contents just before
}

// entry is a name in the tree.
type entry struct {
	dir   fs.Ino
	name  string
	path  string
	isDir bool
}

// tree lists all that is below a directory. A directory follows its contents.
func (c client) tree(dir fs.Ino, dirPath string) (entries []entry, err error) {
	h, err := c.OpenDir(c.process, nobody, dir)
	if err != nil {
		return nil, err
	}
	var listed []fs.DirEntry
	err = c.ReadDir(c.process, h, 0, false, func(e fs.DirEntry) bool {
		if e.Name != "." && e.Name != ".." {
			listed = append(listed, e)
		}
		return true
	})
	if err := cmp.Or(err, c.ReleaseDir(c.process, h)); err != nil {
		return nil, err
	}
	for _, l := range listed {
		e := entry{dir: dir, name: l.Name, path: path.Join(dirPath, l.Name), isDir: l.Type == syscall.S_IFDIR}
		if e.isDir {
			below, err := c.tree(l.Ino, e.path)
			if err != nil {
				return nil, err
			}
			entries = append(entries, below...)
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func (c client) remove(e entry) error {
	if e.isDir {
		return c.Rmdir(c.process, nobody, e.dir, e.name)
	}
	return c.Unlink(c.process, nobody, e.dir, e.name)
}

// meddle does its work on the folder, or on about half of its files.
func (f *folder) meddle(c client, rng *rand.Rand, how meddling) error {
	f.w.note("a rival %s of %s", how, f.name)
	top := entry{dir: fs.RootIno, name: f.name, path: f.name, isDir: true}
	if how == renamesFolder {
		return f.meddleWith(c, rng, top, how)
	}
	dir, err := c.lookup(top.dir, top.name)
	if err != nil {
		return err
	}
	entries, err := c.tree(dir, f.name)
	if err != nil {
		return err
	}
	for _, e := range append(entries, top) {
		if isChosen := how == removesFolder || !e.isDir && rng.IntN(2) == 0; !isChosen {
			continue
		}
		if err := f.meddleWith(c, rng, e, how); err != nil {
			return err
		}
	}
	return nil
}

func (f *folder) meddleWith(c client, rng *rand.Rand, e entry, how meddling) error {
	switch {
	case how == renamesFiles, how == renamesFolder:
		return c.Rename(c.process, nobody, e.dir, e.name, e.dir, fmt.Sprint(e.name, "-moved", f.w.number()), 0)
	case e.isDir:
		return c.remove(e)
	}
	began := f.w.since()
	seen, err := c.readFile(e.dir, e.name)
	if err != nil || how == readsFiles {
		return err
	}
	f.mu.Lock()
	f.removals = append(f.removals, removal{path: movedSuffix.ReplaceAllString(e.path, ""), began: began, seen: seen})
	f.mu.Unlock()
	f.w.note("a rival destroys %s, with %d bytes", e.path, len(seen))
	if how == rewritesFiles {
		return c.writeFile(e.dir, e.name, syscall.O_TRUNC, f.w.newContent(rng, smallBytes))
	}
	return c.remove(e)
}
