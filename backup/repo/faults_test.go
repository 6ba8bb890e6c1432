package repo_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/backup/repo/load"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/tests/support/targettest"
	"dfs/tests/support/tier"
	"dfs/wal"
)

// history has two backups, and changes for a third that takes several packs and notes.
func history(t *testing.T) *world {
	w := newWorld(t)
	for ino := uint64(2); ino < 12; ino++ {
		w.write(ino, 0, 2)
	}
	w.write(5, 0, 30)
	w.backup()
	w.write(5, 0, 30)
	w.backup()
	w.write(4, 1, 130)
	w.write(20, 0, 130)
	return w
}

// crashAt returns a process whose target fails from the chosen call on. That call takes effect.
func (w *world) crashAt(chosen func(method, name string) bool) (_ *world, crashed *bool) {
	crashed = new(false)
	return w.hooked(func(method, name string, call func() error) (err error) {
		if !*crashed {
			*crashed, err = chosen(method, name), call()
		}
		if *crashed {
			return errors.New(errors.KindUnavailable, "crashed")
		}
		return err
	}), crashed
}

func (w *world) interruptAfterNote() {
	process, _ := w.crashAt(func(method, name string) bool { return method == "Put" && strings.HasPrefix(name, "notes/") })
	_, err := process.tryBackup()
	wantError(w, err, errors.KindUnavailable, "crashed")
	w.stored.Age(repo.LockExpiry)
}

var procedures = map[string]func(*world) error{
	"prune": func(w *world) error { return w.prune(1) },
	"run": func(w *world) error {
		_, err := w.tryBackup()
		return err
	},
}

// eachCall runs a subtest for each call to the target. The subtest asks reached about every call.
func eachCall(t *testing.T, start *world, test func(w *world, reached func(method, name string) bool)) {
	step := 1
	if testing.Short() {
		step = 7
	}
	for at, calls := 1, 1; at <= calls+step && !t.Failed(); at += step {
		calls = 0
		t.Run(fmt.Sprint(at), func(t *testing.T) {
			test(start.fork(t), func(method, name string) bool {
				if calls++; calls == at {
					t.Log(method, name)
				}
				return calls == at
			})
		})
	}
}

func TestCrashAtEachCall(t *testing.T) {
	for name, procedure := range procedures {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			start := history(t)
			if name == "prune" {
				start.interruptAfterNote()
			}
			eachCall(t, start, func(w *world, reached func(string, string) bool) {
				process, crashed := w.crashAt(reached)
				if err := procedure(process); !*crashed {
					must(w, err)
				}
				w.wantWhole(map[string]int{"run": 2, "prune": 1}[name])
				w.write(6, 0, 1)
				w.wantRecovery()
			})
		})
	}
}

// A process sleeps before each of its calls, until its lock has expired and another process has finished.
func TestSuspendAtEachCall(t *testing.T) {
	for _, pair := range [][2]string{{"run", "prune"}, {"prune", "run"}, {"run", "run"}} {
		t.Run(fmt.Sprint(pair), func(t *testing.T) {
			t.Parallel()
			start := history(t)
			start.interruptAfterNote()
			eachCall(t, start, func(w *world, reached func(string, string) bool) {
				var other error
				err := procedures[pair[0]](w.hooked(func(method, name string, call func() error) error {
					if reached(method, name) {
						w.stored.Age(repo.LockExpiry)
						other = procedures[pair[1]](w)
					}
					return call()
				}))
				w.Log(err)
				must(w, other)
				w.wantWhole(1)
				w.wantRecovery()
			})
		})
	}
}

func TestLockIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		lock, err := w.repo.Lock(ctx, repo.ForBackup)
		must(t, err)
		defer lock.Unlock()
		time.Sleep(time.Hour + time.Second)
		for _, procedure := range procedures {
			wantError(t, procedure(w), errors.KindBusy, "in use by a backup")
		}
		must(t, lock.Check(ctx))
		w.stored.Age(repo.LockExpiry)
		must(t, w.prune(1))
		time.Sleep(time.Hour)
		wantError(t, lock.Check(ctx), errors.KindBusy, "lost its lock")
	})
}

func (w *world) spoil(name, how string) {
	b, err := w.stored.Get(ctx, name, 0, format.ObjectBytesMax)
	must(w, err)
	switch b[len(b)/2] ^= 1; how {
	case "flipped":
		must(w, w.stored.Put(ctx, name, b))
	case "truncated":
		must(w, w.stored.Put(ctx, name, b[:len(b)/2]))
	default:
		must(w, w.stored.Delete(ctx, name))
	}
}

