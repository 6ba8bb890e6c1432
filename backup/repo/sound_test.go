package repo_test

import (
	"context"
	"testing"

	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/backup/repo/prune"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

// backUpAs makes a backup for each letter: its fsck passes, fails or is unavailable.
func (w *world) backUpAs(verdicts string) {
	for _, verdict := range verdicts {
		w.fsck = func(context.Context, string, archive.LeftOut) (string, error) {
			switch verdict {
			case 'p':
				return "", nil
			case 'f':
				return "bad inode", nil
			}
			return "", errors.Of(errors.KindUnavailable)
		}
		w.write(5, 0, 30)
		w.backup()
	}
}

func TestPruneKeepsTheLastSoundBackup(t *testing.T) {
	for verdicts, left := range map[string]string{
		"ppp": "3", "ppff": "24", "pufu": "14", "uuff": "234", "pffp": "4", "ff": "2", "uu": "2", "ufu": "123",
	} {
		t.Run(verdicts, func(t *testing.T) {
			w := newWorld(t)
			w.backUpAs(verdicts)
			unlisted := w.fork(t)
			must(t, unlisted.through(&unreliable{Target: unlisted.stored, omits: below("checks/")}).prune(1))
			unlisted.wantNumbers(left)

			must(t, w.prune(1))
			w.wantNumbers(left)
			w.wantWhole(len(left))
			if marks := expect.Value(w.repo.Inventory(ctx)).Names(format.KindMark); len(marks) > len(left) {
				t.Errorf("marks outlast their backups: %v", marks)
			}
		})
	}
}

func TestAJobKeepsTheLastSoundBackupUntilItIsForgotten(t *testing.T) {
	w := newWorld(t)
	w.backUpAs("pf")
	w.job(w.keepOne())
	w.wantNumbers("13")
	expect.Value(prune.Run(ctx, w.repo, prune.Options{Forget: []uint{1}}))
	w.wantNumbers("3")
}

func TestADamagedSoundBackupReplacesNoOther(t *testing.T) {
	w := newWorld(t)
	w.options.Full = true
	w.backUpAs("pp")
	for _, n := range w.newest().Packs[0].Stored().Copies() {
		must(t, w.stored.Delete(ctx, n.String()))
	}
	w.backUpAs("f")
	wantError(t, w.prune(1), errors.KindCorrupt, "--forget 2")
	expect.Value(prune.Run(ctx, w.repo, prune.Options{Keep: prune.Retention{Last: 1}, Forget: []uint{2}}))
	w.wantNumbers("13")
}

func TestAFailedBackupDisplacesNoOther(t *testing.T) {
	w := newWorld(t)
	w.backUpAs("ppfp")
	must(t, w.prune(2))
	w.wantNumbers("234")
}
