package davd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/posixclient"
	"dfs/share"
	"dfs/share/trash"
	"dfs/tests/support/accounttest"
	"dfs/tests/support/tier"
)

// scanner is a program that stays in a folder when that goes to the trash, as a bind mount does.
type scanner struct {
	*testing.T
	folder  *posixclient.Client // has the deleted folder as its root
	home    *posixclient.Client
	current func() string // returns the folder's path in the home
}

const scanned = "the new scan"

// scannerChanges each leave a file with the content scanned, at the path that they return.
var scannerChanges = map[string]func(scanner) (string, error){
	"a new file": func(s scanner) (string, error) {
		return "new", s.folder.WriteFile("new", []byte(scanned), 0o600)
	},
	"a file with an old mtime": func(s scanner) (string, error) {
		then := time.Date(2019, 1, 1, 0, 0, 0, 0, time.UTC)
		err := s.folder.WriteFile("sub/new", []byte(scanned), 0o600)
		return "sub/new", errors.Join(err, s.folder.Chtimes("sub/new", then, then), s.folder.Chtimes("sub", then, then))
	},
	"a rewritten file": func(s scanner) (string, error) {
		return "sub/old", s.folder.WriteFile("sub/old", []byte(scanned), 0o600)
	},
	"a replaced file": func(s scanner) (string, error) {
		return "sub/old", s.home.Rename("album/photo", s.current()+"/sub/old")
	},
	"an old folder that is moved in": func(s scanner) (string, error) {
		return "empty/photo", s.home.Rename("album", s.current()+"/empty")
	},
}

// trashScans deletes a folder, and makes the whole home older than the trash's life.
func (h *household) trashScans(v visitor) scanner {
	v.Helper()
	home, err := v.Files.WithRoot(v.Home())
	must(v.T, err)
	must(v.T, h.Homes.RemoveAll(v.trashDir(v.Home())))
	accounttest.Write(v.T, home, "/Scans/sub/old", "/album/photo")
	must(v.T, home.WriteFile("/album/photo", []byte(scanned), 0o600))
	must(v.T, home.Mkdir("/Scans/empty", 0o700))
	folder, err := home.WithRoot("/Scans")
	must(v.T, err)
	v.trash(v.Home() + "/Scans")
	h.ageTrash(v.T, v.Home())
	files := path.Base(v.trashDir(v.Home())) + "/files/"
	return scanner{T: v.T, folder: folder, home: home, current: func() string {
		entries, err := home.ReadDir(files)
		must(v.T, err)
		if len(entries) == 0 {
			return files + "gone"
		}
		return files + entries[0].Name()
	}}
}

// expireLater runs the expiry with a share's clock for which each entry is due.
func (v visitor) expireLater(ctx context.Context) {
	v.Helper()
	must(v.T, expireTrash(ctx, v.User, time.Now().Add(trash.Life+time.Hour)))
}

// wantScanRestored restores the only entry, checks the scanned file in it, and removes the folder.
func (v visitor) wantScanRestored(when, name string, others ...string) {
	v.Helper()
	folder := v.Home() + "/Scans"
	listing := v.wantTrash(v.Home(), folder)
	if len(listing.Entries) != 1 {
		v.Fatalf("%s has expired", when)
	}
	v.wantRestored(trashed{Top: v.Account, ID: listing.Entries[0].ID}, folder)
	if content, err := v.Files.ReadFile(folder + "/" + name); string(content) != scanned {
		v.Errorf("%s: the file has %q, %v", when, content, err)
	}
	for _, other := range others {
		v.send(http.StatusOK, "GET "+folder+"/"+other, "")
	}
	must(v.T, v.Files.RemoveAll(folder))
}

