package chain

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/ops/backup"
	"dfs/internal/ops/backup/archive"
	"dfs/internal/testing/golden"
	"dfs/internal/testing/smalldisk"
)

const roomy = 1 << 20 // blocks

// filledWorld has one file of several frames.
func filledWorld(t *testing.T) (*world, *mount, string) {
	w := newWorld(t, roomy)
	m := w.mount()
	m.write("big", 0, random(1, 6<<20))
	return w, m, filepath.Join(t.TempDir(), "backups")
}

// wantRestorable restores the newest backup in dir, which must be of the newest snapshot.
func (w *world) wantRestorable(dir string, keys ...string) {
	w.t.Helper()
	fresh := newWorld(w.t, roomy)
	must(w.t, fresh.restore(FromEntries(chainAt(w.t, dir, "")), keys...))
	fresh.wantBlocks(w.copies[blockstore.View(len(w.copies))])
}

func newKey(t *testing.T) (path string, recipients archive.Recipients) {
	text, recipient, err := archive.GenerateKey()
	must(t, err)
	path = filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(path, text, 0o600))
	recipients, err = archive.ParseRecipients([]string{recipient})
	must(t, err)
	return path, recipients
}

func changeFile(t *testing.T, path string, change func([]byte) []byte) {
	b, err := os.ReadFile(path)
	must(t, err)
	must(t, os.WriteFile(path, change(b), 0o600))
}

func flipMiddle(b []byte) []byte {
	b[len(b)/2] ^= 1
	return b
}

func TestIncrementalReadsOnlyChangesAndKeepsOneSnapshot(t *testing.T) {
	w, m, dir := filledWorld(t)
	must(t, w.create(ctx, "mine"))
	full := w.backup(dir, Options{})
	w.backup(dir+"-other", Options{})
	m.write("big", 1<<20, random(2, 60<<10))
	next := w.backup(dir, Options{})
	if !full.Header.Full() || next.Header.Full() || next.Read*100 > full.Read*3 || next.Written*100 > full.Written*3 {
		t.Errorf("full %+v, then %+v", full, next)
	}
	if info, err := os.Stat(next.Path); err != nil || uint64(info.Size()) != next.Written || info.Mode().Perm() != 0o600 {
		t.Errorf("%d bytes reported, file %+v: %v", next.Written, info, err)
	}
	if names := w.snapshotNames(); len(names) != 3 || names[0] != "mine" || names[2] != next.Header.Name {
		t.Errorf("snapshots %q", names)
	}
	w.wantRestorable(dir)
}

func TestFullBackupWhenThereIsNoUsableBase(t *testing.T) {
	for notice, spoil := range map[string]func(*testing.T, *world, backup.Result){
		"is gone": func(t *testing.T, w *world, r backup.Result) { must(t, w.remove(ctx, r.Header.Name)) },
		"truncated": func(t *testing.T, _ *world, r backup.Result) {
			changeFile(t, r.Path, func(b []byte) []byte { return b[:len(b)-1] })
		},
		"link of the chain": func(t *testing.T, _ *world, r backup.Result) {
			must(t, os.Remove(fileOf(filepath.Dir(r.Path), 1, completeSuffix)))
		},
	} {
		t.Run(notice, func(t *testing.T) {
			w, _, dir := filledWorld(t)
			w.backup(dir, Options{})
			spoil(t, w, w.backup(dir, Options{}))
			if r := w.backup(dir, Options{}); !r.Header.Full() || r.Number != 3 || len(w.list) != 1 {
				t.Errorf("%+v, snapshots %q", r, w.snapshotNames())
			}
			w.wantNotice(notice)
			w.wantRestorable(dir)
		})
	}
}

