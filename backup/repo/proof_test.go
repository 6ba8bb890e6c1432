package repo_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/backup/repo/prune"
	"dfs/backup/target"
	"dfs/internal/base/errors"
	"dfs/internal/client/backupjob"
	"dfs/node/jobs"
	"dfs/tests/support/targettest"
	"dfs/tests/support/tier"
)

// unreliable gives wrong replies without an error. Its functions may be nil, and are called one at a time.
type unreliable struct {
	target.Target
	omits, truncates func(name string) bool
	mu               sync.Mutex
}

func (u *unreliable) List(ctx context.Context, dir string) ([]target.Object, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	list, err := u.Target.List(ctx, dir)
	return slices.DeleteFunc(list, func(o target.Object) bool { return u.omits != nil && u.omits(o.Name) }), err
}

func (u *unreliable) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	b, err := u.Target.Get(ctx, name, offset, length)
	if u.truncates != nil && u.truncates(name) {
		b = b[:len(b)/2]
	}
	return b, err
}

func (w world) through(t target.Target) *world {
	w.repo = new(*w.repo)
	w.repo.Target = t
	return &w
}

func below(prefix string) func(string) bool {
	return func(name string) bool { return strings.HasPrefix(name, prefix) }
}

// hiding returns a process that can neither list nor read a root.
func (w *world) hiding(number int) *world {
	hidden := below(fmt.Sprintf("roots/%06d", number))
	return w.through(&unreliable{Target: w.stored, omits: hidden, truncates: hidden})
}

// dropManifest leaves the repository as release 0.3 writes it.
func (w *world) dropManifest() {
	must(w, w.repo.Delete(ctx, w.stored.Names("config.manifest")))
}

// confirm does what the user does after checking the list of backups.
func (w *world) confirm() {
	w.Helper()
	_, err := prune.Run(ctx, w.repo, prune.Options{Leftovers: true})
	must(w, err)
}

func (w *world) numbers() (numbers string) {
	for _, name := range w.stored.Names("roots/") {
		if n, _ := format.ParseName(name); !n.Second {
			numbers += fmt.Sprint(n.Number)
		}
	}
	return numbers
}

func (w *world) wantNumbers(want string) {
	w.Helper()
	if got := w.numbers(); got != want {
		w.Fatalf("the backups are %s, want %s", got, want)
	}
}

// yearly keeps backups 2 and 4 of twoYears, and one of today.
var yearly = prune.Retention{Yearly: 3}

// twoYears has two backups in each of two years. Backups 2 and 3 share objects that no other one needs.
func twoYears(t *testing.T) *world {
	w := newWorld(t)
	for i, ino := range []uint64{4, 4, 5, 4} {
		w.write(ino, 0, 1)
		w.taken = time.Date(2020+i/2, 6, 1+i, 0, 0, 0, 0, time.UTC)
		w.backup()
	}
	w.taken = time.Time{}
	w.write(5, 0, 1)
	return w
}

// eachRelease runs a test on a repository with a manifest, and on one without.
func eachRelease(t *testing.T, test func(*testing.T, *world)) {
	for _, release := range []string{"current", "0.3"} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			w := twoYears(t)
			if release == "0.3" {
				w.dropManifest()
			}
			test(t, w)
		})
	}
}

// mishap is how a target behaves from one call on. The seed chooses the objects and the further calls that it affects.
type mishap struct{ fails, omits, truncates, fills bool }

func (m mishap) process(w *world, random *rand.Rand, reached func(method, name string) bool) *world {
	var mu sync.Mutex
	begun, now, victims := false, false, map[string]bool{}
	affects := func(name string) bool {
		name = strings.Replace(name, ".2", "", 1) // both copies
		if _, chosen := victims[name]; !chosen {
			// Without its config or its lock, a process ends before it can do harm.
			victims[name] = name != "config" && !strings.HasPrefix(name, "locks/") && random.IntN(4) == 0
		}
		return now || begun && victims[name]
	}
	inner := &unreliable{Target: w.stored,
		omits:     func(name string) bool { return m.omits && affects(name) },
		truncates: func(name string) bool { return m.truncates && affects(name) }}
	return w.through(targettest.Hooked{Target: inner, Hook: func(method, name string, call func() error) error {
		mu.Lock()
		defer mu.Unlock()
		now = reached(method, name)
		begun = begun || now
		if now && m.fills {
			w.stored.Capacity = []int{1, w.stored.Bytes()}[random.IntN(2)]
		}
		if !now || !m.fails {
			return call()
		}
		if random.IntN(2) == 0 {
			_ = call() // a call that fails may have taken effect
		}
		kinds := []errors.Kind{errors.KindUnavailable, errors.KindAccess, errors.KindIO, errors.KindCorrupt,
			errors.KindNotExist}
		return errors.Of(kinds[random.IntN(len(kinds))])
	}})
}

