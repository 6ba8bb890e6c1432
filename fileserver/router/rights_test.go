package router

import (
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"dfs/fs"
	"dfs/internal/base/errors"
)

var (
	alice = &fs.Caller{UID: 1000, GID: 1000, Check: true}
	bob   = &fs.Caller{UID: 1001, GID: 1001, Check: true}
)

const placeholder = "withheld files of other users"

// tryOpen opens a path for who, as a kernel would.
func tryOpen(f fs.FileSystem, who *fs.Caller, name string) error {
	at := fs.RootIno
	for step := range strings.SplitSeq(name, "/") {
		e, err := f.Lookup(ctx, who, at, step)
		if err != nil {
			return err
		}
		at = e.Attr.Ino
	}
	h, _, err := f.Open(ctx, who, at, syscall.O_RDONLY)
	if err != nil {
		return err
	}
	return f.Release(ctx, h)
}

func (w *world) ino(name string) fs.Ino { return walk(w.t, w, strings.Split(name, "/")...) }

func (w *world) set(name string, owner *fs.Caller, mode uint32) {
	_, err := w.SetAttr(ctx, root, w.ino(name), 0, fs.SetAttr{UID: &owner.UID, Mode: &mode})
	must(w.t, err)
}

func (w *world) make(name string, owner *fs.Caller, mode uint32) {
	var err error
	if dir, base := w.ino(path.Dir(name)), path.Base(name); mode&0o100 != 0 {
		_, err = w.Mkdir(ctx, root, dir, base, mode)
	} else {
		_, err = w.Mknod(ctx, root, dir, base, mode, 0)
	}
	must(w.t, err)
	w.set(name, owner, mode)
}

func (w *world) move(from, to string) {
	must(w.t, w.Rename(ctx, root, w.ino(path.Dir(from)), path.Base(from), w.ino(path.Dir(to)), path.Base(to), 0))
}

func TestTakenRights(t *testing.T) {
	const file = "top/dir/file"
	remove := func(w *world) { must(w.t, w.Unlink(ctx, root, w.ino("top/dir"), "file")) }
	save := func(w *world, owner *fs.Caller, mode uint32) {
		w.make("new", owner, mode)
		w.move("new", file)
	}
	for name, c := range map[string]struct {
		change     func(*world)
		alice, bob bool // may read the old file
	}{
		"nothing":           {func(*world) {}, true, true},
		"chmod":             {func(w *world) { w.set(file, alice, 0o600) }, true, false},
		"chmod of a folder": {func(w *world) { w.set("top", alice, 0o700) }, true, false},
		"root closes all":   {func(w *world) { w.set("top", root, 0o700) }, true, false},
		"removal":           {remove, true, false},
		"removal of the folder": {func(w *world) {
			remove(w)
			must(w.t, w.Rmdir(ctx, root, w.ino("top"), "dir"))
		}, true, false},
		"move":                        {func(w *world) { w.move(file, "closed/file") }, true, false},
		"rename of the folder":        {func(w *world) { w.move("top/dir", "renamed") }, true, true},
		"move of the folder":          {func(w *world) { w.move("top/dir", "closed/dir") }, true, false},
		"an editor's save":            {func(w *world) { save(w, alice, 0o644) }, true, true},
		"a private save":              {func(w *world) { save(w, alice, 0o600) }, true, false},
		"another's file has the name": {func(w *world) { save(w, bob, 0o600) }, true, false},
		"a move that leaves a symbolic link": {func(w *world) {
			w.move(file, "closed/file")
			_, err := w.Symlink(ctx, alice, w.ino("top/dir"), "file", "../../closed/file")
			must(w.t, err)
		}, true, false},
		"a folder has the name": {func(w *world) {
			w.move(file, "closed/file")
			w.make(file, alice, 0o755)
		}, true, false},
		"bob could have put it there": {func(w *world) {
			w.set("top/dir", alice, 0o777)
			save(w, alice, 0o644)
		}, true, false},
		"bob owns the folder": {func(w *world) {
			w.set("top/dir", bob, 0o555)
			save(w, alice, 0o644)
		}, true, false},
		"chown":           {func(w *world) { w.set(file, bob, 0o644) }, true, true},
		"chown and chmod": {func(w *world) { w.set(file, bob, 0o600) }, false, true},
		"chown, and a rename of the folder": {func(w *world) {
			w.set(file, root, 0o600)
			w.move("top/dir", "renamed")
		}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.make("closed", alice, 0o700)
			w.make("top", alice, 0o755)
			w.make("top/dir", alice, 0o755)
			w.make(file, alice, 0o644)
			w.snapshot("s")
			r := w.route("/")
			must(t, tryOpen(r, bob, ".dfs/snapshots/s/"+file))
			c.change(w)
			for who, may := range map[*fs.Caller]bool{root: true, alice: c.alice, bob: c.bob} {
				err := tryOpen(r, who, ".dfs/snapshots/s/"+file)
				if may && err != nil || !may && !errors.Is(err, errors.KindAccess) {
					t.Errorf("user %d: %v", who.UID, err)
				}
			}
		})
	}
}

