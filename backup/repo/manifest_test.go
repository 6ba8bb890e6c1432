package repo_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"dfs/backup/repo/format"
	"dfs/backup/repo/prune"
	"dfs/internal/base/errors"
)

func (w *world) damageManifest() {
	for _, name := range w.stored.Names("config.manifest") {
		must(w, w.stored.Put(ctx, name, []byte("damaged")))
	}
}

// omittingSecond returns a listing filter that hides backup 2's root, and every object that only backup 2 uses.
// Backup 2 also shares a pack with backup 3.
func (w *world) omittingSecond() func(name string) bool {
	var others []string
	for _, number := range "134" {
		name, _ := format.ParseName(w.stored.Names("roots/00000" + string(number))[0])
		root, err := w.repo.Root(ctx, name)
		must(w, err)
		for s := range root.Objects() {
			others = append(others, s.Name.String())
		}
	}
	omitted := slices.DeleteFunc(append(w.stored.Names("index/"), w.stored.Names("packs/")...), func(name string) bool {
		n, _ := format.ParseName(name)
		return slices.Contains(others, n.Copy(false).String())
	})
	omitted = append(omitted, w.stored.Names("roots/000002")...)
	return func(name string) bool { return slices.Contains(omitted, name) }
}

func TestUnreadableManifestKeepsAnUnlistedBackup(t *testing.T) {
	w := twoYears(t)
	process := w.through(&unreliable{Target: w.stored, omits: w.omittingSecond(), truncates: below("config.manifest")})
	result, err := prune.Run(ctx, process.repo, prune.Options{Keep: yearly})
	if err == nil && result.Doubt == "" {
		t.Error("the prune did not report the unreadable manifest")
	}
	w.wantUnharmed("24")
}

func TestRewrittenManifestKeepsAnUnlistedBackup(t *testing.T) {
	for name, rewrite := range map[string]func(*world){
		"by a backup": func(w *world) { w.backup() },
		"by a prune":  func(w *world) { must(w, w.prune(7)) },
	} {
		t.Run(name, func(t *testing.T) {
			w := twoYears(t)
			process := w.through(&unreliable{Target: w.stored, omits: w.omittingSecond()})
			w.damageManifest()
			rewrite(process)
			for range 2 {
				result, err := prune.Run(ctx, process.repo, prune.Options{Keep: yearly})
				must(t, err)
				w.wantUnharmed("24")
				if !strings.Contains(result.Doubt, "--leftovers") {
					t.Errorf("the doubt is %q", result.Doubt)
				}
			}
			_, err := prune.Run(ctx, w.repo, prune.Options{Leftovers: true})
			must(t, err)
			w.wantUnharmed("24")
			w.wantRecovery()
		})
	}
}

// Backup 3 shares a pack with backup 2, and joins the manifest after the rewrite.
func TestRelistedRootCountsAsBesideAGap(t *testing.T) {
	w := twoYears(t)
	w.damageManifest()
	second, third := below("roots/000002"), below("roots/000003")
	both := func(name string) bool { return second(name) || third(name) }
	must(t, w.through(&unreliable{Target: w.stored, omits: both}).prune(7))
	_, err := prune.Run(ctx, w.through(&unreliable{Target: w.stored, omits: second}).repo, prune.Options{Keep: yearly})
	must(t, err)
	w.wantUnharmed("24")
}

// A new backup takes the number 2 again, so the numbers do not show that the first backup 2 is unlisted.
func TestReusedNumberHidesNoGap(t *testing.T) {
	w := twoYears(t)
	for _, s := range slices.Clone(w.list) { // as in a restored cluster
		must(t, w.remove(ctx, s.Name))
	}
	second := w.stored.Names("roots/000002")
	w.damageManifest()
	isLaterRoot := func(name string) bool { return below("roots/")(name) && !below("roots/000001")(name) }
	w.through(&unreliable{Target: w.stored, omits: isLaterRoot}).backup()
	if roots := w.stored.Names("roots/000002"); len(roots) == len(second) {
		t.Fatalf("the new backup has another number: %v", w.stored.Names("roots/"))
	}

	isSecond := func(name string) bool { return slices.Contains(second, name) }
	_, err := prune.Run(ctx, w.through(&unreliable{Target: w.stored, omits: isSecond}).repo, prune.Options{Keep: yearly})
	must(t, err)
	name, _ := format.ParseName(second[0])
	root, err := w.repo.Root(ctx, name)
	must(t, err)
	if wrong, err := w.restore(root); len(wrong) > 0 || err != nil {
		t.Errorf("the first backup 2 has %d wrong blocks: %v", len(wrong), err)
	}
}

func TestForgetBesideAGapNeedsLeftovers(t *testing.T) {
	w := twoYears(t)
	w.damageManifest()
	process := w.through(&unreliable{Target: w.stored, omits: below("roots/000002")})
	_, err := prune.Run(ctx, process.repo, prune.Options{Forget: []uint{3}})
	wantError(t, err, errors.KindInvalid, "--forget 3 --leftovers")
	w.wantUnharmed("1234")

	_, err = prune.Run(ctx, w.repo, prune.Options{Forget: []uint{3}, Leftovers: true})
	must(t, err)
	w.wantNumbers("124")
	w.wantUnharmed("124")
}

func TestOneFailedReadLosesNoManifest(t *testing.T) {
	for _, kind := range []errors.Kind{errors.KindCorrupt, errors.KindAccess} {
		w := newWorld(t)
		var failed atomic.Bool
		w.hooked(func(method, name string, call func() error) error {
			readsManifest := method == "Get" && below("config.manifest")(name)
			if readsManifest && failed.CompareAndSwap(false, true) {
				return errors.Of(kind)
			}
			return call()
		}).backup()
		if doubt := w.job(w.keepOne()).Doubt; doubt != "" {
			t.Errorf("after %v: %s", kind, doubt)
		}
	}
}

func TestDamagedManifestIsLostThoughTheRetryFindsNone(t *testing.T) {
	w := twoYears(t)
	omits := w.omittingSecond()
	w.damageManifest()
	var reads atomic.Int32
	vanishing := w.hooked(func(method, name string, call func() error) error {
		readsManifest := method == "Get" && below("config.manifest")(name)
		if readsManifest && reads.Add(1) > 2 {
			return errors.Of(errors.KindNotExist)
		}
		return call()
	})
	process := w.through(&unreliable{Target: vanishing.repo.Target, omits: omits})
	result, err := prune.Run(ctx, process.repo, prune.Options{Keep: yearly})
	must(t, err)
	if result.Doubt == "" {
		t.Error("the prune did not report the unreadable manifest")
	}
	w.wantUnharmed("24")
}
