package lost_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dfs/backup/archive"
	"dfs/backup/lost"
	"dfs/fs"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

// rot damages the largest file of the target that is not among old, in its middle.
func (w *world) rot(old []string) {
	var largest []byte
	var name string
	for _, p := range w.storedFiles() {
		if data := expect.Value(os.ReadFile(p)); len(data) > len(largest) && !slices.Contains(old, p) {
			largest, name = data, p
		}
	}
	largest[len(largest)/2] ^= 1
	must(w, os.Chmod(name, 0o600))
	must(w, os.WriteFile(name, largest, 0o600))
}

func (w *world) storedFiles() []string {
	return slices.Concat(expect.Value(filepath.Glob(w.dir+"/*.dfsb")), expect.Value(filepath.Glob(w.dir+"/packs/*/*")))
}

func TestDamagedBackupGivesWayToAnOlderOne(t *testing.T) {
	inBothFormats(t, func(w *world) {
		data := w.create("/film", 12*piece)
		w.backUp()
		first := w.storedFiles()
		w.write("/other", 0, []byte("new"))
		w.backUp()
		w.rot(first)
		w.lose("/film", 0, 6)
		if f := w.restore(lost.Restored, 1); f.Refilled != 2*piece {
			w.Errorf("%+v", f)
		}
		w.wantFile("/film", data)
	})
}

func TestNoBackupHasTheFileWhole(t *testing.T) {
	inBothFormats(t, func(w *world) {
		w.create("/film", 12*piece)
		w.backUp()
		w.rot(nil)
		w.write("/film", 0, []byte("new"))
		w.lose("/film", 1)
		expect.Match(w, "no backup has it whole .backup 1: ", w.restore(lost.Lost, 0).Reason)
		if names := w.names("/"); len(names) != 1 {
			w.Errorf("names %q", names)
		}
	})
}

// A chain has zeros in place of what the cluster could not read, and does not say where.
func TestIncompleteBackupGivesWayToAnOlderOne(t *testing.T) {
	inBothFormats(t, func(w *world) {
		data := w.create("/film", piece)
		w.backUp()
		w.lose("/film", 0)
		later := w.create("/later", piece)
		w.backUp()
		w.lose("/later", 0)
		for _, dryRun := range []bool{true, false} {
			if files, err := w.run(w.target(), dryRun); err != nil || files[0].Backup != 1 || files[1].Backup != 2 {
				w.Fatalf("%+v, %v", files, err)
			}
		}
		w.wantFile("/film", data)
		w.wantFile("/later", later)
	})
}

func TestZeroedVersionIsNoOldVersion(t *testing.T) {
	for _, hasLostList := range []bool{false, true} {
		w := newWorld(t)
		old := w.changeAndLose("/film")
		w.repair()
		must(t, w.files.SyncAll(ctx))
		list := w.zeroedFiles()
		if hasLostList {
			w.write(zeroed.Path, 0, []byte("rot"))
		}
		w.backUp()
		must(t, w.files.SaveZeroed(ctx, list))
		w.wantFile(w.restore(lost.Beside, 1).Copy, old)
	}
}

func TestBackupOfAFileWithVanishedBlocks(t *testing.T) {
	w := newWorld(t)
	old := w.create("/notes", 3*4096)
	w.backUp()
	w.write("/notes", 0, []byte("new"))
	other := w.fork("one")
	in := expect.Value(other.view().Inode(uint64(w.stat("/notes").Ino)))
	in.Size, in.Blocks = 4*4096, 4 // as if the last one had vanished
	other.overwrite(layout.InodeAddr(in.Ino), in.Encode())
	other.backUp()
	w.create("/notes", piece)
	w.lose("/notes", 0)
	w.wantFile(w.restore(lost.Beside, 1).Copy, old)
}

