package repo_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/repo/prune"
	"dfs/backup/repo/unattended"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/client/backupjob"
	"dfs/node/jobs"
	"dfs/wal"
)

func (w *world) runJob(t jobs.Task) (jobs.Outcome, error) {
	run := unattended.Run{Task: t, Cluster: w.source(), Repo: w.repo}
	err := run.Do(ctx)
	return run.Outcome, err
}

func (w *world) job(t jobs.Task) jobs.Outcome {
	w.Helper()
	outcome, err := w.runJob(t)
	must(w, err)
	return outcome
}

// keepOne returns a daily job that keeps one backup.
func (w *world) keepOne() jobs.Task {
	settings := backupjob.Settings{EverySeconds: 24 * 3600, Keep: backupjob.Retention{Last: 1}}
	return jobs.Task{Settings: settings, Guarded: true, Repositories: []string{w.repo.ID}}
}

// recovered returns a cluster with the same state and repository, and another id.
func (w *world) recovered(id string) *world {
	other := w.fork(w.TB)
	other.id = id
	other.stored, other.repo = w.stored, w.repo
	return other
}

func (w *world) stranger(id string) *world {
	other := w.recovered(id)
	other.list = nil
	clear(other.runs)
	return other
}

func (w *world) restored(id string) *world {
	other := w.stranger(id)
	backup.RecordOrigin(ctx, other.cluster, w.newest().Header, flow.Reporter{})
	return other
}

func (w *world) wantRefusal() {
	w.Helper()
	objects, snapshots := w.stored.Names(""), len(w.list)
	_, err := w.runJob(w.keepOne())
	wantError(w, err, errors.KindForeign, "dfs restore")
	if !slices.Equal(objects, w.stored.Names("")) || len(w.list) != snapshots {
		w.Error("the refused run has changed something")
	}
}

func TestAnotherFileSystem(t *testing.T) {
	eachRelease(t, func(t *testing.T, start *world) {
		start.stranger("new").wantRefusal()
		for _, stored := range []bool{false, true} {
			w := start.fork(t).stranger("new")
			task := w.keepOne()
			task.Guarded, task.AllowForeign = !stored, !stored
			w.job(task)
			w.confirm()
			if doubt := w.job(task).Doubt; (doubt != "") != stored {
				t.Errorf("a job of release 0.3: %v; its warning: %q", stored, doubt)
			}
			w.wantNumbers("12346")
			must(t, w.prune(1))
			w.wantNumbers("46")
			w.wantWhole(2)
		}
	})
}

func TestSuccessors(t *testing.T) {
	successors := map[string]func(*world) *world{
		"restored": func(w *world) *world { return w.restored("new") },
		"recovered without records": func(w *world) *world {
			w = w.recovered("new")
			clear(w.runs)
			return w
		},
		"recovered without snapshots": func(w *world) *world {
			w = w.recovered("new")
			w.list = nil
			return w
		},
	}
	eachRelease(t, func(t *testing.T, start *world) {
		for name, successor := range successors {
			t.Log(name)
			w := successor(start.fork(t))
			w.confirm()
			w.job(w.keepOne())
			w.wantNumbers("5")

			original := start.fork(t)
			outdated := successor(original)
			original.backup()
			outdated.wantRefusal()
		}
	})
}

// A store goes back in time with the snapshot of a virtual machine, and keeps its cluster's id.
func TestARolledBackStorePrunesNoNewerBackup(t *testing.T) {
	original := twoYears(t)
	rolledBack := original.recovered(original.id)
	original.backup()
	rolledBack.wantRefusal()

	rolledBack.options.AllowForeign = true
	rolledBack.backup()
	rolledBack.job(rolledBack.keepOne())
	rolledBack.wantNumbers("7")
}

func TestAlternatingSeriesHaveNoNewestBackup(t *testing.T) {
	original := twoYears(t)
	wantChosen := func(at, cluster string) {
		t.Helper()
		root, err := original.repo.Choose(ctx, at)
		if err != nil || root.Header.Cluster != cluster {
			t.Fatalf("--at %q does not give a backup of %s: %v", at, cluster, err)
		}
	}
	trial := original.restored("trial")
	trial.backup()
	wantChosen("", trial.id) // as after a real restore
	original.backup()
	trial.backup()
	_, err := original.repo.Choose(ctx, "")
	wantError(t, err, errors.KindInvalid, "--at 6 ")
	wantError(t, err, errors.KindInvalid, "--at 7 ")
	wantChosen("6", original.id)

	_, err = prune.Run(ctx, original.repo, prune.Options{Forget: []uint{5, 7}, Leftovers: true})
	must(t, err)
	wantChosen("", original.id)
	successor := original.stranger("new")
	successor.options.AllowForeign = true
	successor.backup()
	wantChosen("", successor.id)
}

func TestOriginalOutlivesATrial(t *testing.T) {
	original := twoYears(t)
	trial := original.restored("trial")
	trial.backup()
	original.backup()
	trial.job(trial.keepOne())
	trial.wantNumbers("1234567")
	original.job(original.keepOne())
	original.wantNumbers("5678")
}

func TestTrialThatOutlivesTheOriginalStaysInDoubt(t *testing.T) {
	original := twoYears(t)
	trial := original.restored("trial")
	trial.backup()
	original.backup()
	trial.job(trial.keepOne())
	trial.job(trial.keepOne())
	_, err := original.repo.Choose(ctx, "")
	wantError(t, err, errors.KindInvalid, "--at 6 ")
	trial.wantNumbers("1234568")
}