func TestNamedSnapshots(t *testing.T) {
	w, m, dir := filledWorld(t)
	for _, name := range []string{"older", "old", "new"} {
		m.write(name, 0, []byte(name))
		must(t, w.create(ctx, name))
	}
	_, err := w.tryBackup(dir, Options{Snapshot: "none"})
	wantError(t, err, errors.KindNotExist, `no snapshot "none"`)
	for _, step := range []struct {
		name   string
		number int
		full   bool
	}{{"old", 1, true}, {"old", 1, true}, {"older", 2, true}, {"new", 3, false}} {
		if r := w.backup(dir, Options{Snapshot: step.name}); r.Number != step.number || r.Header.Full() != step.full {
			t.Errorf("%+v gave %+v", step, r)
		}
	}
	if len(w.list) != 3 {
		t.Errorf("snapshots %q", w.snapshotNames())
	}
	w.wantRestorable(dir)
}

func TestResume(t *testing.T) {
	key, recipients := newKey(t)
	for name, spoil := range map[string]func([]byte) []byte{
		"whole frames":   func(b []byte) []byte { return b },
		"torn last byte": func(b []byte) []byte { return b[:len(b)-1] },
		"garbage behind": func(b []byte) []byte { return append(b, random(3, 9<<20)...) },
		"damaged middle": flipMiddle,
	} {
		t.Run(name, func(t *testing.T) {
			w, m, dir := filledWorld(t)
			o := Options{Recipients: recipients, Full: true}
			_, err := ToDirectory(ctx, w.cluster(), dir, o)
			must(t, err)
			// An interrupted run leaves a prefix of the complete file.
			partial := fileOf(dir, 1, partialSuffix)
			must(t, os.Rename(fileOf(dir, 1, completeSuffix), partial))
			changeFile(t, partial, func(b []byte) []byte { return spoil(b[:frameEnd(t, b, 5)]) })
			m.write("later", 0, []byte("written after the interruption"))
			r := w.backup(dir, o)
			if !r.Resumed || r.Number != 2 || r.Header.Full() || r.Read > 5<<20 || len(w.list) != 1 {
				t.Errorf("%+v, snapshots %q", r, w.snapshotNames())
			}
			w.wantRestorable(dir, key)
		})
	}
}

// frameEnd returns the offset after the nth frame.
func frameEnd(t *testing.T, b []byte, n int) int64 {
	r, err := archive.NewReader(bytes.NewReader(b))
	must(t, err)
	for range n {
		_, err := r.Next()
		must(t, err)
	}
	return r.Continue(nil).Size()
}

func TestFailedRunKeepsItsSnapshotsUntilItIsDiscarded(t *testing.T) {
	w, m, dir := filledWorld(t)
	w.backup(dir, Options{})
	m.write("big", 0, random(2, 6<<20))
	w.failRead.Store(4)
	_, err := w.tryBackup(dir, Options{})
	wantError(t, err, errors.KindUnavailable, "no node replies")
	w.failRead.Store(0)
	if l, err := List(dir); err != nil || len(l.Entries) != 1 || len(l.Partial) != 1 || len(w.list) != 2 {
		t.Fatalf("%+v, snapshots %q: %v", l, w.snapshotNames(), err)
	}
	must(t, w.remove(ctx, w.list[1].Name))
	if r := w.backup(dir, Options{}); r.Resumed || r.Number != 2 || r.Header.Full() || len(w.list) != 1 {
		t.Errorf("%+v, snapshots %q", r, w.snapshotNames())
	}
	w.wantNotice("discarding the unfinished backup 2")
	w.wantRestorable(dir)
}

func TestFullTargetDisk(t *testing.T) {
	w, _, _ := filledWorld(t)
	disk := smalldisk.New(t, "8m")
	other, dir := filepath.Join(disk, "other"), filepath.Join(disk, "backups")
	must(t, os.WriteFile(other, make([]byte, 4<<20), 0o600))
	_, err := w.tryBackup(dir, Options{})
	wantError(t, err, errors.KindNoSpace, "is full")
	must(t, os.Remove(other))
	if r := w.backup(dir, Options{}); !r.Resumed || r.Read > 4<<20 {
		t.Errorf("%+v", r)
	}
	w.wantRestorable(dir)
}

