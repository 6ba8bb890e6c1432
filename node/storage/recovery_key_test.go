package storage_test

import (
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/node/storage"
)

func (r *encryptedRig) isWrappedFor(dir, recipient, when string) {
	r.Helper()
	if settle(); vault.At(dir).RecipientOf(vault.RecoveryWrap) != recipient {
		r.Fatalf("%s, the disk has the wrong recovery key", when)
	}
}

func TestWrapOfADiskNeverGoesBack(t *testing.T) {
	e := newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		a := r.startWith(r.options("a", e.dir))
		first := r.leader.recovery
		second := r.replaceRecoveryKey()
		r.isWrappedFor(e.dir, second, "after a change")
		a.Close()
		r.leader.change(func() { r.leader.recovery = first })
		r.start(a)
		r.isWrappedFor(e.dir, second, "with a leader that has missed the change")
	})
}

// The disk has seen a change of release 0.5, which the survivor has missed. So neither key has a date.
func TestDiskKeepsItsKeyAfterARecovery(t *testing.T) {
	e := newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		a := r.startWith(r.options("a", e.dir))
		own := r.leader.recovery
		r.leader.change(func() { r.leader.recovered = "survivor" })
		r.replaceRecoveryKey()
		r.isWrappedFor(e.dir, own, "after a recovery")
		if got := r.reports(a, healthOK, ""); got.Recovery != own {
			r.Errorf("the report is %v", got)
		}
		r.leader.change(func() { r.leader.made = math.MaxInt64 }) // the wrap's file has the real time
		r.isWrappedFor(e.dir, r.leader.recovery, "after a new key")
	})
}

func TestDiskIgnoresAKeyThatIsNamedForAMoment(t *testing.T) {
	e := newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		r.startWith(r.options("a", e.dir))
		own := r.leader.recovery
		r.replaceRecoveryKey()
		time.Sleep(2 * time.Second)
		r.Silent.Store(true)
		r.isWrappedFor(e.dir, own, "after a deposed leader")
		r.leader.change(func() { r.leader.recovery = own })
		r.Silent.Store(false)
		r.isWrappedFor(e.dir, own, "with the next leader")
	})
}

func TestDiskWhoseDataIsInLostAndFound(t *testing.T) {
	e := newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		a, segment := r.filled(e.dir)
		a.Close()
		inner, lost := vault.At(e.dir).Inner(), e.dir+"/lost+found/#12"
		r.ok(os.Rename(inner, lost))
		r.start(a)
		settle()
		if got := a.Reports()[0].Problem; !strings.Contains(got, "keep wraps") || !strings.Contains(got, lost) {
			r.Errorf("the problem is %q", got)
		}
		r.ok(os.Rename(e.dir+"/wraps", e.dir+"/lost+found/#13"))
		r.fails(storage.Check("", []string{e.dir}), errors.KindInvalid, "lost+found")
		r.ok(os.Rename(e.dir+"/lost+found/#13", e.dir+"/wraps"))
		r.ok(os.Rename(lost, inner))
		r.reports(a, healthOK, "")
		r.lacks(a, segment)
	})
}

func TestDiskReportsTheDateThatANewKeyNeeds(t *testing.T) {
	e := newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		const ahead = math.MaxInt64 / 2
		r.leader.made = ahead
		a := r.startWith(r.options("a", e.dir))
		r.isWrappedFor(e.dir, r.leader.recovery, "at the start")
		if got := r.reports(a, healthOK, "").RecoveryDate; got != ahead {
			r.Errorf("the disk reports the date %d", got)
		}
	})
}
