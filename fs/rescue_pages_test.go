package fs

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dfs/internal/vocab/away"
	"dfs/tests/support/expect"
	"dfs/tests/support/fstest"
)

// dirtyKernel has the dirty pages of one file. An invalidation writes them back one at a time, as fuse_launder_folio does.
type dirtyKernel struct {
	usualKernel
	dirty chan func()
	busy  chan struct{} // held during an invalidation
}

func (k *dirtyKernel) DropData(_ Ino, _, length uint64) {
	if length != 0 {
		return
	}
	k.busy <- struct{}{}
	defer func() { <-k.busy }()
	for len(k.dirty) > 0 {
		(<-k.dirty)()
	}
}
func (*dirtyKernel) DropAttr(Ino)          {}
func (*dirtyKernel) DropNames(Ino)         {}
func (*dirtyKernel) RaiseSize(Ino, uint64) {}

// cuttableAway is a fakeAway whose link may be cut while a session runs.
type cuttableAway struct {
	fakeAway
	isCut atomic.Bool
}

func (a *cuttableAway) InContact() bool { return !a.isCut.Load() }

func (a *cuttableAway) AwaitContact(ctx context.Context) error {
	if a.InContact() {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

// mappingScene is a laptop on which alice has mapped her durable file "db".
type mappingScene struct {
	*laptop
	disk    laptopDisk
	away    *cuttableAway
	kernel  *dirtyKernel
	ino     Ino
	h       Handle
	results chan error // of the write-backs
}

const changedCopy = "db (" + away.ChangedSuffix + ")"

func playMapping(t *testing.T, content string, script func(t *testing.T, s *mappingScene)) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		s := &mappingScene{laptop: &laptop{w: d.w, logs: &lockedBuffer{}}, disk: d, results: make(chan error, 100)}
		s.kernel = &dirtyKernel{dirty: make(chan func(), 100), busy: make(chan struct{}, 1)}
		s.away = &cuttableAway{onReclaim: func() {}}
		saving := &away.UnsentOptions{SaveTo: d.dir, LoadFrom: []string{d.dir}, Cluster: func() string { return "home" }}
		server := expect.Value(New(Options{Logger: slog.New(slog.NewTextHandler(s.logs, nil)), Pool: d.w.disk.PoolClient,
			PageBytes: blockSize, ReserveBatch: 64, Invalidator: s.kernel, Rescue: &away.RescueOptions{Host: "laptop", Unsent: saving}}))
		s.Rescue = server.Rescuer()
		s.mount = &mount{Server: server, t: t}
		s.open()
		s.ino = s.saveAs(alice, RootIno, "db", content)
		s.must(errorOf(s.SetAttr(ctx, alice, s.ino, 0, SetAttr{Mode: new(uint32(0o640))})))
		var err error
		s.h, _, err = s.Open(ctx, alice, s.ino, syscall.O_RDWR|syscall.O_NOATIME)
		s.must(err)
		s.must(s.SyncAll(ctx))
		script(t, s)
		time.Sleep(time.Minute)
	})
}

// open opens a session that may be absent.
func (s *mappingScene) open() {
	s.away.isCut.Store(false)
	s.w.onClerk = func(c *fstest.Clerk) { c.Absence, s.away.clerk = s.away, c }
	s.resume(-1, 0)
	s.w.onClerk = nil
}

func (s *mappingScene) writeBack(data string, page uint64) error {
	return errorOf(s.Write(ctx, s.h, []byte(data), page*blockSize, WriteOptions{Kind: IOWriteBack, Position: AtOffset}))
}

// dirty makes a page dirty. Its write-back takes a while.
func (s *mappingScene) dirty(data string, page uint64) {
	s.kernel.dirty <- func() {
		time.Sleep(pagesQuiet * 3 / 4)
		s.results <- s.writeBack(data, page)
	}
}

// overtake fences the laptop, and has a rival write the second page.
func (s *mappingScene) overtake() {
	s.fence()
	s.asRival(func(rival *mount) { rival.writeAt(s.ino, blocks("R"), blockSize) })
}

// wantAfterReturn checks the file and its copies.
func (s *mappingScene) wantAfterReturn(file string, copies map[string]string) {
	s.t.Helper()
	s.open()
	wantFiles(s.t, s.rescued(), copies)
	wantFiles(s.t, map[string]string{"db": s.contentsOf(s.ino)}, map[string]string{"db": file})
}

