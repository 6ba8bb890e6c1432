package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing/fstest"
)

const (
	// deepFile is eight folders deep, with the fixture's own.
	deepFile = "2/3/4/5/6/7/8/note"

	oldFolders, oldFilesPerFolder = 41, 5
	farPhotos, farPhotoBytes      = 9, 1_600_000

	// An aged tree has so many unrelated inodes before each of its folders, and before each of its files.
	folderGapInodes, fileGapInodes = 128, 8
)

// fixture is a folder in the root that rows work on.
type fixture struct {
	folder string
	fill   func(f *farSite, dir string) error
}

var (
	emptyFolder = fixture{"empty", func(*farSite, string) error { return nil }}
	deepPath    = fixture{"deep", func(f *farSite, dir string) error {
		return f.copyAged(dir, fstest.MapFS{deepFile: {Data: contentOf(deepFile, noteBytes)}})
	}}
	oldTree      = fixture{"old", func(f *farSite, dir string) error { return f.copyAged(dir, oldFiles()) }}
	freshSources = fixture{"fresh", func(f *farSite, dir string) error { return os.CopyFS(dir, f.sources()) }}
	agedSources  = fixture{"aged", func(f *farSite, dir string) error { return f.copyAged(dir, f.sources()) }}
	gitCheckout  = fixture{"git", func(f *farSite, dir string) error {
		return execute("sh", "-ec", checkOutScript, "sh", f.c.tree, filepath.Join(f.dir, "checkout"), dir)
	}}
	farAlbum = fixture{"album", func(_ *farSite, dir string) (err error) {
		for i := range farPhotos {
			err = cmp.Or(err, writeSynced(filepath.Join(dir, farPhoto(i)), farPhotoBytes))
		}
		return err
	}}
	database = fixture{"database", func(_ *farSite, dir string) error {
		return execute("sqlite3", filepath.Join(dir, "db"), "CREATE TABLE t(x); INSERT INTO t VALUES(1)")
	}}
)

// checkOutScript commits the tree $1 in the local directory $2, and copies that to $3. git compares only sizes and
// modification times, because inode numbers do not outlast a mount of sshfs.
const checkOutScript = `export GIT_CONFIG_GLOBAL=/dev/null
cp -a "$1/." "$2"; cd "$2"; git init -q --template=
git config core.checkStat minimal; git config core.trustctime false
git add -A; git -c user.name=bench -c user.email=bench@example.org commit -qm sources; git repack -adq
cp -r --preserve=timestamps . "$3"`

func farPhoto(i int) string { return fmt.Sprint("photo", i) }

func film(size int64) fixture {
	return fixture{fmt.Sprint("film", size), func(_ *farSite, dir string) error {
		return writeSynced(filepath.Join(dir, "film"), size)
	}}
}

// oldFiles returns a root with 8 folders, of which each has 4 more.
func oldFiles() fs.FS {
	dirs := []string{"."}
	for year := 0; len(dirs) < oldFolders; year++ {
		dirs = append(dirs, fmt.Sprint("year", year))
		for quarter := range 4 {
			dirs = append(dirs, fmt.Sprint("year", year, "/quarter", quarter))
		}
	}
	tree := fstest.MapFS{}
	for _, dir := range dirs {
		for i := range oldFilesPerFolder {
			name := filepath.Join(dir, fmt.Sprint("note", i))
			tree[name] = &fstest.MapFile{Data: contentOf(name, noteBytes)}
		}
	}
	return tree
}

func (f *farSite) sources() fs.FS { return os.DirFS(f.c.tree) }

// makeFixtures makes the fixtures that the rows only read.
func (f *farSite) makeFixtures(rows []farRow) error {
	made := map[string]bool{}
	for _, row := range rows {
		if row.changesData || made[row.data.folder] {
			continue
		}
		made[row.data.folder] = true
		if err := cmp.Or(f.makeFixture(row.data, row.data.folder), f.ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

func (f *farSite) makeFixture(data fixture, folder string) error {
	dir := filepath.Join(f.near.mnt, folder)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	return data.fill(f, dir)
}

// treeNames returns the folders below a tree's root, parents first, and its files.
func treeNames(tree fs.FS) (folders, files []string, err error) {
	err = fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
		case entry.IsDir():
			folders = append(folders, name)
		default:
			files = append(files, name)
		}
		return err
	})
	return folders, files, err
}

// copyAged copies a tree as if it had grown over years: the files in random order, and unrelated ones in between.
func (f *farSite) copyAged(dir string, tree fs.FS) error {
	folders, files, err := treeNames(tree)
	unrelated := dir + "-unrelated"
	if err := cmp.Or(err, os.Mkdir(unrelated, 0o755)); err != nil {
		return err
	}
	for _, name := range folders {
		if err := cmp.Or(f.useInodes(unrelated, folderGapInodes), os.Mkdir(filepath.Join(dir, name), 0o755)); err != nil {
			return err
		}
	}
	for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(len(files)) {
		data, err := fs.ReadFile(tree, files[i])
		err = cmp.Or(err, f.useInodes(unrelated, fileGapInodes), os.WriteFile(filepath.Join(dir, files[i]), data, 0o644))
		if err != nil {
			return err
		}
	}
	return nil
}

// useInodes creates empty files in dir. It skips the peers, which fetch nothing by ranges of inode numbers.
func (f *farSite) useInodes(dir string, count int) error {
	if isFarPeer(f.system) {
		return nil
	}
	for range count {
		if err := syscall.Mknod(filepath.Join(dir, fmt.Sprint(rand.Uint64())), syscall.S_IFREG|0o644, 0); err != nil {
			return os.NewSyscallError("mknod", err)
		}
	}
	return nil
}
