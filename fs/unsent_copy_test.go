package fs

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/hostfile/unsent"
	"dfs/internal/vocab/away"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

var (
	noCopy       = away.CopyState{IsComplete: true}
	wholeCopy    = away.CopyState{Exists: true, IsComplete: true}
	outdatedCopy = away.CopyState{Exists: true}
)

func (l *laptop) wantCopy(want away.CopyState) {
	l.t.Helper()
	if got := l.UpdateCopy(); got != want {
		l.t.Fatalf("the provisional copy is %+v, want %+v", got, want)
	}
}

// kill ends a mount, and returns its disk as SIGKILL would have left it.
func (d laptopDisk) kill(l *laptop) laptopDisk {
	after := laptopDisk{w: d.w, dir: d.w.t.TempDir()}
	for _, file := range expect.Value(os.ReadDir(d.dir)) {
		content := expect.Value(os.ReadFile(d.dir + "/" + file.Name()))
		l.must(os.WriteFile(after.dir+"/"+file.Name(), content, 0o600))
	}
	l.switchOff()
	return after
}

// sendHeld lets all changes so far reach the cluster. The link stays cut.
func (l *laptop) sendHeld() {
	for range 5 { // the log sends only so much without an acknowledgement
		time.Sleep(time.Second)
		l.link.catchUp()
	}
	synctest.Wait()
}

func TestCopyFollowsTheChangesUntilAKill(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		l := d.boot("home", -1)
		docs := l.mkdirAs(alice, RootIno, "docs", 0o755)
		l.leave()
		l.wantCopy(noCopy)
		text := l.saveAs(alice, docs, "text", blocks("ab"))
		l.wantCopy(wholeCopy)
		first := d.wantBundles(1)[0].Path
		l.wantCopy(wholeCopy)
		if d.wantBundles(1)[0].Path != first {
			t.Error("the copy was written again without a change")
		}
		l.writeAt(text, blocks("X"), blockSize)
		l.saveAs(alice, docs, "late", "text")
		l.setAttr(docs, SetAttr{Mode: new(uint32(0o700))})
		l.wantCopy(wholeCopy)
		d.wantBundles(1)

		d = d.kill(l)
		l = d.boot("home", -1)
		if mode := l.attr(docs).Mode & 0o777; mode != 0o700 {
			t.Errorf("the first call sees the mode %o", mode)
		}
		wantFiles(t, l.rescued(), map[string]string{"docs/text": blocks("aX"), "docs/late": "text"})
		d.wantBundles(0)
	})
}

// leaveCopy returns a running mount without a link, and with a provisional copy of unsentFiles.
func (d laptopDisk) leaveCopy() *laptop {
	l := d.boot("home", -1)
	l.leave()
	for name, data := range unsentFiles {
		l.saveAs(alice, RootIno, name, data)
	}
	l.wantCopy(wholeCopy)
	return l
}

func TestCopyIsDeletedOnceItsFilesAreSent(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		other := d.boot("home", -1)
		l := d.leaveCopy()
		time.Sleep(2 * unsentPoll)
		if taken := other.logs.lines("rescuing the files"); len(taken) > 0 {
			t.Errorf("another mount has taken the copy: %q", taken)
		}
		l.sendHeld()
		l.wantCopy(noCopy)
		expect.Names(t, d.dir)
	})
}

func TestCopyOfSentFilesDoesNoHarm(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		l := d.leaveCopy()
		l.sendHeld()
		d = d.kill(l)
		d.wantBundles(1)
		wantFiles(t, d.boot("home", -1).rescued(), nil)
		d.wantBundles(0)
	})
}

func TestCopyOutlastsAFence(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		l := d.leaveCopy()
		l.fence()
		l.wantCopy(wholeCopy)
		l.resume(0, 0)
		l.wantCopy(wholeCopy)
		wantFiles(t, d.kill(l).boot("home", -1).rescued(), unsentFiles)
	})
}