func TestRunsThatAreRefused(t *testing.T) {
	w, _, dir := filledWorld(t)
	_, recipients := newKey(t)
	_, otherRecipients := newKey(t)
	first := w.backup(dir, Options{Recipients: recipients})
	for _, o := range []Options{{}, {Recipients: otherRecipients}} {
		_, err := w.tryBackup(dir, o)
		wantError(t, err, errors.KindInvalid, "give the same --recipient")
	}
	lock, err := lockDirectory(dir)
	must(t, err)
	_, err = w.tryBackup(dir, Options{Recipients: recipients})
	wantError(t, err, errors.KindBusy, "another backup or prune")
	_, err = Prune(ctx, dir, PruneOptions{Keep: 1, Decoder: newDecoder(t)})
	wantError(t, err, errors.KindBusy, "another backup or prune")
	must(t, lock.Close())

	other := newWorld(t, roomy)
	other.id = "two"
	_, err = other.tryBackup(dir, Options{Recipients: recipients})
	wantError(t, err, errors.KindForeign, "backups of cluster one")
	_, err = other.tryBackup(dir, Options{Full: true, NoEncryption: true})
	wantError(t, err, errors.KindNotExist, "nothing to back up")

	changeFile(t, first.Path, func(b []byte) []byte { b[8]++; return b })
	_, err = w.tryBackup(dir, Options{Recipients: recipients})
	wantError(t, err, errors.KindTooNew, "use a newer dfs")
	_, err = Prune(ctx, dir, PruneOptions{Keep: 1, Decoder: newDecoder(t)})
	wantError(t, err, errors.KindTooNew, "use a newer dfs")
	if len(w.list) != 1 || len(other.list) != 0 {
		t.Errorf("snapshots %q and %q", w.snapshotNames(), other.snapshotNames())
	}
}

func TestPruneKeepsWholeChains(t *testing.T) {
	w, dir := newWorld(t, roomy), t.TempDir()
	w.mount()
	for _, full := range []bool{true, false, true, false, false, true} {
		w.backup(dir, Options{Full: full})
	}
	changeFile(t, fileOf(dir, 6, completeSuffix), func(b []byte) []byte { return b[:len(b)-1] })
	for _, c := range []struct {
		keep   int
		dryRun bool
		want   []int
	}{{4, false, nil}, {3, true, []int{2, 1}}, {1, false, []int{2, 1}}, {1, false, nil}} {
		removed, err := Prune(ctx, dir, PruneOptions{Keep: c.keep, DryRun: c.dryRun, Decoder: newDecoder(t)})
		must(t, err)
		var numbers []int
		for _, e := range removed {
			numbers = append(numbers, e.Number)
		}
		if !slices.Equal(numbers, c.want) {
			t.Errorf("%+v removed %v", c, numbers)
		}
	}
	if chain := chainAt(t, dir, "5"); len(chain) != 3 {
		t.Errorf("the chain has %d backups", len(chain))
	}
}

func TestVerify(t *testing.T) {
	w, m, dir := filledWorld(t)
	key, recipients := newKey(t)
	wrongKey, _ := newKey(t)
	m.write("secret", 0, []byte(strings.Repeat("plain text ", 9)))
	r := w.backup(dir, Options{Recipients: recipients})
	verify := func(keys ...string) ([]Verified, error) {
		return Verify(ctx, FromEntries(chainAt(t, dir, "")), newDecoder(t, keys...), flow.Reporter{})
	}
	for _, keys := range [][]string{nil, {key}} {
		if good, err := verify(keys...); err != nil || len(good) != 1 || good[0].Decoded != (keys != nil) {
			t.Errorf("keys %v: %+v, %v", keys, good, err)
		}
	}
	_, err := verify(wrongKey)
	wantError(t, err, errors.KindAccess, "wrong key")
	changeFile(t, r.Path, func(b []byte) []byte {
		if bytes.Contains(b, []byte("plain text")) || bytes.Contains(b, random(1, 64)) {
			t.Error("the backup is not encrypted")
		}
		return flipMiddle(b)
	})
	_, err = verify()
	wantError(t, err, errors.KindCorrupt, "000001.dfsb: the backup is damaged at byte")
}

func TestGoldenDirectoryID(t *testing.T) {
	b, err := jsonfile.Encode(idMagic, idVersion, directoryID{"0123abcd"})
	must(t, err)
	golden.Check(t, "directory-json-v1.hex", b)
}
