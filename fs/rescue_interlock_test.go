package fs

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fs/layout"
	"dfs/tests/support/expect"
)

const noteName = "undone moves.txt"

// takeNote takes the note out of the rescued files, and expects that it lists just one move.
func takeNote(t *testing.T, rescued map[string]string, isAt, movedTo string) {
	t.Helper()
	_, list, _ := strings.Cut(rescued[noteName], "\n\n")
	if want := "is at:        " + isAt + "\nwas moved to: " + movedTo + "\n"; list != want {
		t.Errorf("the note lists %q, want %q", list, want)
	}
	delete(rescued, noteName)
}

// tryOpen opens and closes a file.
func (m *mount) tryOpen(ino Ino, flags uint32) error {
	h, _, err := m.Open(ctx, root, ino, flags)
	if err == nil {
		m.must(m.Release(ctx, h))
	}
	return err
}

func (m *mount) tryTruncate(ino Ino, h Handle, size uint64) error {
	_, err := m.SetAttr(ctx, root, ino, h, SetAttr{Size: &size})
	return err
}

// album is the tree inbox/album/day/photo, and the directory photos.
type album struct{ inbox, album, day, photo, photos Ino }

// moveAlbum moves the album into photos, after the link has gone.
func (l *laptop) moveAlbum() (a album) {
	a.inbox = l.mkdirAs(alice, RootIno, "inbox", 0o755)
	a.photos = l.mkdirAs(alice, RootIno, "photos", 0o755)
	a.album = l.mkdirAs(alice, a.inbox, "album", 0o755)
	a.day = l.mkdirAs(alice, a.album, "day", 0o755)
	a.photo = l.saveAs(alice, a.day, "photo", "beach")
	l.mkdirAs(alice, a.album, "empty", 0o755)
	l.saveAs(alice, a.inbox, "junk", "junk")
	l.leave()
	l.must(l.Rename(ctx, alice, a.inbox, "album", a.photos, "new\nalbum", 0))
	return a
}

func TestUndoneMoveIsProtected(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		a := l.moveAlbum()
		l.fence()
		l.resume(-1, 0)
		want(t, "a removal before the note exists", l.Unlink(ctx, root, a.day, "photo"), syscall.EPERM)
		takeNote(t, l.rescued(), "/inbox/album", `/photos/new\nalbum`)
		l.fence()
		l.comeBack()

		l.saveAs(alice, a.day, "new", "text")
		want(t, "unlink", l.Unlink(ctx, root, a.day, "photo"), syscall.EPERM)
		want(t, "rmdir", l.Rmdir(ctx, root, a.album, "empty"), syscall.EPERM)
		want(t, "rename", l.Rename(ctx, root, a.day, "new", a.day, "photo", 0), syscall.EPERM)
		want(t, "truncate", l.tryTruncate(a.photo, 0, 0), syscall.EPERM)
		want(t, "O_TRUNC", l.tryOpen(a.photo, syscall.O_WRONLY|syscall.O_APPEND|syscall.O_TRUNC), syscall.EPERM)
		want(t, "O_WRONLY", l.tryOpen(a.photo, syscall.O_WRONLY), syscall.EPERM)
		expect.Contains(t, strings.Join(l.logs.lines("refused"), "\n"), "/dfs-rescued/1000/", noteName)
		if got := l.contentsOf(a.photo); got != "beach" {
			t.Errorf("the photo has %q", got)
		}
		l.must(l.tryOpen(a.photo, syscall.O_WRONLY|syscall.O_APPEND))
		l.must(l.Unlink(ctx, root, a.day, "new"))
		l.must(l.Unlink(ctx, root, a.inbox, "junk"))
	})
}

func TestProtectionOfUndoneMoveEnds(t *testing.T) {
	for name, end := range map[string]func(m *mount, a album, folder Ino) error{
		"moved again":  func(m *mount, a album, _ Ino) error { return m.Rename(ctx, root, a.inbox, "album", a.photos, "a", 0) },
		"note deleted": func(m *mount, _ album, folder Ino) error { return m.Unlink(ctx, root, folder, noteName) },
	} {
		for _, where := range []string{"here", "elsewhere"} {
			t.Run(name+" "+where, func(t *testing.T) {
				withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
					a := l.moveAlbum()
					l.fence()
					l.comeBack()
					want(t, "the first removal", l.Unlink(ctx, root, a.day, "photo"), syscall.EPERM)
					folder := l.resolve(l.RescueState().Folder).Ino
					if where == "here" {
						l.must(end(l.mount, a, folder))
					} else {
						l.asRival(func(m *mount) { m.must(end(m, a, folder)) })
					}
					l.must(l.Unlink(ctx, root, a.day, "photo"))
				})
			})
		}
	}
}