func TestBackupOfAnotherFileSystem(t *testing.T) {
	inBothFormats(t, func(w *world) {
		other := newWorld(w.T)
		other.id, other.dir, other.isRepository = "two", w.dir, w.isRepository
		other.create("/film", piece)
		data := w.create("/film", piece)
		other.set("/film", fs.SetAttr{Mtime: new(w.stat("/film").Mtime)})
		good := w.fork("one")
		w.lose("/film", 0)
		other.backUp()
		_, err := w.run(w.target(), false)
		expect.Error(w, err, errors.KindForeign, "no readable backup of this file system")
		good.backUp()
		w.restore(lost.Restored, 2)
		w.wantFile("/film", data)
	})
}

// After dfs restore --at, the cluster gives out the inode numbers of the later backups again.
func TestReusedInodeNumber(t *testing.T) {
	w := newWorld(t)
	restored := w.fork("two")
	w = w.fork("one")
	w.create("/theirs", piece)
	w.backUp()
	restored.create("/ours", piece)
	restored.set("/ours", fs.SetAttr{Mtime: new(w.stat("/theirs").Mtime)})
	if w.stat("/theirs").Ino != restored.stat("/ours").Ino {
		t.Fatal("the numbers differ")
	}
	restored.lose("/ours", 0)
	expect.Match(t, "in no backup", restored.restore(lost.Lost, 0).Reason)
}

func TestRestoredClusterFindsItsOwnVersion(t *testing.T) {
	w := newWorld(t)
	data := w.create("/film", piece)
	w.backUp()
	restored := w.fork("two")
	w.write("/film", 0, []byte("later"))
	w.backUp()
	restored.lose("/film", 0)
	restored.restore(lost.Restored, 1)
	restored.wantFile("/film", data)
}

func TestOwnBackupComesBeforeThatOfATrialRestore(t *testing.T) {
	w := newWorld(t)
	old := w.changeAndLose("/film")
	trial := w.fork("two")
	trial.create("/film", 3*piece)
	trial.backUp()
	w.wantFile(w.restore(lost.Beside, 1).Copy, old)
}

func (w *world) newKey() string {
	key := filepath.Join(w.TempDir(), "key")
	w.recipients = expect.Value(archive.ParseRecipients([]string{expect.Value(archive.CreateKeyFile(key))}))
	return key
}

func TestEncryptedBackupNeedsItsKey(t *testing.T) {
	inBothFormats(t, func(w *world) {
		wrong, key := w.newKey(), w.newKey()
		data := w.create("/film", piece)
		w.backUp()
		w.lose("/film", 0)
		for _, w.keys = range [][]string{nil, {wrong}} {
			_, err := w.run(w.target(), false)
			expect.Error(w, err, errors.KindAccess, "backup 1")
		}
		w.keys = []string{key}
		w.restore(lost.Restored, 1)
		w.wantFile("/film", data)
	})
}

func TestChainsWithTwoKeys(t *testing.T) {
	w := newWorld(t)
	oldKey := w.newKey()
	w.backUp()
	newKey := w.newKey()
	w.mkdir("/a")
	w.backUp()
	w.create("/film", piece)
	w.lose("/film", 0)
	w.keys = []string{oldKey}
	_, err := w.run(w.target(), false)
	expect.Error(t, err, errors.KindAccess, "backup 2")
	w.keys = []string{newKey}
	expect.Match(t, "none of the backups that could be used", w.restore(lost.Lost, 0).Reason)
	expect.Match(t, "backup 1 is left out", strings.Join(w.notices, "\n"))
}

// As after dfs snapshot restore, the file is older than its version in the newest backup.
func TestRestoredFileFindsItsOlderBackup(t *testing.T) {
	w := newWorld(t)
	data := w.create("/film", 2*piece)
	mtime := w.stat("/film").Mtime
	w.backUp()
	w.write("/film", 0, []byte("a mistake"))
	w.backUp()
	w.write("/film", 0, data[:100])
	w.set("/film", fs.SetAttr{Mtime: &mtime})
	w.lose("/film", 1)
	w.restore(lost.Restored, 1)
	w.wantFile("/film", data)
}