func (h *household) testARecentChangeKeepsAnEntry(t *testing.T, v visitor) {
	for what, change := range scannerChanges {
		name, err := change(h.trashScans(v))
		must(t, err)
		v.expireLater(t.Context())
		v.wantScanRestored(what, name, "sub/old")
	}

	s := h.trashScans(v)
	dir := v.trashDir(v.Home())
	info := fmt.Sprintf("%s/info/%s.trashinfo", dir, path.Base(s.current()))
	must(t, v.Files.WriteFile(info, []byte("Path=Scans\nX-Dfs-Expires=2001-01-01T00:00:00Z"), 0o600))
	h.ageTrash(t, dir)
	h.Age(t, v.Home()+"/"+s.current()+"/sub/old", trash.Life-time.Hour)
	v.expireLater(t.Context())
	for _, entry := range v.wantTrash(v.Home(), v.Home()+"/Scans").Entries {
		if left := time.Until(time.Unix(entry.Expires, 0)); left < 50*time.Minute || left > time.Hour {
			t.Errorf("the listing says that the entry expires in %v, want an hour", left)
		}
	}
	h.ageTrash(t, dir)
	v.expireLater(t.Context())
	h.WantNames(t, dir+"/files", "")
}

// hookedContext calls hook before the step with the number at. A step begins wherever a removal asks whether to stop.
type hookedContext struct {
	context.Context
	at, steps int
	hook      func()
}

func (c *hookedContext) Err() error {
	c.steps++
	if c.steps == c.at {
		c.hook()
	}
	return c.Context.Err()
}

func (h *household) testChangesDuringAnExpiry(t *testing.T, v visitor) {
	tier.Slow(t)
	for what, change := range scannerChanges {
		for step := 1; ; step++ {
			s := h.trashScans(v)
			name, err := "", os.ErrNotExist
			ctx := &hookedContext{Context: t.Context(), at: step, hook: func() { name, err = change(s) }}
			v.expireLater(ctx)
			if err == nil {
				v.wantScanRestored(fmt.Sprintf("%s at step %d", what, step), name)
			} else { // the change came too late, and its program was told so
				v.wantTrash(v.Home())
			}
			if ctx.steps < step {
				break
			}
		}
	}
}

func (h *household) testChangesAfterAnInterruptedPurge(t *testing.T, v visitor) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for what, change := range scannerChanges {
		for _, isOlderRelease := range []bool{false, true} {
			s := h.trashScans(v)
			bin, err := trash.Open(v.User, v.Home())
			must(t, err)
			dir, key := path.Split(s.current())
			if isOlderRelease {
				must(t, s.home.Rename(dir+key, dir+".dfs-purging-"+key))
			} else if err := bin.Purge(ended, key); !errors.Is(err, context.Canceled) {
				t.Fatalf("the purge was not interrupted: %v", err)
			}
			name, err := change(s)
			must(t, err)
			v.expireLater(t.Context())
			v.wantScanRestored(what, name)
		}
	}
}

// The unlinks of a removal raise the ctimes of the directories that it leaves half empty.
func (h *household) testInterruptedRemovalsAreFinished(t *testing.T, v visitor) {
	bin, err := trash.For(v.User, "/halfway1/Photos")
	must(t, err)
	for what, remove := range map[string]func(context.Context) error{
		"a purge":   bin.Empty,
		"an expiry": func(ctx context.Context) error { return bin.Expire(ctx, time.Now().Add(trash.Life+time.Hour)) },
	} {
		for step, isInterrupted := 1, true; isInterrupted; step++ {
			accounttest.Write(t, v.Files, "/halfway1/Photos/2019/May/a", "/halfway1/Photos/2019/May/b", "/halfway1/Photos/2019/c")
			v.trash("/halfway1/Photos")
			h.ageTrash(t, bin.Path())
			ctx, cancel := context.WithCancel(t.Context())
			err := remove(&hookedContext{Context: ctx, at: step, hook: cancel})
			cancel()
			if isInterrupted = errors.Is(err, context.Canceled); !isInterrupted {
				must(t, err)
			}
			v.expireLater(t.Context())
			h.WantNames(t, bin.Path()+"/files", "")
			h.WantNames(t, bin.Path()+"/info", "")
			if t.Failed() {
				t.Fatalf("%s that was interrupted at step %d is not finished", what, step)
			}
		}
	}
}