func TestCopyGivesWayToTheFinalBundle(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		l := d.leaveCopy()
		if left := l.switchOff(); left.Saved.Count != len(unsentFiles) || left.Bundle != d.wantBundles(1)[0].Path {
			t.Errorf("got %+v", left)
		}
		l.wantCopy(away.CopyState{})
		wantFiles(t, d.boot("home", -1).rescued(), unsentFiles)
	})
}

func TestCopyLeavesNoDraftAfterAKill(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		d = d.kill(d.leaveCopy())
		draft := expect.Value(unsent.CreateDraft(d.dir))
		expect.Value(draft.Write([]byte("a beginning")))
		l := d.boot("home", -1)
		wantFiles(t, l.rescued(), unsentFiles)
		expect.Content(t, draft.Path, "a beginning") // its writer still lives
		draft.Close()
		time.Sleep(2 * unsentPoll)
		expect.Names(t, d.dir)
	})
}

// TestCopyOnANearlyFullDisk has room for 64 blocks. It writes the file "first", makes a copy, and writes "second".
func TestCopyOnANearlyFullDisk(t *testing.T) {
	for name, c := range map[string]struct {
		first, second int // blocks
		sendsFirst    bool
		copied        away.CopyState
		rescued       []string
		lost          int
	}{
		"no room for two copies": {first: 40, second: 10, copied: wholeCopy, rescued: []string{"first", "second"}},
		"no room for the second": {first: 40, second: 30, copied: wholeCopy, rescued: []string{"first"}, lost: 1},
		"the copy is in the way": {first: 40, second: 30, sendsFirst: true, copied: wholeCopy, rescued: []string{"second"}},
		"the copy is cut short":  {first: 70, second: 30, sendsFirst: true, copied: outdatedCopy, rescued: []string{"second"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := smalldisk.New(t, "256k")
			synctest.Test(t, func(t *testing.T) {
				d := laptopDisk{w: newWorld(t, roomy), dir: dir}
				files := map[string]string{
					"first": blocks(strings.Repeat("a", c.first)), "second": blocks(strings.Repeat("b", c.second)),
				}
				l := d.boot("home", -1)
				l.leave()
				l.saveAs(alice, RootIno, "first", files["first"])
				l.wantCopy(c.copied)
				if c.sendsFirst {
					l.sendHeld()
				}
				l.saveAs(alice, RootIno, "second", files["second"])
				l.wantCopy(away.CopyState{Exists: true, IsComplete: c.sendsFirst}) // a sent file gives its room up
				left := l.switchOff()
				if left.Saved.Count != len(c.rescued) || left.Lost.Count != c.lost || (left.Failure != nil) != (c.lost > 0) {
					t.Errorf("got %+v", left)
				}
				want := map[string]string{}
				for _, name := range c.rescued {
					want[name] = files[name]
				}
				wantFiles(t, d.boot("home", -1).rescued(), want)
			})
		})
	}
}

func TestACopyThatWasCutShortIsMadeAgainAsFilesAreSent(t *testing.T) {
	dir := smalldisk.New(t, "256k")
	synctest.Test(t, func(t *testing.T) {
		d := laptopDisk{w: newWorld(t, roomy), dir: dir}
		l := d.boot("home", -1)
		l.leave()
		l.saveAs(alice, RootIno, "first", blocks(strings.Repeat("a", 30)))
		time.Sleep(2 * time.Second) // its record leaves, and the link holds that
		synctest.Wait()
		firstRecords := l.link.takeHeld()
		second := blocks(strings.Repeat("b", 40))
		l.saveAs(alice, RootIno, "second", second)
		l.wantCopy(outdatedCopy)
		for _, r := range firstRecords {
			l.store.Submit(r.record, r.done)
		}
		synctest.Wait()
		l.wantCopy(wholeCopy)
		wantFiles(t, d.kill(l).boot("home", -1).rescued(), map[string]string{"second": second})
	})
}
