package fs

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

const roomy = 1 << 20 // blocks

var (
	alice = &Caller{UID: 1000, GID: 100}
	bob   = &Caller{UID: 1001, GID: 101}
)

// blocks returns one block of each letter. A dot is a block of zeros.
func blocks(letters string) string {
	var b strings.Builder
	for _, letter := range strings.ReplaceAll(letters, ".", "\x00") {
		b.WriteString(strings.Repeat(string(letter), blockSize))
	}
	return b.String()
}

func (m *mount) setAttr(ino Ino, a SetAttr) {
	m.t.Helper()
	_, err := m.SetAttr(ctx, root, ino, 0, a)
	m.must(err)
}

func TestRescueKeepsAttributes(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		l.leave()
		ino := l.saveAs(alice, l.mkdirAs(alice, RootIno, "docs", 0o755), "report.odt", "text")
		mtime, large := time.Unix(1234567, 89), strings.Repeat("x", 3*blockSize)
		l.setAttr(ino, SetAttr{Mode: new(uint32(0o6751)), Mtime: &mtime})
		for name, value := range map[string]string{"user.small": "tag", "user.large": large, "security.capability": "all"} {
			l.must(l.SetXattr(ctx, root, ino, name, []byte(value), 0))
		}
		if dirty := l.DirtyFiles(); dirty.Count != 1 || dirty.First[0] != "/docs/report.odt" {
			t.Errorf("the dirty files are %+v", dirty)
		}
		l.fence()
		folder := "/dfs-rescued/1000/" + time.Now().Format("2006-01-02 15.04.05") + " laptop"
		if waiting := l.RescueState().Waiting; waiting.Count != 1 || waiting.First[0] != "/docs/report.odt" {
			t.Errorf("the waiting files are %+v", waiting)
		}
		wantFiles(t, l.comeBack(), map[string]string{"docs/report.odt": "text"})

		a := l.resolve(folder + "/docs/report.odt")
		if a.Mode != syscall.S_IFREG|0o751 || a.UID != alice.UID || a.GID != alice.GID || !a.Mtime.Equal(mtime) {
			t.Errorf("the copy has the attributes %+v", a)
		}
		names := slices.Sorted(slices.Values(expect.Value(l.ListXattr(ctx, root, a.Ino))))
		if fmt.Sprint(names) != "[user.large user.small]" || string(expect.Value(l.GetXattr(ctx, root, a.Ino, "user.large"))) != large {
			t.Errorf("the copy has other extended attributes: %q", names)
		}
		expect.Contains(t, strings.Join(l.logs.lines("rescued"), "\n"),
			`will be rescued" file="/docs/report.odt`, `folder="`+folder+`" files=1`)
		expect.Contains(t, strings.Join(l.logs.lines("of a directory could not be applied"), "\n"), `file="/docs (inode`)
		want(t, "the report of the loss", l.SyncMount(ctx), syscall.EIO)
	})
}

func TestRescueChoosesFiles(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		dir := l.mkdirAs(root, RootIno, "dir", 0o755)
		inos := map[string]Ino{}
		for _, name := range []string{"chmod", "removed", "replaced", "temp", "linked", "back", "untouched", "edited"} {
			inos[name] = l.saveAs(root, dir, name, name)
		}
		l.leave()
		l.setAttr(inos["chmod"], SetAttr{Mode: new(uint32(0o600)), MtimeNow: true})
		l.writeAt(inos["removed"], "lost", 0)
		l.must(l.Unlink(ctx, root, dir, "removed"))
		l.writeAt(inos["replaced"], "lost", 0)
		l.must(l.Rename(ctx, root, dir, "temp", dir, "replaced", 0))
		expect.Value(l.Link(ctx, root, inos["linked"], RootIno, "second name"))
		l.must(l.Rename(ctx, root, dir, "back", dir, "forth", 0))
		l.must(l.Rename(ctx, root, dir, "forth", dir, "back", 0))
		l.writeAt(inos["edited"], "E", 0)
		l.must(l.Rename(ctx, root, RootIno, "dir", RootIno, "renamed", 0))
		l.fence()
		rescued := l.comeBack()
		takeNote(t, rescued, "/dir", "/renamed")
		wantFiles(t, rescued, map[string]string{"renamed/replaced": "temp", "second name": "linked", "renamed/edited": "Edited"})
		if got := l.contentsOf(l.resolve("dir/replaced").Ino); got != "replaced" {
			t.Errorf("the tree is no prefix of the changes: %q", got)
		}
	})
}