// A purge was interrupted while the node's clock was ahead.
func (h *household) testAMarkFromTheFuture(t *testing.T, v visitor) {
	s := h.trashScans(v)
	dir, key := path.Split(s.current())
	must(t, s.home.Rename(dir+key, fmt.Sprintf("%s.dfs-purging-until-%d-%s", dir, time.Now().Add(time.Hour).UnixNano(), key)))
	name, err := scannerChanges["a new file"](s)
	must(t, err)
	v.expireLater(t.Context())
	v.wantScanRestored("a new file", name)
}

// Ben's expiry must neither remove a part of the entry, nor postpone its owner's expiry.
func (h *household) testAnEntryWithAForeignFolder(t *testing.T, v visitor) {
	ben, dir := h.visit(t, "ben"), v.trashDir("/shared")
	for _, mode := range []os.FileMode{0o700, 0o750, os.ModeSticky | 0o770} {
		accounttest.Write(t, v.Files, "/shared/Scans/old", "/shared/Scans/private/a")
		must(t, h.Homes.Chmod("/shared/Scans/private", mode))
		v.trash("/shared/Scans")
		entries, err := v.Files.ReadDir(dir + "/files")
		must(t, err)
		h.ageTrash(t, dir)
		if err := expireTrash(t.Context(), ben.User, time.Now().Add(trash.Life+time.Hour)); !errors.Is(err, syscall.EACCES) {
			t.Errorf("mode %v: ben's expiry returns %v, want EACCES", mode, err)
		}
		h.WantNames(t, dir+"/files/"+entries[0].Name(), "old private")
		v.expireLater(t.Context())
		h.WantNames(t, dir+"/files", "")
		must(t, h.Homes.RemoveAll(dir))
	}

	accounttest.Write(t, ben.Files, "/shared/Scans/old")
	must(t, v.Files.Mkdir("/shared/Scans/empty", 0o700))
	must(t, h.Homes.Chmod("/shared/Scans/empty", 0o750)) // its removal needs no permission to write in it
	ben.trash("/shared/Scans")
	h.ageTrash(t, dir)
	ben.expireLater(t.Context())
	h.WantNames(t, dir+"/files", "")
	must(t, h.Homes.RemoveAll(dir))
}

func (h *household) testAChangeInAClosedFolder(t *testing.T, v visitor) {
	s := h.trashScans(v)
	accounttest.Write(t, s.folder, "/beside")
	must(t, s.folder.Chmod("sub", 0o300))
	h.ageTrash(t, v.Home())
	name, err := scannerChanges["a rewritten file"](s)
	must(t, err)
	v.expireLater(t.Context())
	v.wantScanRestored("a rewritten file", name, "beside")
}

// Each night, rsync --link-dest gives the files of a deleted backup a further name.
func (h *household) testLinksOutsideTheTrash(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/outside1/monday/a")
	must(t, v.Files.Link("/outside1/monday/a", "/outside1/tuesday"))
	v.trash("/outside1/monday")
	h.ageTrash(t, v.Home())
	must(t, v.Files.WriteFile("/outside1/tuesday", []byte("edited"), 0o600))
	v.expireLater(t.Context())
	v.wantTrash("/outside1", "/outside1/monday")

	h.ageTrash(t, v.Home())
	must(t, v.Files.Link("/outside1/tuesday", "/outside1/wednesday"))
	v.expireLater(t.Context())
	v.wantTrash("/outside1")
	v.wantContent("/outside1/wednesday", "edited")
}

