package fs

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/lockserver"
)

// agedTree makes the folder "tree", with widths[i] folders in each one of level i, and ten files in every folder.
func (m *mount) agedTree(widths ...int) (top Ino, files []smallFile) {
	var grow func(dir Ino, widths []int)
	grow = func(dir Ino, widths []int) {
		files = append(files, m.addFiles(dir, 10)...)
		for i := 0; len(widths) > 0 && i < widths[0]; i++ {
			grow(m.agedDir(dir, fmt.Sprint("dir", i)), widths[1:])
		}
	}
	top = m.agedDir(RootIno, "tree")
	grow(top, widths)
	m.must(m.SyncAll(ctx))
	return top, files
}

// walkTree visits the files below dir as find does, and counts them.
func (m *mount) walkTree(dir Ino, visit func(smallFile)) (files int) {
	h, err := m.OpenDir(ctx, root, dir)
	m.must(err)
	var entries []DirEntry
	m.must(m.ReadDir(ctx, h, 0, true, func(e DirEntry) bool { entries = append(entries, e); return true }))
	m.must(m.ReleaseDir(ctx, h))
	for _, e := range entries {
		if e.Type == syscall.S_IFREG {
			visit(smallFile{dir: dir, name: e.Name, ino: e.Ino})
			files++
		} else if e.Name != "." && e.Name != ".." {
			files += m.walkTree(e.Ino, visit)
		}
	}
	return files
}

func (m *mount) countHeld(files []smallFile, mode lockserver.Mode) (count int) {
	for _, f := range files {
		if m.clerk.Held(lockserver.LockID(f.ino)) == mode {
			count++
		}
	}
	return count
}

func TestTreeComesLevelByLevelFromAfar(t *testing.T) {
	for program, c := range map[string]struct {
		trips int
		visit func(*mount, smallFile)
	}{
		"ls -lR": {trips: 10, visit: func(m *mount, f smallFile) { m.attr(f.ino) }},
		"rm -r":  {trips: 25, visit: func(m *mount, f smallFile) { m.must(m.Unlink(ctx, root, f.dir, f.name)) }},
		"grep -r": {trips: 35, visit: func(m *mount, f smallFile) {
			if m.readFile(f) != f.content() {
				m.t.Errorf("%s has the wrong content", f.name)
			}
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1<<20)
			creator := w.mount(Options{})
			top, files := creator.agedTree(8, 4)
			creator.clerk.End(nil)
			m := w.delayedMount(Options{})
			wantTripsAtMost(t, c.trips, program+" of 41 folders", func() {
				if found := m.walkTree(top, func(f smallFile) { c.visit(m, f) }); found != len(files) {
					t.Errorf("%s has found %d of %d files", program, found, len(files))
				}
			})
		})
	}
}

func TestSingleListingFromAfarDoesNotCrawl(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<20)
		creator := w.mount(Options{})
		top, files := creator.agedTree(8)
		creator.clerk.End(nil)
		m := w.delayedMount(Options{})
		for range 5 {
			m.listAll(top)
		}
		time.Sleep(time.Second)
		const nextRanges = 2 // each has one folder, and may be fetched for its numbers
		if held := m.countHeld(files, lockserver.Shared); held > 10*(1+nextRanges) {
			t.Errorf("listings of 10 files have locked %d", held)
		}
	})
}

func TestWalkFromAfarRevokesNothingAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<20)
		creator := w.mount(Options{})
		top, files := creator.agedTree(12)
		creator.clerk.End(nil)
		writer := w.mount(Options{})
		written, idle := files[len(files)-5:], files[:len(files)-5]
		for _, f := range written {
			h, _ := writer.open(f.ino, syscall.O_WRONLY)
			writer.write(h, "x", blockSize)
		}
		m := w.delayedMount(Options{})
		m.listAll(top)
		m.listAll(m.lookup(top, "dir0").Attr.Ino)
		m.listAll(m.lookup(top, "dir1").Attr.Ino)
		time.Sleep(10 * farTrip)
		fetched, kept := m.countHeld(idle, lockserver.Shared), writer.countHeld(written, lockserver.Exclusive)
		if fetched != len(idle) || kept != len(written) {
			t.Errorf("%d of %d idle files are fetched, and the writer has %d of %d locks", fetched, len(idle), kept, len(written))
		}
		m.listAll(written[0].dir)
		if size := m.attr(written[0].ino).Size; size != blockSize+1 {
			t.Errorf("the size is %d after another mount has appended a byte to %d", size, blockSize)
		}
	})
}

func TestWalkFromAfarInAnotherMountsTree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<20)
		top, _ := w.mount(Options{}).agedTree(8, 4)
		m := w.delayedMount(Options{})
		wantTripsAtMost(t, 20, "ls -lR of 41 folders", func() { m.walkTree(top, func(f smallFile) { m.attr(f.ino) }) })
	})
}

// A laptop that sleeps with an exclusive lock is fenced by another mount's stat.
func TestRemovalLocksNothingBesideItsTree(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1<<20)
			creator := w.mount(Options{})
			beside := creator.addFiles(creator.agedDir(RootIno, "letters"), 10)
			top, _ := creator.agedTree(4, 2)
			creator.clerk.End(nil)
			m := w.mount(Options{NoAtime: true})
			m.listAll(RootIno)
			time.Sleep(pause)
			m.walkTree(top, func(f smallFile) {
				m.must(m.Unlink(ctx, root, f.dir, f.name))
				synctest.Wait()
			})
			if held := m.countHeld(beside, lockserver.Exclusive); held > 0 {
				t.Errorf("%v after a listing of the parent, %d files beside the tree are locked exclusively", pause, held)
			}
		})
	}
}

func TestWalkLeavesAnAbsentMountsLocks(t *testing.T) {
	withTwoMounts(t, func(_ *world, sleeper, desktop *mount) {
		_, files := sleeper.agedTree(6)
		dirs := []Ino{RootIno}
		for _, f := range files {
			dirs = append(dirs, f.dir)
		}
		dirs = slices.Compact(dirs)
		sleeper.leave(dirs...)
		for _, dir := range dirs {
			h, err := desktop.OpenDir(ctx, byKernel, dir)
			desktop.must(err)
			desktop.must(desktop.ReadDir(ctx, h, 0, true, func(DirEntry) bool { return true }))
		}
		synctest.Wait()
		sleeper.mustReturn()
	})
}