// A thin client repeats what was not durable.
func TestRescueSkipsThinClients(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		id, generation, _, err := l.OpenSession(ctx, somebody, 0)
		l.must(err)
		l.leave()
		r := Request{Session: id, Who: somebody, Generation: generation, Number: 1}
		expect.Value(l.Once(ctx, r, func(ctx context.Context) error {
			_, err := l.Mknod(ctx, root, RootIno, "thin", 0o644, 0)
			return err
		}))
		l.saveAs(root, RootIno, "own", "text")
		l.fence()
		wantFiles(t, l.comeBack(), map[string]string{"own": "text"})
	})
}

// The store refuses the records before the clerk learns of the fence. A process that stops must still find the files.
func TestRescueBeginsBeforeSyncAllFails(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		l.leave()
		l.saveAs(root, RootIno, "f", "text")
		waiting := make(chan int, 1)
		go func() {
			want(t, "the flush", l.SyncAll(ctx), syscall.EIO)
			waiting <- l.RescueState().Waiting.Count
		}()
		synctest.Wait()
		l.link.refuse()
		l.fence()
		if n := <-waiting; n != 1 {
			t.Errorf("%d files wait for their rescue after the failed flush", n)
		}
		wantFiles(t, l.comeBack(), map[string]string{"f": "text"})
	})
}

func TestRescueSkipsFilesInPlace(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		l.leave()
		l.link.cut(0, 100)
		l.saveAs(root, RootIno, "small", "text")
		l.saveAs(root, RootIno, "large", blocks("abc"))
		l.fence()
		if l.RescueState().Waiting.Count != 2 {
			t.Fatal("the acknowledgements were not lost")
		}
		l.comeBack()
		if names := l.names(RootIno); len(names) != 2 {
			t.Errorf("the root has %v", names)
		}
	})
}

// Both mounts derive the same ctime from one that is ahead of their clocks.
func TestRescueDoesNotTrustTimesAlone(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		ino := l.saveAs(root, RootIno, "f", "old")
		l.setAttr(ino, SetAttr{Mtime: new(time.Now().Add(time.Minute))})
		l.leave()
		l.writeAt(ino, "new", 0)
		l.fence()
		l.asRival(func(m *mount) { m.writeAt(ino, "foe", 0) })
		wantFiles(t, l.comeBack(), map[string]string{"f": "new"})
	})
}

func TestRescueAfterRival(t *testing.T)     { testRescueAfterRival(t) }
func TestPoolRescueAfterRival(t *testing.T) { testRescueAfterRival(t) }