func (h *household) testOrphanedInfoFiles(t *testing.T, v visitor) {
	const count, nameBytes = 40, 250
	bin, err := trash.For(v.User, "/orphans1/a")
	must(t, err)
	accounttest.Write(t, bin.Files, "/files/.dfs-purging-running/a", "/info/running.trashinfo")
	due := []byte("X-Dfs-Expires=2001-01-01T00:00:00Z")
	must(t, bin.Files.WriteFile("/info/running.trashinfo", due, 0o600))
	for n := range count {
		must(t, bin.Files.CreateFile(fmt.Sprint("/files/", n, strings.Repeat("x", nameBytes)), nil, 0o600))
		must(t, bin.Files.CreateFile(fmt.Sprintf("/info/%d.trashinfo", n), due, 0o600))
	}
	h.ageTrash(t, bin.Path()+"/info")
	running, err := bin.Files.Open("/info/running.trashinfo", os.O_RDONLY, 0)
	must(t, err)
	must(t, running.Flock(posixclient.LockShared)) // as a purge does

	before := h.SentBytes.Load()
	must(t, bin.Expire(t.Context(), time.Now()))
	if sent := h.SentBytes.Load() - before; sent >= count*count*nameBytes {
		t.Errorf("the node has sent %d bytes, enough for a listing per info file", sent)
	}
	must(t, running.Close())
	h.WantNames(t, bin.Path()+"/info", "running.trashinfo")
}

// The expiry raises ctimes itself: with a chmod, and by removing one of two hard links.
func (h *household) testLinksAndClosedFoldersExpire(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/links1/monday/a", "/links1/tuesday/closed/b", "/links1/tuesday/read-only/c")
	must(t, v.Files.Link("/links1/monday/a", "/links1/monday/again"))
	must(t, v.Files.Link("/links1/monday/a", "/links1/tuesday/a"))
	must(t, v.Files.Chmod("/links1/tuesday/closed", 0))
	must(t, v.Files.Chmod("/links1/tuesday/read-only", 0o500))
	v.trash("/links1/monday")
	v.trash("/links1/tuesday")
	dir := v.trashDir("/links1")
	h.ageTrash(t, dir)
	v.expireLater(t.Context())
	h.WantNames(t, dir+"/files", "")
	h.WantNames(t, dir+"/info", "")
}

// An expiry must not take a running purge for an interrupted one, and show the rest of its folder again.
func (h *household) testAnExpiryBesideAPurge(t *testing.T, v visitor) {
	for step := 1; ; step++ {
		accounttest.Write(t, v.Files, "/beside1/folder/sub/a", "/beside1/folder/sub/b")
		v.trash("/beside1/folder")
		bin, err := trash.Open(v.User, "/beside1")
		must(t, err)
		ctx := &hookedContext{Context: t.Context(), at: step, hook: func() { v.expireLater(t.Context()) }}
		must(t, bin.Empty(ctx))
		h.WantNames(t, bin.Path()+"/files", "")
		if ctx.steps < step {
			return
		}
	}
}

func (h *household) testAnUploadThatContinuesDuringItsExpiry(t *testing.T, v visitor) {
	u := v.parted("/arriving1/film", 1)
	u.sendAll("abc")
	dir, err := v.OpenHidden("/arriving1", share.Uploads)
	must(t, err)
	h.Age(t, dir.Path(), unfinishedLife+time.Hour)
	file := unfinished{dir: dir, name: v.unfinishedNames("/arriving1")[0]}

	part, err := file.open(os.O_WRONLY) // a part whose first bytes are still on their way
	must(t, err)
	must(t, file.lock(part, posixclient.LockShared))
	must(t, expireUnfinished(t.Context(), v.User, unfinishedLife))
	must(t, part.Close())
	u.wantStored("begin&size=6", 3)

	listed, err := dir.Files.ReadDir("/")
	must(t, err)
	u.post(http.StatusNoContent, "part&at=3", "def")
	if removed, err := (abandoned{idle: unfinishedLife}).removeListed(v.User, dir, listed); removed > 0 || err != nil {
		t.Errorf("the expiry has removed %d uploads that changed after its listing: %v", removed, err)
	}

	h.Age(t, dir.Path(), unfinishedLife+time.Hour)
	must(t, expireUnfinished(t.Context(), v.User, unfinishedLife))
	h.WantNames(t, dir.Path(), "")
}