func TestMoveThatIsNotUndoneNeedsNoProtection(t *testing.T) {
	for name, then := range map[string]func(*laptop, album){
		"applied":    func(l *laptop, _ album) { l.link.cut(0, 100) },
		"moved back": func(l *laptop, a album) { l.must(l.Rename(ctx, root, a.photos, "new\nalbum", a.inbox, "album", 0)) },
		"removed": func(l *laptop, a album) {
			l.must(l.Unlink(ctx, root, a.day, "photo"))
			l.must(l.Rmdir(ctx, root, a.album, "day"))
			l.must(l.Rmdir(ctx, root, a.album, "empty"))
			l.must(l.Rmdir(ctx, root, a.photos, "new\nalbum"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
				a := l.moveAlbum()
				then(l, a)
				l.fence()
				l.resume(-1, 0)
				l.must(l.Unlink(ctx, root, a.day, "photo"))
				wantFiles(t, l.rescued(), nil)
			})
		})
	}
}

// moveFilm loses the rename of a file that is not cached. The file stays open.
func (l *laptop) moveFilm() (ino Ino, h Handle, film string) {
	film = blocks(strings.Repeat("film", 150))
	ino = l.saveAs(root, RootIno, "film", film)
	l.saveAs(root, RootIno, "other", "other")
	time.Sleep(time.Minute)
	l.forget(ino)
	h, _, err := l.Open(ctx, root, ino, syscall.O_RDWR)
	l.must(err)
	l.leave()
	l.must(l.Rename(ctx, root, RootIno, "film", RootIno, "moved", 0))
	l.fence()
	return ino, h, film
}

var destroyingCalls = map[string]func(l *laptop, film Ino) error{
	"unlink":   func(l *laptop, _ Ino) error { return l.Unlink(ctx, root, RootIno, "film") },
	"rename":   func(l *laptop, _ Ino) error { return l.Rename(ctx, root, RootIno, "other", RootIno, "film", 0) },
	"truncate": func(l *laptop, film Ino) error { return l.tryTruncate(film, 0, 0) },
	"O_TRUNC":  func(l *laptop, film Ino) error { return l.tryOpen(film, syscall.O_WRONLY|syscall.O_TRUNC) },
}

func TestCallWaitsForRescueOfItsFile(t *testing.T) {
	for name, destroy := range destroyingCalls {
		t.Run(name, func(t *testing.T) {
			withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
				ino, h, film := l.moveFilm()
				l.must(l.Release(ctx, h))
				l.resume(-1, 0)
				l.must(destroy(l, ino))
				wantFiles(t, l.rescued(), map[string]string{"moved": film})
			})
		})
	}
}

func TestSourceOfStalledRescueStaysWhole(t *testing.T) {
	withLaptop(t, 4096, Options{}, func(t *testing.T, l *laptop) {
		ino, h, film := l.moveFilm()
		l.asRival(func(m *mount) {
			m.fill()
			ballast := m.resolve("ballast")
			m.must(m.tryTruncate(ballast.Ino, 0, ballast.Size-300*blockSize))
		})
		l.resume(-1, 0)
		time.Sleep(time.Minute)
		for name, destroy := range destroyingCalls {
			want(t, name, destroy(l, ino), syscall.EBUSY)
		}
		_, err := l.Write(ctx, h, []byte("x"), 5, WriteOptions{})
		want(t, "write", err, syscall.EIO)
		want(t, "ftruncate", l.tryTruncate(ino, h, 5), syscall.EIO)
		want(t, "a hole", l.Allocate(ctx, nil, h, 0, 5, fallocPunchHole|fallocKeepSize), syscall.EIO)

		l.write(h, "credits", uint64(len(film)))
		l.must(l.Release(ctx, h))
		l.setAttr(ino, SetAttr{Mode: new(uint32(0o600))})
		l.must(l.Rename(ctx, root, RootIno, "film", RootIno, "elsewhere", 0))
		l.must(l.Unlink(ctx, root, RootIno, "ballast"))
		wantFiles(t, l.rescued(), map[string]string{"moved": film})
		l.must(l.Unlink(ctx, root, RootIno, "elsewhere"))
	})
}