func TestRightsBelowAClosedDirectory(t *testing.T) {
	w := newWorld(t)
	w.make("closed", root, 0o700)
	w.make("closed/mounted", root, 0o755)
	w.make("closed/mounted/dir", root, 0o755)
	w.make("closed/mounted/dir/file", alice, 0o644)
	w.snapshot("s")
	r := w.route("/closed/mounted")
	must(t, tryOpen(r, bob, ".dfs/snapshots/s/dir/file"))
	w.move("closed/mounted/dir", "closed/dir")
	wantKind(t, "after a move out of the mount", tryOpen(r, bob, ".dfs/snapshots/s/dir/file"), errors.KindAccess)
}

// tryList returns the sorted names in a directory, without the dots. It reads one entry at a time.
func tryList(t *testing.T, f fs.FileSystem, who *fs.Caller, name string) (string, error) {
	h, err := f.OpenDir(ctx, who, walk(t, f, strings.Split(name, "/")...))
	if err != nil {
		return "", err
	}
	defer func() { must(t, f.ReleaseDir(ctx, h)) }()
	var names []string
	for cookie, hasMore := uint64(0), true; hasMore && err == nil; {
		hasMore = false
		err = f.ReadDir(ctx, h, cookie, false, func(d fs.DirEntry) bool {
			if d.Name != "." && d.Name != ".." {
				names = append(names, d.Name)
			}
			cookie, hasMore = d.Cookie, true
			return false
		})
	}
	slices.Sort(names)
	return strings.Join(names, " "), err
}

func TestOwnFilesInAClosedFolder(t *testing.T) {
	for _, mode := range []uint32{0o700, 0o711} {
		w := newWorld(t)
		for _, dir := range []string{"team", "team/mixed", "team/other"} {
			w.make(dir, alice, 0o777)
			w.make(dir+"/alices", alice, 0o644)
		}
		w.make("team/bobs", bob, 0o644)
		w.make("team/mixed/bobs", bob, 0o644)
		w.make("team/given", bob, 0o644)
		w.snapshot("s")
		r := w.route("/")
		w.set("team/given", alice, 0o600)
		for _, dir := range []string{"team", "team/mixed"} {
			w.set(dir, alice, mode)
		}
		for dir, want := range map[string]string{"team": "bobs mixed " + placeholder, "team/mixed": "bobs " + placeholder} {
			if got, err := tryList(t, r, bob, ".dfs/snapshots/s/"+dir); got != want || err != nil {
				t.Errorf("with the mode %o, bob finds %q in %s, %v", mode, got, dir, err)
			}
		}
		w.set("team/other", alice, mode)
		_, err := tryList(t, r, bob, ".dfs/snapshots/s/team/other")
		wantKind(t, "a folder with nothing of bob's", err, errors.KindAccess)
	}
}

func TestAFolderThatWithholdsListsOnePlaceholder(t *testing.T) {
	w := newWorld(t)
	owners := map[string]*fs.Caller{"album/a1": alice, "album/a2": alice, "album/a3": alice, "album/b": bob,
		"clash/a": alice, "clash/" + placeholder: bob, "kept/a": alice}
	for _, dir := range []string{"album", "clash", "kept"} {
		w.make(dir, root, 0o777)
	}
	for name, owner := range owners {
		w.make(name, owner, 0o644)
	}
	w.snapshot("s")
	for name := range owners {
		if dir := path.Dir(name); dir != "kept" {
			must(t, w.Unlink(ctx, root, w.ino(dir), path.Base(name)))
		}
	}
	r := w.route("/")
	for _, c := range []struct {
		who       *fs.Caller
		dir, want string
	}{
		{bob, "album", "b " + placeholder}, {alice, "album", "a1 a2 a3 " + placeholder}, {root, "album", "a1 a2 a3 b"},
		{bob, "kept", "a"}, {bob, "clash", placeholder + " " + placeholder + "_"},
	} {
		if got, err := tryList(t, r, c.who, ".dfs/snapshots/s/"+c.dir); got != c.want || err != nil {
			t.Errorf("user %d finds %q in %s, %v; want %q", c.who.UID, got, c.dir, err, c.want)
		}
	}
	wantKind(t, "the placeholder", tryOpen(r, bob, ".dfs/snapshots/s/album/"+placeholder), errors.KindAccess)
	wantKind(t, "a longer one", tryOpen(r, bob, ".dfs/snapshots/s/clash/"+placeholder+"_"), errors.KindAccess)
	must(t, tryOpen(r, bob, ".dfs/snapshots/s/clash/"+placeholder))
	e, err := r.Lookup(ctx, root, walk(t, r, ".dfs", "snapshots", "s", "album"), placeholder)
	if !errors.Is(err, errors.KindNotExist) || e.NameCacheable {
		t.Errorf("root's lookup gives %v, and a kernel may keep that for all users: %v", err, e.NameCacheable)
	}
}