func testRescueAfterRival(t *testing.T) {
	const marked = "dir/f (changed meanwhile).txt"
	tail := func(letter string) string { return blocks(strings.Repeat(letter, 127)) }
	remove := func(m *mount, dir, _ Ino) {
		m.must(m.Unlink(ctx, root, dir, "f.txt"))
		m.must(m.Rmdir(ctx, root, RootIno, "dir"))
		time.Sleep(time.Minute)
		m.saveAs(bob, RootIno, "secret", tail("s"))
	}
	for name, c := range map[string]struct {
		rival      func(m *mount, dir, ino Ino)
		isCached   bool
		path, data string
	}{
		"read":      {rival: func(m *mount, _, ino Ino) { m.contentsOf(ino) }, path: "dir/f.txt", data: tail("a")},
		"rewritten": {rival: func(m *mount, _, ino Ino) { m.writeAt(ino, tail("b"), blockSize) }, path: marked, data: tail("b")},
		"truncated": {rival: func(m *mount, _, ino Ino) { m.setAttr(ino, SetAttr{Size: new(uint64(0))}) }, path: marked, data: tail(".")},
		"removed":   {rival: remove, path: marked, data: tail(".")},
		"cached":    {rival: remove, isCached: true, path: "dir/f.txt", data: tail("a")},
		"same mtime": {path: marked, data: tail("b"), rival: func(m *mount, _, ino Ino) {
			mtime := m.attr(ino).Mtime
			m.writeAt(ino, tail("b"), blockSize)
			m.setAttr(ino, SetAttr{Mtime: &mtime})
		}},
		"given away": {path: marked, data: tail("."), rival: func(m *mount, _, ino Ino) {
			m.setAttr(ino, SetAttr{UID: &bob.UID, Mode: new(uint32(0o600))})
			m.writeAt(ino, tail("s"), blockSize)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
				dir := l.mkdirAs(alice, RootIno, "dir", 0o755)
				ino := l.saveAs(alice, dir, "f.txt", blocks("a")+tail("a"))
				time.Sleep(time.Minute)
				if !c.isCached {
					l.forget(ino)
				}
				l.leave()
				l.writeAt(ino, blocks("n"), 0)
				l.fence()
				l.asRival(func(m *mount) { c.rival(m, dir, ino) })
				if pool := l.w.disk.Pool(); pool != nil {
					pool.Collect()
				}
				wantFiles(t, l.comeBack(), map[string]string{c.path: blocks("n") + c.data})
			})
		})
	}
}

func TestRescueOfDamagedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLaptop(newWorld(t, roomy), Options{})
		ino := l.saveAs(root, RootIno, "f", blocks("ab"))
		l.forget(ino)
		l.leave()
		l.writeAt(ino, blocks("n"), 0)
		l.fence()
		l.w.disk.Rot(layout.DataAddr(uint64(ino), 1))
		wantFiles(t, l.comeBack(), map[string]string{"f (incomplete)": blocks("n.")})
	})
}

// The stream's data is in slots whose grant ends with the session, and in a cache that is much too small for it.
func TestPoolRescueOfRewrittenWrites(t *testing.T) {
	withLaptop(t, roomy, Options{CacheBlocks: 1024}, func(t *testing.T, l *laptop) {
		data := blocks(strings.Repeat("abcdefg", 128))
		ino := l.saveAs(root, RootIno, "film", data)
		time.Sleep(time.Second)
		l.leave()
		before := l.DirectWrites().Pooled
		l.writeAt(ino, data, uint64(len(data)))
		time.Sleep(time.Second)
		if l.DirectWrites().Pooled == before {
			t.Fatal("no write was rewritten")
		}
		l.contentsOf(ino)
		l.fence()
		l.w.disk.Pool().Collect()
		wantFiles(t, l.comeBack(), map[string]string{"film": data + data})
	})
}

func TestRescueKeepsHugeFileSparse(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		const size = 1 << 50
		ino := l.saveAs(root, RootIno, "image", blocks("a"))
		l.writeAt(ino, blocks("b"), size/2)
		l.setAttr(ino, SetAttr{Size: new(uint64(size))})
		l.forget(ino)
		l.leave()
		l.writeAt(ino, blocks("c"), size/4)
		l.fence()
		l.resume(-1, 0)
		time.Sleep(time.Minute)
		a := l.resolve(l.RescueState().Folder + "/image")
		l.withOpen(a.Ino, func(h Handle) {
			data := l.read(h, blockSize, 0) + l.read(h, blockSize, size/4) + l.read(h, blockSize, size/2)
			if a.Size != size || a.Blocks != 3*blockSize/512 || data != blocks("acb") {
				t.Errorf("the copy has %d bytes in %d sectors, or other data", a.Size, a.Blocks)
			}
		})
	})
}