// wantAfterBoot checks the copies that the next mount makes.
func (s *mappingScene) wantAfterBoot(copies map[string]string) {
	s.t.Helper()
	wantFiles(s.t, s.disk.boot("home", -1).rescued(), copies)
	s.disk.wantBundles(0)
}

func TestRefusedPagesAreRescued(t *testing.T) {
	playMapping(t, blocks("abcde"), func(t *testing.T, s *mappingScene) {
		for _, page := range []uint64{0, 2, 4} {
			s.dirty(blocks("M"), page)
		}
		s.overtake()
		s.wantAfterReturn(blocks("aRcde"), map[string]string{changedCopy: blocks("MRMdM")})
		for range 3 {
			want(t, "write-back", <-s.results, syscall.EIO)
		}
		want(t, "sync", s.SyncMount(ctx), syscall.EIO)
		folder := s.RescueState().Folder
		expect.Contains(t, strings.Join(s.logs.lines("rescued"), "\n"), "could not be applied; the file will be rescued", "files were rescued", folder)
		if a := s.resolve(folder + "/" + changedCopy); a.UID != alice.UID || a.Mode&0o7777 != 0o640 {
			t.Errorf("the copy has the owner %d and the mode %o", a.UID, a.Mode)
		}
	})
}

func TestWhatIsRescuedOfAMapping(t *testing.T) {
	for name, test := range map[string]struct {
		content string
		gap     func(s *mappingScene)
		file    string
		copies  map[string]string
	}{
		"nobody changes the file": {blocks("ab"), func(s *mappingScene) { s.dirty(blocks("M"), 0); s.fence() }, blocks("Mb"), nil},
		"a write is lost too": {blocks("abc"), func(s *mappingScene) {
			s.leave()
			s.write(s.h, blocks("WW"), 0)
			s.dirty(blocks("M"), 0)
			s.fence()
		}, blocks("abc"), map[string]string{"db": blocks("MWc")}},
		"an open neighbour has lost a write": {blocks("ab"), func(s *mappingScene) {
			_, neighbour := s.create(RootIno, "wal")
			s.leave()
			s.write(neighbour, "frame", 0)
			s.dirty(blocks("M"), 1)
			s.fence()
		}, blocks("ab"), map[string]string{"db": blocks("aM"), "wal": "frame"}},
		"a small file": {"old", func(s *mappingScene) {
			s.dirty("map", 0)
			s.fence()
			s.asRival(func(rival *mount) { rival.writeAt(s.ino, "new", 0) })
		}, "new", map[string]string{"db": "map"}},
		"a second fence before the last page": {blocks("abc"), func(s *mappingScene) {
			s.dirty(blocks("M"), 0)
			s.dirty(blocks("N"), 2)
			s.overtake()
			s.open()
			s.read(s.h, 1, 0)
			s.clerk.End(nil)
		}, blocks("aRc"), map[string]string{changedCopy: blocks("MRN")}},
		"no room for all pages": {blocks("abc"), func(s *mappingScene) {
			s.guard.rescuer.HeldBytesMax = blockSize
			s.dirty(blocks("M"), 0)
			s.dirty(blocks("N"), 2)
			s.fence()
			want(s.t, "write-back", <-s.results, syscall.EIO)
			want(s.t, "write-back", <-s.results, syscall.EIO)
			if lost := s.logs.lines("are lost"); len(lost) != 1 {
				s.t.Errorf("the log has %q", lost)
			}
		}, blocks("abc"), map[string]string{changedCopy: blocks("Mbc")}},
	} {
		t.Run(name, func(t *testing.T) {
			playMapping(t, test.content, func(t *testing.T, s *mappingScene) {
				test.gap(s)
				s.wantAfterReturn(test.file, test.copies)
			})
		})
	}
}

// The kernel gives up on a write-back long before the next session.
func TestPagesWaitForTheirRescue(t *testing.T) {
	playMapping(t, blocks("ab"), func(t *testing.T, s *mappingScene) {
		s.dirty(blocks("M"), 0)
		s.fence()
		want(t, "write-back", <-s.results, syscall.EIO)
		if waiting := s.RescueState().Waiting; waiting.Count != 1 || waiting.First[0] != "/db" {
			t.Errorf("%+v wait for their rescue", waiting)
		}
		s.wantAfterReturn(blocks("ab"), map[string]string{"db": blocks("Mb")})
	})
}