// wantOnlyLossOf requires that a restore loses nothing but file data in one object, and reports that.
func (w *world) wantOnlyLossOf(name string) (lost int) {
	root := w.newest()
	wrong, err := w.restore(root)
	if (len(wrong) > 0) != (err != nil) {
		w.Fatalf("%d blocks are wrong, and the restore reports %v", len(wrong), err)
	}
	reader := load.NewReader(w.repo, w.decoder)
	for a := range wrong {
		for e, err := range reader.Entries(ctx, root, wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1}) {
			if err != nil || a.VDisk == directoryIno || a.VDisk > 20 || e.Frame.Stored().Name.String() != name {
				w.Fatalf("block %v is lost", a)
			}
		}
	}
	return len(wrong)
}

func TestDamageToEachObject(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	start, lost := history(t), 0
	start.verify(1)
	finished := start.stored.Names("")
	start.interruptAfterNote()
	for _, name := range start.stored.Names("") {
		for _, how := range []string{"flipped", "truncated", "deleted"} {
			t.Run(name+" "+how, func(t *testing.T) {
				w := start.fork(t)
				w.spoil(name, how)
				w.stored.Age(repo.LockExpiry) // damage renews no lock
				_, err := repo.Open(ctx, w.stored, w.repo.Address)
				must(t, err)
				lost += w.wantOnlyLossOf(name)
				if !slices.Contains(finished, name) {
					w.backup() // only then does a root name the object
				}
				n, ok := format.ParseName(name)
				damaged := w.verify(1).Damaged
				if ok && n.Kind <= format.KindRoot && slices.Contains(finished, name) && !slices.Equal(damaged, []format.Name{n}) {
					t.Fatalf("verify has found %v", damaged)
				}
				if result := w.wantRecovery(); result.Header.Full() {
					t.Error("the repair has read everything")
				}
			})
		}
	}
	if lost == 0 {
		t.Error("no damage has cost any data")
	}
}

func TestDamageToBothCopies(t *testing.T) {
	t.Parallel()
	start := history(t)
	for _, second := range start.stored.Names("") {
		if name, ok := strings.CutSuffix(second, ".2"); ok && name != "config" {
			t.Run(name, func(t *testing.T) {
				w := start.fork(t)
				root, packs := w.newest(), w.stored.Names("packs/")
				w.spoil(name, "flipped")
				w.spoil(second, "flipped")
				if wrong, err := w.restore(root); len(wrong) > 0 && err == nil {
					t.Error("the restore reports no loss")
				}
				w.fork(t).backup() // meets the damage unprepared
				if err := w.prune(2); !strings.HasPrefix(name, "packs/") {
					wantError(t, err, errors.KindCorrupt, "is removed")
				}
				if !slices.Equal(packs, w.stored.Names("packs/")) {
					t.Error("packs were removed")
				}
				w.wantRecovery()
			})
		}
	}
}

func TestPruneReadsTheNewestBack(t *testing.T) {
	w := history(t)
	for _, p := range w.newest().Packs {
		if !p.Twice {
			w := w.fork(t)
			w.spoil(p.Stored().Name.String(), "flipped")
			wantError(t, w.prune(1), errors.KindCorrupt, "nothing is removed")
			if roots := w.stored.Names("roots/"); len(roots) != 4 {
				t.Fatalf("roots: %v", roots)
			}
			w.wantRecovery()
		}
	}
}

func TestFullTarget(t *testing.T) {
	w := history(t)
	w.stored.Capacity = w.stored.Bytes() + 4<<10
	_, err := w.tryBackup()
	wantError(t, err, errors.KindNoSpace, "Earlier backups are intact")
	must(t, w.stored.Put(ctx, "packs/foreign.tmp", nil))
	w.stored.Capacity = w.stored.Bytes()
	must(t, w.prune(1))
	w.wantWhole(1)
	if len(w.stored.Names("roots/")) != 2 || len(w.stored.Names("ballast")) != 1 || len(w.stored.Names("packs/fo")) != 1 {
		t.Fatalf("after the prune: %v", w.stored.Names(""))
	}
}

func TestAFullTargetGetsAdviceThatHelps(t *testing.T) {
	w := newWorld(t)
	w.entropy = 4096
	for _, advice := range []string{"larger target", "larger target", "--keep 1", "--keep 1", "--keep 2"} {
		w.write(5, 0, 10)
		w.stored.Capacity = w.stored.Bytes() + 4<<10
		_, err := w.tryBackup()
		wantError(t, err, errors.KindNoSpace, advice)
		w.stored.Capacity = 0
		expect.Value(w.tryBackup())
	}
}

func TestVanishedTargetIsNoDamage(t *testing.T) {
	w := history(t)
	eachCall(t, w, func(w *world, reached func(string, string) bool) {
		process := w.hooked(func(method, name string, call func() error) error {
			if reached(method, name) {
				*w.stored = targettest.Memory{}
			}
			return call()
		})
		if _, err := process.restore(w.newest()); w.stored.Bytes() == 0 {
			wantError(w, err, errors.KindNoDevice, "is gone")
		}
	})
}