func TestRescueFindsOldPaths(t *testing.T) {
	for name, c := range map[string]struct {
		isMet, isRemoved bool
		path             string
	}{
		"evicted":             {isMet: true, isRemoved: true, path: "a/b/new"},
		"never met":           {path: "a/b/new"},
		"never met, and gone": {isRemoved: true, path: "unknown folder %d/new"},
	} {
		t.Run(name, func(t *testing.T) {
			withLaptop(t, roomy, Options{CacheInodes: 1}, func(t *testing.T, l *laptop) {
				var a, b Ino
				l.asRival(func(m *mount) {
					a = m.mkdirAs(root, RootIno, "a", 0o755)
					b = m.mkdirAs(root, a, "b", 0o755)
				})
				if c.isMet {
					l.resolve("a/b")
				}
				for i := range 20 {
					l.saveAs(root, RootIno, fmt.Sprint(i), "displaces the directories")
					l.must(l.SyncAll(ctx))
				}
				if l.cur.Load().nodes.peek(uint64(a)) != nil {
					t.Fatal("the directory is still cached")
				}
				l.leave()
				l.saveAs(root, b, "new", "text")
				l.fence()
				if c.isRemoved {
					l.asRival(func(m *mount) {
						m.must(m.Rmdir(ctx, root, a, "b"))
						m.must(m.Rmdir(ctx, root, RootIno, "a"))
					})
				}
				wantFiles(t, l.comeBack(), map[string]string{strings.Replace(c.path, "%d", fmt.Sprint(b), 1): "text"})
			})
		})
	}
}

// reaches reports whether a user may search each directory of a path.
func (m *mount) reaches(c *Caller, path string) bool {
	checked := &Caller{UID: c.UID, GID: c.GID, Check: true}
	dir := RootIno
	for name := range strings.SplitSeq(path, "/") {
		e, err := m.Lookup(ctx, checked, dir, name)
		if errors.Is(err, errors.KindAccess) {
			return false
		}
		m.must(err)
		dir = e.Attr.Ino
	}
	return true
}

func TestRescueIsPrivate(t *testing.T) {
	forBob := layout.ACL{{Tag: layout.ACLUserObj, Perm: 7}, {Tag: layout.ACLUser, Perm: 7, ID: bob.UID},
		{Tag: layout.ACLGroupObj}, {Tag: layout.ACLMask, Perm: 7}, {Tag: layout.ACLOther}}
	top := func(m *mount, mode uint32) Ino { return m.mkdirAs(root, RootIno, "dfs-rescued", mode) }
	for name, c := range map[string]struct {
		prepare func(*mount)
		folder  string
	}{
		"inheritance": {folder: "dfs-rescued", prepare: func(m *mount) {
			m.must(m.SetXattr(ctx, root, RootIno, layout.XattrACLDefault, forBob.Encode(), 0))
			m.setAttr(RootIno, SetAttr{UID: &bob.UID, GID: &bob.GID, Mode: new(uint32(0o2777))})
		}},
		"symlink":   {folder: "dfs-rescued-2", prepare: func(m *mount) { expect.Value(m.Symlink(ctx, root, RootIno, "dfs-rescued", "x")) }},
		"bob's":     {folder: "dfs-rescued-2", prepare: func(m *mount) { m.mkdirAs(bob, RootIno, "dfs-rescued", 0o755) }},
		"writable":  {folder: "dfs-rescued-2", prepare: func(m *mount) { top(m, 0o1777) }},
		"bob's uid": {folder: "dfs-rescued-2", prepare: func(m *mount) { m.mkdirAs(bob, top(m, 0o755), "1000", 0o777) }},
		"opened":    {folder: "dfs-rescued", prepare: func(m *mount) { m.mkdirAs(alice, top(m, 0o755), "1000", 0o777) }},
	} {
		t.Run(name, func(t *testing.T) {
			withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
				dir := l.mkdirAs(root, RootIno, "shared", 0o777)
				c.prepare(l.mount)
				l.leave()
				l.saveAs(alice, dir, "1000", "hers")
				l.saveAs(bob, dir, "1001", "his")
				l.fence()
				wantFiles(t, l.comeBack(), map[string]string{"shared/1000": "hers", "shared/1001": "his"})
				for path, ino := range l.files(RootIno) {
					a := l.attr(ino)
					owner, other := alice, bob
					if a.UID == bob.UID {
						owner, other = bob, alice
					}
					isMisplaced := owner == alice && !strings.HasPrefix(path, c.folder+"/1000/")
					if isMisplaced || !l.reaches(owner, path) || l.reaches(other, path) {
						t.Errorf("%s is in the wrong folder, or not for its owner alone", path)
					}
					if acls := expect.Value(l.ListXattr(ctx, root, ino)); len(acls) > 0 || a.GID != owner.GID {
						t.Errorf("%s has inherited the group %d or %q", path, a.GID, acls)
					}
				}
			})
		})
	}
}

