package repo_test

import (
	"fmt"
	"slices"
	"testing"

	"dfs/backup/repo/format"
	"dfs/backup/repo/verify"
	"dfs/internal/base/errors"
	"dfs/internal/client/backupjob"
	"dfs/tests/support/expect"
)

// audited returns a job that has just made backup 2 in an audit. Backup 1 stays, and shares nothing with it.
// The repository counts as large, because its config is listed with 1 TiB.
func audited(t *testing.T) (_ *nightly, first *format.Root) {
	n := newNightly(t)
	n.meter.addSynthetic(format.Name{Kind: format.KindConfig}, 1<<40)
	n.task.Keep = backupjob.Retention{Yearly: 2}
	n.task.ReadBack = backupjob.ReadBackNew
	n.write(5, 0, 1)
	n.backup()
	first = n.newest()
	n.list = nil
	n.taken = n.taken.AddDate(1, 0, 0)
	expect.Value(n.night())
	return n, first
}

// rot changes a byte in every copy of an object.
func (w *world) rot(prefix string) {
	for _, name := range w.stored.Names(prefix) {
		w.spoil(name, "flipped")
	}
}

func TestBetweenAuditsAJobReadsOnlyWhatIsNew(t *testing.T) {
	n, _ := audited(t)
	for night := 1; night <= 30; night++ {
		old := slices.Concat(n.stored.Names("roots/"), n.stored.Names("index/"), n.stored.Names("packs/"))
		n.write(5, 0, 1)
		outcome := expect.Value(n.night())
		if backups := len(n.stored.Names("roots/")) / 2; !outcome.Whole || backups != 2+night%15 {
			t.Fatalf("night %d leaves %d backups: %+v", night, backups, outcome)
		}
		for name := range n.meter.reads {
			if night%15 != 0 && slices.Contains(old, name.String()) {
				t.Fatalf("night %d has read %s", night, name)
			}
		}
		if unread := n.verify(0).Read; unread > 0 {
			t.Fatalf("night %d has not read %d new bytes", night, unread)
		}
	}
	n.wantWhole(2)
}

func TestWhatBringsAnAuditForward(t *testing.T) {
	for name, event := range map[string]func(*nightly){
		"a user's request": func(n *nightly) { n.task.Requested = true },
		"new settings":     func(n *nightly) { n.task.ID = "other" },
		"a failure": func(n *nightly) {
			n.stored.Capacity = 1
			_, err := n.night()
			wantError(n, err, errors.KindNoSpace, "full")
			n.stored.Capacity = 0
		},
		"a repair": func(n *nightly) {
			n.spoil(n.stored.Names("roots/000001")[0], "flipped")
			n.verify(1)
		},
		"a warning": func(n *nightly) {
			n.dropManifest()
			if expect.Value(n.night()).Doubt == "" {
				n.Error("the manifest is lost unnoticed")
			}
			n.confirm()
		},
	} {
		t.Run(name, func(t *testing.T) {
			n, _ := audited(t)
			event(n)
			n.wantNumbers(fmt.Sprint("1", expect.Value(n.night()).Number))
		})
	}
}

func TestAFullTargetWaitsForNoAudit(t *testing.T) {
	n, _ := audited(t)
	n.entropy = 4096
	for night := range 4 {
		if night == 3 {
			n.stored.Capacity = n.stored.Bytes() + 20<<10
		}
		n.write(5, 0, 10)
		expect.Value(n.night())
	}
	n.wantNumbers("16")
	n.wantWhole(2)
}

func TestAnAuditFindsRotAndDeletesNothing(t *testing.T) {
	for _, object := range []string{"old root", "old index", "current index"} {
		t.Run(object, func(t *testing.T) {
			n, first := audited(t)
			n.rot(map[string]string{"old root": "roots/000001", "old index": first.Parts[0].Stored().Name.String(),
				"current index": n.newest().Parts[0].Stored().Name.String()}[object])
			for range 14 {
				expect.Value(n.night())
			}
			_, err := n.night()
			wantError(t, err, errors.KindCorrupt, "nothing is removed")
			if backups := len(n.stored.Names("roots/")) / 2; backups != 17 {
				t.Errorf("%d backups are left", backups)
			}
		})
	}
}

func TestAnOldBackupsMissingObjectIsFoundAtOnce(t *testing.T) {
	for _, object := range []string{"root", "index", "pack"} {
		n, first := audited(t)
		name := map[string]string{"root": "roots/000001", "index": first.Parts[0].Stored().Name.String(),
			"pack": first.Packs[0].Stored().Name.String()}[object]
		must(t, n.repo.Delete(ctx, n.stored.Names(name)))
		if outcome, err := n.night(); !below("1 of 3 backups have lost data")(outcome.Damage) {
			t.Errorf("without its %s: %+v, %v", object, outcome, err)
		}
	}
}

func TestUnreadRootsLeaveNoObjectWithoutItsTurn(t *testing.T) {
	for _, lostFindings := range []bool{false, true} {
		n, first := audited(t)
		n.rot(first.Packs[0].Stored().Name.String())
		if lostFindings {
			must(t, n.repo.Delete(ctx, n.stored.Names("checks/")))
		}
		result := expect.Value(verify.Run(ctx, n.repo, verify.Options{Fraction: 1, Since: n.backup().Root}))
		wantError(t, result.Backups[0].Err, errors.KindCorrupt, "backup 1 has lost")
	}
}

func TestAFindingThatOutlastsItsObjectIsNoDamage(t *testing.T) {
	n, _ := audited(t)
	v := expect.Value(n.repo.Inventory(ctx))
	v.Record(format.Name{Kind: format.KindPack, ID: 7}, false)
	must(t, v.SaveChecks(ctx))
	if outcome := expect.Value(n.night()); !outcome.Whole || outcome.Damage != "" {
		t.Errorf("%+v", outcome)
	}
}

// wantDamageFound requires a job that reads everything back to report damage within the 30 days of its cycle.
func (n *nightly) wantDamageFound() {
	n.Helper()
	n.task.ReadBack = backupjob.ReadBackAll
	for range 30 {
		if outcome, _ := n.night(); outcome.Damage != "" { // the night's prune may refuse to work
			return
		}
	}
	n.Fatal("no night has found the damage")
}

func TestAnOldPackThatNoListingShowsIsReadBack(t *testing.T) {
	n, first := audited(t)
	pack := first.Packs[0].Stored().Name.String()
	n.rot(pack)
	n.meter.Target = &unreliable{Target: n.stored, omits: below(pack)}
	n.wantDamageFound()
}

func TestAnOldPackWithoutAFindingIsReadBackBesideKnownDamage(t *testing.T) {
	n, first := audited(t)
	lost, other := first.Packs[0].Stored(), first.Packs[1].Stored()
	must(t, n.repo.Delete(ctx, n.stored.Names(lost.Name.String())))
	n.wantDamageFound()
	if outcome := expect.Value(n.night()); outcome.Damage != "" {
		t.Fatalf("the known damage is reported again: %s", outcome.Damage)
	}
	v := expect.Value(n.repo.Inventory(ctx))
	for _, name := range other.Copies() {
		v.Forget(name) // as after a repair by hand
	}
	must(t, v.SaveChecks(ctx))
	n.rot(other.Name.String())
	n.wantDamageFound()
}