func TestNoMishapHarmsAKeptBackup(t *testing.T) {
	t.Parallel()
	seeds := []uint64{1}
	if os.Getenv("DFS_SOAK_MINUTES") != "" {
		first := tier.Seed(t)
		seeds = append(seeds, first+1, first+2, first+3)
	}
	eachRelease(t, func(t *testing.T, start *world) {
		for name, m := range map[string]mishap{"fails": {fails: true}, "omits": {omits: true},
			"truncates": {truncates: true}, "fills": {fills: true}, "all": {true, true, true, true}} {
			for _, seed := range seeds {
				t.Run(fmt.Sprint(name, " seed ", seed), func(t *testing.T) { m.test(t, start, seed) })
			}
		}
	})
}

// test runs a prune, and a job whose backup displaces the one of 2020.
func (m mishap) test(t *testing.T, start *world, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	job := backupjob.Job{Keep: backupjob.Retention{Yearly: 2}}
	eachCall(t, start, func(w *world, reached func(string, string) bool) {
		process := m.process(w, random, reached)
		_, _ = prune.Run(ctx, process.repo, prune.Options{Keep: yearly})
		w.wantUnharmed("24")
		w.stored.Age(repo.LockExpiry)
		outcome, _ := process.runJob(jobs.Task{Job: job})
		switch numbers := w.numbers(); {
		case strings.HasSuffix(numbers, "6") && outcome.Added: // a second attempt, after a prune has made room
			w.wantUnharmed("46")
		case outcome.Added:
			w.wantUnharmed("45")
		case strings.Contains(numbers, "5"):
			w.wantUnharmed("4")
		default:
			w.wantUnharmed("24")
		}
		w.stored.Capacity = 0
		w.stored.Age(repo.LockExpiry)
		w.verify(1)
		last := prune.Options{Keep: prune.Retention{Last: 1}, Leftovers: true}
		_, err := prune.Run(ctx, w.repo, last)
		// An unlisted root that its run has not reported may lose its objects. The next run replaces that backup.
		isUnreported := !outcome.Added && strings.HasSuffix(w.numbers(), "5")
		if isUnreported && m.omits && errors.Is(err, errors.KindCorrupt) {
			w.backup()
			_, err = prune.Run(ctx, w.repo, last)
		}
		must(w, err)
		w.wantWhole(1)
	})
}

// wantUnharmed requires the backups with some numbers, and every copy of their objects.
func (w *world) wantUnharmed(numbers string) {
	w.Helper()
	for _, number := range numbers {
		names := w.stored.Names("roots/00000" + string(number))
		if len(names) != 2 {
			w.Fatalf("backup %c has the roots %v", number, names)
		}
		name, _ := format.ParseName(names[0])
		root, err := w.repo.Root(ctx, name)
		must(w, err)
		for s := range root.Objects() {
			for _, n := range s.Copies() {
				_, err := w.repo.ReadCopy(ctx, n)
				must(w, err)
			}
		}
	}
}

func TestUnlistedRootKeepsItsObjects(t *testing.T) {
	eachRelease(t, func(t *testing.T, start *world) {
		for _, number := range []int{2, 4} {
			for _, keep := range []prune.Retention{{Last: 7}, yearly} {
				w := start.fork(t)
				for range 2 {
					result, err := prune.Run(ctx, w.hiding(number).repo, prune.Options{Keep: keep})
					if err == nil && result.Doubt == "" {
						t.Errorf("backup %d is missing unnoticed", number)
					}
					w.wantUnharmed("24")
				}
				w.confirm()
				w.wantRecovery()
			}
		}
	})
}

func TestFindingsNameAnUnlistedRoot(t *testing.T) {
	w := twoYears(t)
	w.verify(1)
	w.dropManifest()
	_, err := prune.Run(ctx, w.hiding(2).repo, prune.Options{Leftovers: true})
	wantError(t, err, errors.KindCorrupt, "--forget 2 --leftovers")
}