func TestRescueOverwritesNothing(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		long := strings.Repeat("é", 125) + "x.txt"
		other := newLaptop(l.w, Options{})
		ino := l.saveAs(root, RootIno, long, blocks("ab"))
		dir := other.mkdirAs(root, RootIno, "dir", 0o755)
		l.forget(ino)
		other.must(other.SyncAll(ctx))
		l.lookup(RootIno, long)
		l.leave()
		other.leave()
		l.writeAt(ino, blocks("n"), 0)
		other.saveAs(root, dir, "f", "other")
		other.opts.Now = func() time.Time { return time.Now().Add(10 * time.Second) } // both end in the same second
		other.fence()
		l.fence()
		name := time.Now().Format("2006-01-02 15.04.05") + " laptop"
		l.asRival(func(m *mount) { m.writeAt(ino, blocks("r"), blockSize) })
		other.resume(-1, 0)
		short := strings.Repeat("é", 114) + "… (changed meanwhile).txt"
		wantFiles(t, l.comeBack(), map[string]string{"dir/f": "other", short: blocks("nr")})
		folders := slices.Sorted(maps.Keys(l.names(l.resolve("dfs-rescued/0").Ino)))
		if !slices.Equal(folders, []string{name, name + " (2)"}) {
			t.Errorf("the two mounts have the folders %q", folders)
		}
	})
}

// fill writes a file until the store is full.
func (m *mount) fill() {
	_, h := m.create(RootIno, "ballast")
	for off := uint64(0); ; off += blockSize {
		if _, err := m.Write(ctx, h, []byte(blocks("x")), off, WriteOptions{}); err != nil {
			want(m.t, "filling the store", err, syscall.ENOSPC)
			break
		}
	}
	m.must(m.Release(ctx, h))
}

// stall leaves the file "large" waiting for room. "small" is rescued if there is room for it.
func (l *laptop) stall() (large string) {
	large = blocks(strings.Repeat("l", 600))
	l.leave()
	l.saveAs(root, RootIno, "large", large)
	l.saveAs(root, RootIno, "small", "text")
	l.fence()
	l.asRival(func(m *mount) {
		m.fill()
		ballast := m.resolve("ballast")
		m.setAttr(ballast.Ino, SetAttr{Size: new(ballast.Size - 300*blockSize)})
	})
	l.resume(-1, 0)
	time.Sleep(time.Minute)
	if state := l.RescueState(); fmt.Sprint(state.Waiting.First) != "[/large]" || !strings.Contains(state.Cause, "full") {
		l.t.Fatalf("the state in a full store is %+v", state)
	}
	return large
}

func TestRescueWaitsForRoom(t *testing.T) {
	withLaptop(t, 4096, Options{}, func(t *testing.T, l *laptop) {
		large := l.stall()
		folder := l.resolve(l.RescueState().Folder).Ino
		if names, told := l.names(folder), l.logs.lines("cannot be rescued yet"); len(names) != 1 || len(told) != 1 {
			t.Errorf("the folder has %v, and the log %q", names, told)
		}
		l.saveAs(root, folder, "large", "the owner's")
		l.must(l.Unlink(ctx, root, RootIno, "ballast"))
		wantFiles(t, l.rescued(), map[string]string{"small": "text", "large": "the owner's", "large (2)": large})
	})
}

// namesKernel records the directories whose names are invalidated.
type namesKernel struct {
	usualKernel
	invalidated sync.Map
}

