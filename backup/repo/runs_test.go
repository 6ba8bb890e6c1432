package repo_test

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/load"
	"dfs/backup/repo/save"
	"dfs/fs/layout"
	"dfs/tests/support/targettest"
	"dfs/tests/support/tier"
	"dfs/wal"
)

func TestRandomChanges(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	w := newWorld(t)
	for round := range 60 {
		for range w.random.IntN(8) {
			ino, first, count := 2+w.random.Uint64N(5), w.random.Uint64N(400), w.random.Uint64N(1<<w.random.IntN(10))
			w.write(ino, first, count)
			for i, kind := first, w.random.IntN(4); i < first+count && kind < 2; i++ {
				if w.live[layout.DataAddr(ino, i)] = zeros; kind == 1 {
					delete(w.live, layout.DataAddr(ino, i))
				}
			}
		}
		if round%2 == 1 {
			process, _ := w.crashAt(func(_, name string) bool { return strings.HasPrefix(name, "notes/") })
			_, _ = process.tryBackup() // a short run writes no note
		}
		w.wantRecovery()
		image, left := load.NewReader(w.repo, w.decoder).Image(w.newest()), maps.Clone(w.live)
		for _, vdisk := range []uint64{1, 2, 3, 4, 5, 6, layout.SuperVDisk, layout.TableVDiskBit} {
			for block := uint64(0); block < 1000; block += 77 {
				must(t, image(ctx, wal.Span{VDisk: vdisk, Block: block, Count: 77}, func(e archive.Extent) error {
					left.cancel(e)
					return nil
				}))
			}
		}
		if len(left) > 0 {
			t.Fatalf("round %d: the image has %d wrong blocks", round, len(left))
		}
	}
}

func TestResumeSkipsWhatIsDone(t *testing.T) {
	w := newWorld(t)
	w.write(2, 0, 1024)
	w.interruptAfterNote()
	w.interruptAfterNote()
	if result := w.wantRecovery(); !result.Resumed || result.Read > 520*wal.BlockSize {
		t.Errorf("after two notes: %+v", result)
	}
}

func TestChoiceOfBase(t *testing.T) {
	w, notice := history(t), ""
	w.options.Notice = func(text string) { notice = text }
	want := func(snapshot, text string) {
		t.Helper()
		w.options.Snapshot, notice = snapshot, ""
		if result := w.backup(); result.Header.Full() != (text != "") || !strings.Contains(notice, text) {
			t.Errorf("%+v after the notice %q", result, notice)
		}
		w.wantWhole(3)
	}
	w.list = nil
	must(t, w.create(ctx, "mine"))
	w.write(2, 0, 1)
	want("", "is gone, so this run reads and uploads everything")
	want("mine", "of a newer snapshot")
	want("mine", "")
	want("", "")
	if len(w.list) != 2 || w.list[0].Name != "mine" {
		t.Errorf("snapshots: %v", w.list)
	}
}

// Each run replaces 2% of 500 files. Files and packs are a 256th of their usual size.
func TestYearOfRuns(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const files = 500
	w := newWorld(t)
	w.entropy, w.options = wal.BlockSize, save.Options{PackBytes: 64 << 10}
	empty := w.stored.Bytes()
	for ino := range uint64(files) {
		w.write(10+ino, 0, 1)
	}
	for range 365 {
		w.backup()
		must(t, w.prune(7))
		for range files / 50 {
			w.write(10+w.random.Uint64N(files), 0, 1)
		}
	}
	w.wantWhole(7)
	ratio := float64(w.stored.Bytes()-empty) / ((files + 6*files/50) * wal.BlockSize)
	if t.Logf("the repository takes %.2f times its data", ratio); ratio > 2.5 {
		t.Fail()
	}
}

func TestFewRequests(t *testing.T) {
	t.Parallel()
	w, calls := newWorld(t), map[string]int{}
	w.options = save.Options{PartEntries: 256}
	w = w.hooked(func(method, name string, call func() error) error {
		dir, _, _ := strings.Cut(name, "/")
		calls[method+" "+dir]++
		return call()
	})
	for ino := range uint64(4000) {
		w.write(10+ino, 0, 2)
	}
	w.backup()
	clear(calls)
	w.write(1000, 1, 1)
	if result := w.backup(); result.Written > 16<<10 || calls["Get index"] != 2 || calls["Get packs"] > 0 {
		t.Errorf("one change: %+v, with the calls %v", result, calls)
	}
	if w.wantWhole(2); calls["Get packs"] > 8 {
		t.Errorf("two restores of 48 frames made %d requests", calls["Get packs"])
	}
}

func TestUploadsOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, start := newWorld(t), time.Now()
		w.write(2, 0, 12*256)
		w.repo.Target = targettest.Hooked{Target: w.stored, Hook: func(method, name string, call func() error) error {
			if method == "Put" && strings.HasPrefix(name, "packs/") {
				time.Sleep(time.Second)
			}
			return call()
		}}
		if w.backup(); time.Since(start) > 6*time.Second {
			t.Errorf("14 uploads of a second each took %v", time.Since(start))
		}
		if packs := len(w.stored.Names("packs/")); packs < 12 {
			t.Errorf("only %d packs were uploaded", packs)
		}
		w.wantWhole(1)
	})
}

func TestVerifyTakesTurns(t *testing.T) {
	w := history(t)
	w.backup()
	all := w.verify(0).Read
	if again := w.verify(0).Read; all == 0 || again != 0 {
		t.Fatalf("%d bytes were new, and then %d", all, again)
	}
	for _, name := range w.stored.Names("packs/") {
		w.spoil(name, "flipped")
	}
	if read := w.verify(0.34).Read; read > all*3/4 {
		t.Errorf("a third of %d bytes is not %d", all, read)
	}
	w.verify(0.34)
	if damaged := w.verify(0.34).Damaged; len(damaged) != len(w.stored.Names("packs/")) {
		t.Errorf("three thirds have found only %v", damaged)
	}
}

func TestVerifyBesideRunAndPrune(t *testing.T) {
	t.Parallel()
	eachCall(t, history(t), func(w *world, reached func(string, string) bool) {
		result := w.hooked(func(method, name string, call func() error) error {
			if reached(method, name) {
				if err := cmp.Or(procedures["run"](w), w.prune(1)); err != nil {
					return err
				}
			}
			return call()
		}).verify(1)
		if len(result.Damaged) > 0 || slices.ContainsFunc(result.Backups, func(b repo.Backup) bool { return b.Err != nil }) {
			w.Errorf("false alarm: %+v", result)
		}
	})
}
