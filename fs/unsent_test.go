package fs

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/unsent"
	"dfs/internal/vocab/away"
	"dfs/tests/support/expect"
)

// laptopDisk is the state directory of a laptop, which outlasts its mounts.
type laptopDisk struct {
	w        *world
	dir      string
	encrypts bool
}

func withLaptopDisk(t *testing.T, test func(*testing.T, laptopDisk)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) { test(t, laptopDisk{w: newWorld(t, roomy), dir: dir}) })
}

// boot starts a mount whose link is cut after some records. A negative number leaves it whole.
func (d laptopDisk) boot(cluster string, records int) *laptop {
	l := &laptop{w: d.w, logs: &lockedBuffer{}}
	unsent := &away.UnsentOptions{SaveTo: d.dir, LoadFrom: []string{d.dir}, Cluster: func() string { return cluster },
		Encrypts: func() bool { return d.encrypts }}
	s := expect.Value(New(Options{Logger: slog.New(slog.NewTextHandler(l.logs, nil)), Pool: d.w.disk.PoolClient,
		PageBytes: blockSize, ReserveBatch: 64, Rescue: &away.RescueOptions{Host: "laptop", Unsent: unsent}}))
	l.Rescue = s.Rescuer()
	l.mount = &mount{Server: s, t: d.w.t}
	l.resume(records, 0)
	return l
}

func (l *laptop) switchOff() away.Unsent {
	left := l.SaveUnsent()
	l.fence()
	return left
}

// leaveFiles ends a mount with unsent files.
func (d laptopDisk) leaveFiles(files map[string]string) away.Unsent {
	l := d.boot("home", -1)
	l.leave()
	for name, data := range files {
		l.saveAs(alice, RootIno, name, data)
	}
	return l.switchOff()
}

func (d laptopDisk) wantBundles(count int) []unsent.Entry {
	d.w.t.Helper()
	list := unsent.List([]string{d.dir})
	if len(list) != count {
		d.w.t.Fatalf("the bundles are %+v, want %d", list, count)
	}
	return list
}

var unsentFiles = map[string]string{"empty": "", "small\xff": "text", "large": blocks("ab.c")}

func TestUnsentChangesReachTheNextMount(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		l := d.boot("home", -1)
		docs := l.mkdirAs(alice, RootIno, "docs", 0o755)
		old := l.saveAs(alice, docs, "old", blocks("abc"))
		l.forget(old)
		l.leave()
		l.writeAt(old, blocks("X"), blockSize)
		l.saveAs(alice, docs, "new", "text")
		l.setAttr(docs, SetAttr{Mode: new(uint32(0o700))})
		left := l.switchOff()
		if mode := expect.Value(os.Stat(left.Bundle)).Mode(); mode != 0o600 || left.Saved.Count != 2 {
			t.Errorf("the bundle has the mode %v: %+v", mode, left)
		}
		_, err := l.Mkdir(ctx, root, RootIno, "late", 0o755)
		expect.Error(t, err, errors.KindUnavailable, "closed")

		l = d.boot("home", -1)
		if mode := l.attr(docs).Mode & 0o777; mode != 0o700 {
			t.Errorf("the first call sees the mode %o", mode)
		}
		wantFiles(t, l.rescued(), map[string]string{"docs/old": blocks("aXc"), "docs/new": "text"})
		d.wantBundles(0)
	})
}

func TestOnlyTheirStoreOpensEncryptedFiles(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		d.leaveFiles(map[string]string{"earlier": "of a plain bundle"})
		d.encrypts = true
		wantFiles(t, d.boot("home", -1).rescued(), map[string]string{"earlier": "of a plain bundle"})
	})
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		d.encrypts = true
		saved := expect.ReadFile(t, d.leaveFiles(unsentFiles).Bundle)
		if strings.Contains(saved, "text") || strings.Contains(saved, "small") {
			t.Errorf("the bundle shows a name or contents: %q", saved)
		}
		stranger := laptopDisk{w: newWorld(t, roomy), dir: d.dir}
		stranger.boot("home", -1)
		time.Sleep(time.Minute)
		d.wantBundles(1)

		wantFiles(t, d.boot("restored", -1).rescued(), unsentFiles)
	})
}

func TestUnsentFilesOutlastAnUnfinishedRescue(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		bundle := d.leaveFiles(unsentFiles).Bundle
		before := expect.ReadFile(t, bundle)
		l := d.boot("home", 0)
		time.Sleep(5 * time.Minute)
		expect.Content(t, bundle, before) // as a crash would leave it
		l.switchOff()
		d.wantBundles(1)
		wantFiles(t, d.boot("home", -1).rescued(), unsentFiles)
		d.wantBundles(0)
	})
}

func TestUnsentFilesGoToOneOfTwoRunningMounts(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		l := d.boot("home", -1)
		d.boot("home", -1)
		d.leaveFiles(unsentFiles)
		wantFiles(t, l.rescued(), unsentFiles)
		d.wantBundles(0)
	})
}

func TestUnsentFilesStayForTheirOwnCluster(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		d.leaveFiles(unsentFiles)
		elsewhere := laptopDisk{w: newWorld(t, roomy), dir: d.dir}
		wantFiles(t, elsewhere.boot("work", -1).rescued(), nil)
		for range 2 {
			l := d.boot("restored", -1)
			wantFiles(t, l.rescued(), unsentFiles)
			l.switchOff()
			d.wantBundles(1)
		}
	})
}

func TestUnsentFilesThatAreCutShort(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		bundle := d.leaveFiles(unsentFiles).Bundle
		expect.NoError(t, os.Truncate(bundle, expect.Value(os.Stat(bundle)).Size()-1))
		l := d.boot("home", -1)
		wantFiles(t, l.rescued(), map[string]string{"empty": "", "small\xff": "text"})
		expect.Contains(t, strings.Join(l.logs.lines("are lost"), "\n"), "file=/large", "cut short")
		if !d.wantBundles(1)[0].IsDamaged {
			t.Error("the bundle is not set aside")
		}
	})
}

func TestUnsentFilesAreNamedIfTheDiskRefuses(t *testing.T) {
	withLaptopDisk(t, func(t *testing.T, d laptopDisk) {
		d.dir = filepath.Join(d.dir, "file")
		expect.WriteFile(t, d.dir, "")
		l := d.boot("home", -1)
		l.leave()
		const names = "abcdefgh"
		for _, name := range names {
			l.saveAs(alice, RootIno, string(name), "text")
		}
		if left := l.switchOff(); left.Lost.Count != len(names) || left.Saved.Count != 0 {
			t.Errorf("got %+v", left)
		}
		for _, name := range names {
			expect.Contains(t, strings.Join(l.logs.lines("unsent changes of a file are lost"), "\n"), "file=/"+string(name))
		}
	})
}