func (*namesKernel) DropData(Ino, uint64, uint64) {}
func (*namesKernel) DropAttr(Ino)                 {}
func (k *namesKernel) DropNames(dir Ino)          { k.invalidated.Store(dir, true) }

func TestRescueShowsCopiesToOwnKernel(t *testing.T) {
	kernel := &namesKernel{}
	withLaptop(t, 4096, Options{Invalidator: kernel}, func(t *testing.T, l *laptop) {
		l.stall()
		folder := l.resolve(l.RescueState().Folder).Ino
		if e, err := l.Lookup(ctx, kernelCaller, folder, "large"); err == nil || !e.NameCacheable {
			t.Fatalf("the kernel does not cache the name's absence: %v", err)
		}
		kernel.invalidated.Clear()
		l.must(l.Unlink(ctx, root, RootIno, "ballast"))
		l.rescued()
		if _, ok := kernel.invalidated.Load(folder); !ok {
			t.Error("the kernel still takes the copy's name for absent")
		}
	})
}

func TestRescueAfterOwnerMovesFolder(t *testing.T) {
	withLaptop(t, 4096, Options{}, func(t *testing.T, l *laptop) {
		large := l.stall()
		home, name := l.resolve("dfs-rescued/0").Ino, strings.TrimPrefix(l.RescueState().Folder, "/dfs-rescued/0/")
		l.must(l.Rename(ctx, root, home, name, RootIno, "mine", 0))
		expect.Value(l.Symlink(ctx, root, home, name, "/mine"))
		l.must(l.Unlink(ctx, root, RootIno, "ballast"))
		wantFiles(t, l.rescued(), map[string]string{"large": large})
	})
}

// A mount that holds too much acknowledges only durable changes, so further fences add nothing.
func TestRescueBoundsMemory(t *testing.T) {
	withLaptop(t, 4096, Options{}, func(t *testing.T, l *laptop) {
		l.guard.rescuer.HeldBytesMax = 1 << 20
		large := l.stall()
		for i := range 3 {
			ino := l.saveAs(root, RootIno, fmt.Sprint(i), "acknowledged")
			l.link.cut(0, 0)
			h, _, err := l.Open(ctx, root, ino, syscall.O_WRONLY)
			l.must(err)
			written := make(chan error)
			go func() {
				_, err := l.Write(ctx, h, []byte("lost"), 0, WriteOptions{})
				written <- err
			}()
			l.fence()
			want(t, "a write that is not durable", <-written, syscall.EIO)
			l.must(l.Release(ctx, h))
			l.resume(-1, 0)
			if n, data := l.RescueState().Waiting.Count, l.contentsOf(ino); n != 1 || data != "acknowledged" {
				t.Fatalf("%d files wait, and the new one has %q", n, data)
			}
		}
		l.must(l.Unlink(ctx, root, RootIno, "ballast"))
		wantFiles(t, l.rescued(), map[string]string{"small": "text", "large": large})
	})
}

// The session ends again after each record of a rescue, with and without that record's acknowledgement.
func TestRescueSurvivesFences(t *testing.T) {
	for records := range 8 {
		for unacknowledged := range 3 {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, roomy)
				w.walTarget = 256 << 10
				l := newLaptop(w, Options{})
				files := map[string]string{"small": "text", "large": blocks(strings.Repeat("abc", 100))}
				l.leave()
				for name, data := range files {
					l.saveAs(root, RootIno, name, data)
				}
				l.fence()
				l.resume(records, unacknowledged)
				l.fence()
				l.asRival(func(m *mount) {
					for path, ino := range m.files(RootIno) {
						if m.contentsOf(ino) != files[path[strings.LastIndex(path, "/")+1:]] {
							t.Errorf("after %d records, %s has a name, but is not whole", records, path)
						}
					}
				})
				wantFiles(t, l.comeBack(), files)
				if folders := l.names(l.resolve("dfs-rescued/0").Ino); len(folders) != 1 {
					t.Errorf("after %d records, the folders are %v", records, folders)
				}
				w.fsck()
			})
		}
	}
}