// A first attempt at a restore has made a backup, which the user gives up before the second attempt.
func TestForgottenSuccessorLeavesTheSeries(t *testing.T) {
	w := twoYears(t)
	first, second, outdated := w.restored("first"), w.restored("second"), w.stranger("outdated")
	backup.RecordOrigin(ctx, outdated.cluster, archive.Header{Cluster: w.id, Snapshot: archive.Point{View: 3}},
		flow.Reporter{})
	first.backup()
	second.wantRefusal()
	_, err := prune.Run(ctx, w.repo, prune.Options{Forget: []uint{5}})
	must(t, err)
	outdated.wantRefusal()
	w.stranger("new").wantRefusal()
	second.job(second.keepOne())
	w.wantNumbers("5")
}

func TestStoredRivalsPruneNothing(t *testing.T) {
	w := twoYears(t)
	task := w.keepOne()
	task.Guarded = false
	task.Others = []backupjob.Job{task.Job}
	task.Others[0].Name = "other"
	if outcome := w.job(task); !outcome.Whole || !strings.Contains(outcome.Doubt, "job rm other") {
		t.Errorf("%+v", outcome)
	}
	w.wantNumbers("12345")
}

func TestNoFileSystemLeavesNothing(t *testing.T) {
	w := newWorld(t)
	delete(w.live, layout.SuperAddr())
	objects := w.stored.Names("")
	outcome, err := w.runJob(w.keepOne())
	wantError(t, err, errors.KindNotExist, "nothing to back up")
	if !outcome.Empty {
		t.Errorf("the outcome is %+v", outcome)
	}
	if len(w.list) > 0 || !slices.Equal(objects, w.stored.Names("")) {
		t.Errorf("snapshots: %v; objects: %v", w.list, w.stored.Names(""))
	}
}

func (w *world) archiving(archived func(name string) bool) *world {
	return w.hooked(func(method, name string, call func() error) error {
		if method == "Get" && archived(name) {
			return errors.New(errors.KindNotSupported, "archived")
		}
		return call()
	})
}

func TestRetryAddsNoBackup(t *testing.T) {
	w := twoYears(t)
	task := w.keepOne()
	fail := func(numbers string) {
		t.Helper()
		_, err := w.archiving(below("packs/")).runJob(task)
		wantError(t, err, errors.KindNotSupported, "--read-back")
		w.wantNumbers(numbers)
	}
	fail("12345")
	task.Due = time.Now().Add(-25 * time.Hour)
	task.Unsettled.Began = task.Due
	fail("123456") // the next one is due
	task.Unsettled.Began = time.Now()
	fail("123456")
	if outcome := w.job(task); !outcome.Whole {
		t.Errorf("%+v", outcome)
	}
	w.wantNumbers("6")
}

func TestLessReadingBack(t *testing.T) {
	w := twoYears(t)
	w.verify(1)
	old, task := w.stored.Names("packs/"), w.keepOne()
	task.ReadBack = backupjob.ReadBackNew
	w.archiving(func(name string) bool { return slices.Contains(old, name) }).job(task)
	if unread := w.verify(0).Read; unread > 0 {
		t.Errorf("%d new bytes were not read", unread)
	}
	w.write(5, 0, 1)
	task.ReadBack = backupjob.ReadBackNone
	w.archiving(below("packs/")).job(task)
	w.wantNumbers("6")
}

func TestIncompleteDisplacesNoCompleteBackup(t *testing.T) {
	w := twoYears(t)
	for range 2 {
		w.backupWithout(wal.Span{VDisk: 5, Count: 1})
	}
	retry := w.keepOne()
	retry.Due = time.Now()
	retry.Unsettled.Began = retry.Due
	outcome, err := w.runJob(retry)
	wantError(t, err, errors.KindCorrupt, "backup 6 is incomplete")
	if outcome.Whole {
		t.Error("an incomplete backup counts as good")
	}
	w.wantNumbers("46")
	w.wantRecovery()
}

func TestOriginalTakesBackWhatItHadInherited(t *testing.T) {
	original := twoYears(t).restored("original")
	original.backup()
	trial := original.restored("trial")
	trial.backup()
	original.backup()
	trial.job(trial.keepOne())
	trial.wantNumbers("12345678")
}

func TestRetryReplacesAForgottenBackup(t *testing.T) {
	w := twoYears(t)
	task := w.keepOne()
	task.Due = time.Now()
	failed, err := w.archiving(below("packs/")).runJob(task)
	wantError(t, err, errors.KindNotSupported, "archived")
	_, err = prune.Run(ctx, w.repo, prune.Options{Forget: []uint{5}})
	must(t, err)
	task.Unsettled = backupjob.Unsettled{Began: task.Due, Number: failed.Number}

	unwritable := w.fork(t)
	unwritable.stored.Capacity = 1
	if outcome, _ := unwritable.runJob(task); outcome.Whole {
		t.Error("an older backup counts as that of the failed run")
	}
	if outcome := w.job(task); !outcome.Added || !outcome.Whole {
		t.Errorf("%+v", outcome)
	}
}

func TestARemovedSnapshotIsNoRollback(t *testing.T) {
	t.Run("another repository has got an older snapshot", func(t *testing.T) {
		w, second := newWorld(t), newWorld(t)
		second.cluster, second.options.Snapshot = w.cluster, "old"
		w.backup()
		must(t, w.create(ctx, "old"))
		w.backup()
		second.backup()
		w.list = nil
		w.backup()
	})
	t.Run("an earlier rollback was accepted", func(t *testing.T) {
		original := newWorld(t)
		original.backup()
		w := original.recovered(original.id)
		original.backup()
		original.backup()
		w.options.AllowForeign = true
		w.backup()
		w.options.AllowForeign, w.list = false, nil
		w.backup()
	})
}
