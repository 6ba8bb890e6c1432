package fs

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

// A provisional copy outlives the sending of its changes for a moment. These tests kill the mount in that moment.

// reconnect ends a dropout, and leaves the provisional copy alone.
func (l *laptop) reconnect() {
	l.sendHeld()
	l.link.cut(-1, 0)
}

func (m *mount) chmod(ino Ino, mode uint32) { m.setAttr(ino, SetAttr{Mode: &mode}) }

func (m *mount) wantMode(ino Ino, want uint32) {
	m.t.Helper()
	if mode := m.attr(ino).Mode & 0o777; mode != want {
		m.t.Errorf("the mode is %o, want %o", mode, want)
	}
}

// copyThreeChanges leaves a mount whose link has returned, with a copy of a restriction, a move and the file "new".
func (d laptopDisk) copyThreeChanges(text string) (l *laptop, private Ino) {
	l = d.boot("home", -1)
	private = l.mkdirAs(alice, RootIno, "private", 0o755)
	l.mkdirAs(alice, RootIno, "here", 0o755)
	l.leave()
	l.chmod(private, 0o700)
	l.must(l.Rename(ctx, root, RootIno, "here", RootIno, "there", 0))
	l.saveAs(alice, RootIno, "new", text)
	l.wantCopy(wholeCopy)
	l.reconnect()
	return l, private
}

func TestCopyUndoesNoLaterChange(t *testing.T) {
	for name, c := range map[string]struct {
		change func(m *mount, private Ino)
		mode   uint32
	}{
		"chmod":    {func(m *mount, private Ino) { m.chmod(private, 0o755) }, 0o755},
		"move":     {func(m *mount, _ Ino) { m.must(m.Rename(ctx, root, RootIno, "there", RootIno, "here", 0)) }, 0o700},
		"remove":   {func(m *mount, _ Ino) { m.must(m.Unlink(ctx, root, RootIno, "new")) }, 0o700},
		"truncate": {func(m *mount, _ Ino) { m.setAttr(m.resolve("new").Ino, SetAttr{Size: new(uint64(0))}) }, 0o700},
	} {
		for who, as := range map[string]func(*laptop, func(*mount)){
			"this mount": func(l *laptop, f func(*mount)) { f(l.mount) },
			"another":    (*laptop).asRival,
		} {
			t.Run(name+" by "+who, func(t *testing.T) {
				withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
					l, private := d.copyThreeChanges("text")
					as(l, func(m *mount) { c.change(m, private) })
					l.sendHeld()
					l = d.kill(l).boot("home", -1)
					wantFiles(t, l.rescued(), nil)
					l.wantMode(private, c.mode)
				})
			})
		}
	}
}

func TestCopyUndoesNoLaterChangeOnAFullDisk(t *testing.T) {
	dir := smalldisk.New(t, "256k")
	synctest.Test(t, func(t *testing.T) {
		d := laptopDisk{w: newWorld(t, roomy), dir: dir}
		l, private := d.copyThreeChanges(blocks(strings.Repeat("a", 40)))
		l.saveAs(alice, RootIno, "large", blocks(strings.Repeat("b", 70))) // no copy can hold it
		l.chmod(private, 0o755)
		l.sendHeld()
		d.kill(l).boot("home", -1).wantMode(private, 0o755)
	})
}

func TestLapseLeavesNoCopy(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		l, _ := d.copyThreeChanges("text")
		l.must(l.cur.Load().flushLapsed(ctx))
		expect.Names(t, d.dir)
	})
}

func TestTrimRemovesOnlyWhatIsSent(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		l := d.leaveCopy()
		var hasTrimmed chan struct{}
		trim := func() {
			hasTrimmed = make(chan struct{})
			go func() {
				defer close(hasTrimmed)
				l.TrimCopy(ctx)
			}()
			synctest.Wait()
		}
		trim()
		d.wantBundles(1)
		l.saveAs(alice, RootIno, "late", "text")
		l.wantCopy(wholeCopy)
		l.link.catchUp() // only the records that the trim waits for have left
		<-hasTrimmed
		d.wantBundles(1)

		trim()
		l.saveAs(alice, RootIno, "steady", "text") // it keeps no copy alive
		l.link.catchUp()
		<-hasTrimmed
		expect.Names(t, d.dir)
		if dirty := l.DirtyFiles(); dirty.Count != 1 {
			t.Errorf("the unsent files are %+v", dirty)
		}
		l.reconnect()
	})
}

func TestTrimKeepsTheFilesThatWaitForTheirRescue(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		d := laptopDisk{w: newWorld(t, 4096), dir: dir}
		l := d.boot("home", -1)
		l.stall()
		l.wantCopy(wholeCopy)
		l.TrimCopy(ctx)
		expect.Contains(t, expect.ReadFile(t, d.wantBundles(1)[0].Path), "/large")
		l.must(l.Unlink(ctx, root, RootIno, "ballast"))
		l.rescued()
		l.TrimCopy(ctx)
		expect.Names(t, d.dir)
	})
}

func TestCopyIsMadeOnceTheDiskHasRoom(t *testing.T) {
	dir := smalldisk.New(t, "256k")
	synctest.Test(t, func(t *testing.T) {
		d := laptopDisk{w: newWorld(t, roomy), dir: dir + "/unsent"}
		expect.WriteFile(t, dir+"/ballast", blocks(strings.Repeat("b", 64)))
		l := d.boot("home", -1)
		l.leave()
		l.saveAs(alice, RootIno, "letter", "text")
		l.wantCopy(outdatedCopy)
		expect.Contains(t, strings.Join(l.logs.lines("cannot save all"), "\n"), "no space left")
		l.must(os.Remove(dir + "/ballast"))
		time.Sleep(time.Minute)
		l.wantCopy(wholeCopy)
		wantFiles(t, d.kill(l).boot("home", -1).rescued(), map[string]string{"letter": "text"})
	})
}

func TestLoadedBundleUndoesNoLaterChange(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		d := laptopDisk{w: newWorld(t, 4096), dir: dir}
		l := d.boot("home", -1)
		private := l.mkdirAs(alice, RootIno, "private", 0o755)
		l.leave()
		l.chmod(private, 0o700)
		l.saveAs(root, RootIno, "large", blocks(strings.Repeat("l", 600)))
		l.switchOff()
		l.asRival((*mount).fill) // the rescue of the file stalls, so its bundle stays

		l = d.boot("home", -1)
		l.wantMode(private, 0o700)
		l.chmod(private, 0o755)
		l.must(l.SyncAll(ctx))
		d = d.kill(l)
		d.wantBundles(1)

		l = d.boot("home", -1)
		l.wantMode(private, 0o755)
		l.must(l.Unlink(ctx, root, RootIno, "ballast"))
		l.rescued()
		expect.Names(t, d.dir)
	})
}