// The copy needs nothing from the cluster, but a crash before it is durable would lose the file.
func TestMovedFileStaysUntilItsCopyIsDurable(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		l.saveAs(root, RootIno, "f", "text")
		l.leave()
		l.must(l.Rename(ctx, root, RootIno, "f", RootIno, "moved", 0))
		l.fence()
		l.resume(0, 0)
		want(t, "the removal", l.Unlink(ctx, root, RootIno, "f"), syscall.EBUSY)
		l.fence()
		wantFiles(t, l.comeBack(), map[string]string{"moved": "text"})
	})
}

func TestMovedFileOutlastsIncompleteCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLaptop(newWorld(t, roomy), Options{})
		ino, _, _ := l.moveFilm()
		l.w.disk.Rot(layout.DataAddr(uint64(ino), 300))
		l.resume(-1, 0)
		want(t, "the removal", l.Unlink(ctx, root, RootIno, "film"), syscall.EPERM)
		l.rescued()
		l.must(l.Unlink(ctx, root, l.resolve(l.RescueState().Folder).Ino, "moved (incomplete)"))
		l.must(l.Unlink(ctx, root, RootIno, "film"))
	})
}

func TestUndoneExchangeCanBeRepeated(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		l.mkdirAs(root, RootIno, "new", 0o755)
		l.mkdirAs(root, RootIno, "live", 0o755)
		l.leave()
		l.must(l.Rename(ctx, root, RootIno, "new", RootIno, "live", renameExchange))
		l.fence()
		l.comeBack()
		want(t, "the removal", l.Rmdir(ctx, root, RootIno, "new"), syscall.EPERM)
		l.must(l.Rename(ctx, root, RootIno, "new", RootIno, "live", renameExchange))
		l.must(l.Rmdir(ctx, root, RootIno, "new"))
	})
}

func TestFileThatLostContentsReplacesNoOther(t *testing.T) {
	write := func(flags uint32, text string) func(*laptop, Ino) {
		return func(l *laptop, ino Ino) {
			l.openAs(root, ino, syscall.O_WRONLY|flags, func(h Handle) { l.write(h, text, 0) })
		}
	}
	nothing := func(*laptop, Ino) {}
	for name, c := range map[string]struct {
		applied int
		then    func(*laptop, Ino)
		doc     string
	}{
		"untouched":        {then: nothing, doc: "old"},
		"loss reported":    {then: func(l *laptop, _ Ino) { _ = l.SyncMount(ctx) }, doc: "old"},
		"appended":         {then: write(syscall.O_APPEND, "a further part"), doc: "old"},
		"partly rewritten": {then: write(0, "ne"), doc: "old"},
		"rewritten":        {then: write(0, "NEW TEXT"), doc: "NEW TEXT"},
		"truncated":        {then: write(syscall.O_TRUNC, "x"), doc: "x"},
		"applied":          {applied: 100, then: nothing, doc: "new text"},
	} {
		t.Run(name, func(t *testing.T) {
			withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
				l.saveAs(root, RootIno, "doc", "old")
				temporary := l.saveAs(root, RootIno, "doc.tmp", "")
				l.leave()
				l.link.cut(0, c.applied)
				l.writeAt(temporary, "new text", 0)
				l.fence()
				l.comeBack()
				c.then(l, temporary)
				l.must(l.Rename(ctx, root, RootIno, "doc.tmp", RootIno, "doc.new", 0))
				err := l.Rename(ctx, root, RootIno, "doc.new", RootIno, "doc", 0)
				if c.doc == "old" {
					want(t, "the rename", err, syscall.EIO)
					want(t, "the exchange", l.Rename(ctx, root, RootIno, "doc.new", RootIno, "doc", renameExchange), syscall.EIO)
				}
				if got := l.contentsOf(l.resolve("doc").Ino); got != c.doc {
					t.Errorf("doc has %q, want %q; the rename returned %v", got, c.doc, err)
				}
			})
		})
	}
}

func TestFileThatLostPagesReplacesNoOther(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		l.saveAs(root, RootIno, "doc", "old")
		l.withOpen(l.saveAs(root, RootIno, "doc.tmp", blocks(".")), func(h Handle) {
			l.leave()
			l.fence()
			written := make(chan error)
			go func() {
				_, err := l.Write(ctx, h, []byte(blocks("n")), 0, WriteOptions{Kind: IOWriteBack, Position: AtOffset})
				written <- err
			}()
			synctest.Wait()
			l.comeBack()
			want(t, "the write-back", <-written, syscall.EIO)
		})
		want(t, "the rename", l.Rename(ctx, root, RootIno, "doc.tmp", RootIno, "doc", 0), syscall.EIO)
	})
}