func TestVanishedRootMustBeGivenUp(t *testing.T) {
	w := twoYears(t)
	must(t, w.repo.Delete(ctx, w.stored.Names("roots/000002")))
	wantError(t, w.prune(3), errors.KindCorrupt, "--forget 2")
	forget := func(numbers ...uint) error {
		_, err := prune.Run(ctx, w.repo, prune.Options{Forget: numbers})
		return err
	}
	wantError(t, forget(2, 9), errors.KindNotExist, "no backup 9")
	wantError(t, forget(1, 2, 3, 4), errors.KindInvalid, "must stay")
	must(t, forget(2))
	w.wantNumbers("134")
	w.wantWhole(3)
}

func TestLeftoversWithoutAManifest(t *testing.T) {
	w := twoYears(t)
	w.dropManifest()
	leftover := format.Name{Kind: format.KindPack, ID: 7}.String()
	must(t, w.stored.Put(ctx, leftover, []byte("of an interrupted run")))
	w.backup()
	must(t, w.prune(1))
	w.wantNumbers("12345")
	if len(w.stored.Names(leftover)) == 0 {
		t.Error("the leftover is gone")
	}
	_, err := prune.Run(ctx, w.repo, prune.Options{Leftovers: true})
	must(t, err)
	w.wantRecovery()
}

func TestEmptyListings(t *testing.T) {
	eachRelease(t, func(t *testing.T, start *world) {
		for _, dir := range []string{"roots/", "packs/", "index/", "config"} {
			w := start.fork(t)
			process := w.through(&unreliable{Target: w.stored, omits: below(dir)})
			if damaged := process.verify(1).Damaged; len(damaged) > 0 {
				t.Errorf("without a listing of %s, these count as damaged: %v", dir, damaged)
			}
			process.backup()
			w.confirm()
			must(t, w.prune(2))
			w.wantNumbers("45")
		}
	})
}

func TestUnseenLock(t *testing.T) {
	w := twoYears(t)
	first, err := w.repo.Lock(ctx, repo.ForBackup)
	must(t, err)
	defer first.Unlock()
	held := below(w.stored.Names("locks/")[0])
	wantError(t, w.through(&unreliable{Target: w.stored, truncates: held}).prune(1), errors.KindBusy, "cannot be read")
	must(t, cmp.Or(first.Check(ctx), w.through(&unreliable{Target: w.stored, omits: held}).prune(1)))
	wantError(t, first.Check(ctx), errors.KindBusy, "lost its lock")
}

// keepLast is prune(1) by a user who also confirms the list of backups, if the repository has no manifest.
func (w *world) keepLast() error {
	lacksManifest := len(w.stored.Names("config.manifest")) == 0
	_, err := prune.Run(ctx, w.repo, prune.Options{Keep: prune.Retention{Last: 1}, Leftovers: lacksManifest})
	return err
}

func TestPruneWhereNothingCanBeWritten(t *testing.T) {
	eachRelease(t, func(t *testing.T, w *world) {
		packs := len(w.stored.Names("packs/"))
		w.stored.Capacity = 1
		must(t, w.keepLast())
		w.wantNumbers("4")
		if len(w.stored.Names("packs/")) == packs {
			t.Error("no pack was removed")
		}
		w.stored.Capacity = 0
		must(t, w.keepLast())
		w.wantRecovery()
	})
}

func TestInterruptedPruneStillMakesRoom(t *testing.T) {
	eachRelease(t, func(t *testing.T, start *world) {
		uninterrupted := start.fork(t)
		must(t, uninterrupted.keepLast())
		wantRoom := func(w *world) {
			t.Helper()
			if got, want := w.stored.Names("packs/"), uninterrupted.stored.Names("packs/"); !slices.Equal(got, want) {
				t.Errorf("%d packs are left, want %d", len(got), len(want))
			}
			w.wantUnharmed("4")
		}

		w := start.fork(t)
		w.stored.Capacity = 1
		process, _ := w.crashAt(func(method, name string) bool { return method == "Delete" && below("packs/")(name) })
		_ = process.keepLast()
		_ = w.keepLast()
		wantRoom(w)

		w = start.fork(t)
		_ = w.hooked(func(method, name string, call func() error) error {
			if method == "Put" && below("config.manifest.2")(name) {
				w.stored.Capacity = 1
			}
			return call()
		}).keepLast()
		wantRoom(w)
	})
}