// Before Linux 6.16, an invalidation does not wait for a write-back in flight. So that may come after the rescue has ended.
func TestLatePagesAreRescued(t *testing.T) {
	playMapping(t, blocks("ab"), func(t *testing.T, s *mappingScene) {
		s.kernel.dirty <- func() {
			time.Sleep(3 * pagesQuiet)
			s.results <- s.writeBack(blocks("M"), 0)
		}
		s.overtake()
		s.open()
		want(t, "write-back", <-s.results, syscall.EIO)
		time.Sleep(pagesQuiet)
		if state := s.RescueState(); state.Folder == "" {
			t.Errorf("the rescue has not begun at once: %+v", state)
		}
		wantFiles(t, s.rescued(), map[string]string{changedCopy: blocks("MR")})
	})
}

// deferPages cuts the link, and defers write-backs of the third page.
func (s *mappingScene) deferPages(letters ...string) {
	s.away.isCut.Store(true)
	how := writing{kind: IOWriteBack, sentUnder: s.cur.Load()}
	for _, letter := range letters {
		s.guard.tryDefer(writeBack{h: expect.Value(s.handles.get(s.h)), data: []byte(blocks(letter)), off: 2 * blockSize, how: how,
			number: s.guard.deferred.arrivals.Add(1)})
	}
	if len(s.guard.deferred.all()) != len(letters) {
		s.t.Fatal("the write-backs are not deferred")
	}
}

func TestDeferredPagesAreRescued(t *testing.T) {
	playMapping(t, blocks("abcd"), func(t *testing.T, s *mappingScene) {
		s.deferPages("M", "N")
		s.overtake()
		s.wantAfterReturn(blocks("aRcd"), map[string]string{changedCopy: blocks("aRNd")})
	})
}

func TestPagesReachTheNextMount(t *testing.T) {
	for name, test := range map[string]struct {
		before func(s *mappingScene)
		copies map[string]string
	}{
		"refused": {func(s *mappingScene) {
			s.dirty(blocks("M"), 2)
			s.overtake()
			want(s.t, "write-back", <-s.results, syscall.EIO)
		}, map[string]string{changedCopy: blocks("aRMd")}},
		"end-on-fence": {func(s *mappingScene) {
			s.dirty(blocks("M"), 0)
			s.dirty(blocks("N"), 2)
			s.overtake()
			s.must(s.Close(ctx))
		}, map[string]string{changedCopy: blocks("MRNd")}},
		"still in the kernel": {func(s *mappingScene) { s.dirty(blocks("M"), 2) }, map[string]string{"db": blocks("abMd")}},
		"deferred":            {func(s *mappingScene) { s.deferPages("M", "N") }, map[string]string{"db": blocks("abNd")}},
	} {
		t.Run(name, func(t *testing.T) {
			playMapping(t, blocks("abcd"), func(t *testing.T, s *mappingScene) {
				test.before(s)
				if left := s.switchOff(); left.Saved.Count != 1 || left.Saved.First[0] != "/db" {
					t.Fatalf("the mount has left %+v", left)
				}
				s.wantAfterBoot(test.copies)
			})
		})
	}
}

func TestProvisionalCopyHasPages(t *testing.T) {
	for name, lose := range map[string]func(s *mappingScene){
		"refused": func(s *mappingScene) {
			s.dirty(blocks("M"), 2)
			s.fence()
			want(s.t, "write-back", <-s.results, syscall.EIO)
		},
		"deferred": func(s *mappingScene) { s.deferPages("M") },
	} {
		t.Run(name, func(t *testing.T) {
			playMapping(t, blocks("abcd"), func(t *testing.T, s *mappingScene) {
				s.UpdateCopy()
				lose(s)
				s.UpdateCopy()
				survivor := laptopDisk{w: s.w, dir: t.TempDir()} // what a kill would leave
				s.must(os.CopyFS(survivor.dir, os.DirFS(s.disk.dir)))
				s.switchOff()
				s.disk = survivor
				s.wantAfterBoot(map[string]string{"db": blocks("abMd")})
			})
		})
	}
}

func TestPagesOfAnUnlinkedFileGetNoCopy(t *testing.T) {
	playMapping(t, blocks("ab"), func(t *testing.T, s *mappingScene) {
		s.must(s.Unlink(ctx, alice, RootIno, "db"))
		s.must(s.SyncAll(ctx))
		s.dirty(blocks("M"), 0)
		s.switchOff()
		s.disk.wantBundles(0)
	})
}
