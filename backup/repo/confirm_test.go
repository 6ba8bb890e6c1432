package repo_test

import (
	"slices"
	"strings"
	"testing"

	"dfs/backup/repo/format"
	"dfs/backup/repo/prune"
	"dfs/internal/base/errors"
)

var manifestName = format.Name{Kind: format.KindManifest}

func (w *world) manifest() format.Manifest {
	w.Helper()
	b, err := w.repo.ReadCopy(ctx, manifestName)
	must(w, err)
	m, err := format.DecodeManifest(manifestName, b)
	must(w, err)
	return m
}

// rebuildAsRelease04 stores the manifest that release 0.4 rebuilds if it misses backup 2, but lists its objects.
func (w *world) rebuildAsRelease04() {
	m := w.manifest()
	m.Coverage = format.Unproven
	m.Members = slices.Delete(m.Members, 1, 2)
	must(w, w.repo.Put(ctx, format.Stored{Name: manifestName, Twice: true}, m.Encode(manifestName)))
}

func (w *world) wantObjects(names []string) {
	w.Helper()
	for _, name := range names {
		if !below("config.manifest")(name) && len(w.stored.Names(name)) == 0 {
			w.Fatalf("%s is deleted", name)
		}
	}
}

func (w *world) wantDoubt(doubt, numbers, flags string) {
	w.Helper()
	want := "numbers " + numbers + ". Next: if that is every backup, run: " + w.repo.Command("backup prune "+flags)
	if !strings.HasSuffix(doubt, want) {
		w.Fatalf("the doubt is %q, and should end in %q", doubt, want)
	}
}

// No listing shows a trace of backup 2, which shares a pack with the expired backup 3.
func TestNothingIsDeletedUntilTheListIsConfirmed(t *testing.T) {
	for name, lose := range map[string]func(*world){
		"missing": (*world).dropManifest, "unreadable": (*world).damageManifest, "of 0.4": (*world).rebuildAsRelease04,
	} {
		t.Run(name, func(t *testing.T) {
			w := twoYears(t)
			blind := w.through(&unreliable{Target: w.stored, omits: w.omittingSecond()})
			lose(w)
			objects := w.stored.Names("")
			result, err := prune.Run(ctx, blind.repo, prune.Options{Keep: yearly})
			must(t, err)
			w.wantObjects(objects)
			w.wantDoubt(result.Doubt, "1, 3-4", "--leftovers")

			for _, numbers := range []string{"1, 3-5", "1, 3-6"} {
				outcome := blind.job(w.keepOne())
				if !outcome.Added || !outcome.Whole {
					t.Fatalf("the job has made no good backup: %+v", outcome)
				}
				w.wantObjects(objects)
				w.wantDoubt(outcome.Doubt, numbers, "--leftovers")
			}
			w.wantDoubt(w.job(w.keepOne()).Doubt, "1-7", "--leftovers")

			blind.confirm() // the list that was shown counts, not this listing
			w.wantWhole(7)
			if doubt := blind.job(w.keepOne()).Doubt; doubt != "" {
				t.Errorf("after the confirmation: %s", doubt)
			}
			w.wantNumbers("8")
		})
	}
}

func TestPruneStoresTheListThatItShows(t *testing.T) {
	for _, o := range []prune.Options{{Keep: prune.Retention{Last: 1}}, {Forget: []uint{1}}} {
		w := twoYears(t)
		w.dropManifest()
		if _, err := prune.Run(ctx, w.repo, o); (err != nil) != (len(o.Forget) > 0) {
			t.Fatalf("%+v: %v", o, err)
		}
		w.through(&unreliable{Target: w.stored, omits: below("roots/000002")}).confirm()
		w.wantNumbers("1234")
		w.wantUnharmed("1234")
	}
}

func TestConfirmationOnAFullTarget(t *testing.T) {
	w := twoYears(t)
	w.dropManifest()
	shared := w.fork(t).stranger("other")
	shared.options.AllowForeign = true
	shared.backup()

	w.stored.Capacity = 1
	outcome, err := w.runJob(w.keepOne())
	wantError(t, err, errors.KindNoSpace, "full")
	w.wantNumbers("1234")
	w.wantDoubt(outcome.Doubt, "1-4", "--keep 1 --leftovers")
	must(t, w.keepLast())
	w.wantNumbers("4")

	shared.stored.Capacity = 1
	outcome, _ = shared.runJob(shared.keepOne())
	shared.wantDoubt(outcome.Doubt, "1-5", "--leftovers") // --keep would also prune the other file system
}

func TestForeignBackupsHideNoRequestToConfirm(t *testing.T) {
	w := twoYears(t).stranger("new")
	w.dropManifest()
	task := w.keepOne()
	task.Guarded = false
	w.wantDoubt(w.job(task).Doubt, "1-5", "--leftovers")
}
