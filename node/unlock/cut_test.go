package unlock

import (
	"fmt"
	"os"
	"testing"

	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/tests/support/tier"
)

// keyChange is a change of keys.
type keyChange struct {
	wasManual bool
	// begin prepares a site. It returns the change of the roster, the check for each cut, and the check for the end.
	begin func(*site) (edit func(*roster.Roster), afterCut, afterEnd func())
	// isDown keeps box c from the change until the others have finished.
	isDown bool
}

var keyChanges = map[string]keyChange{
	"to manual":                {begin: toManual},
	"to manual, a member down": {begin: toManual, isDown: true},
	"to peers":                 {begin: toPeers, wasManual: true},
	"recovery key":             {begin: replaceRecoveryKey, isDown: true},
	"passphrase":               {begin: replacePassphrase, wasManual: true},
	"new member":               {begin: addMember},
	"removed member":           {begin: removeMember},
}

// TestCutAtEachStep cuts the power before each durable step of each change of keys.
func TestCutAtEachStep(t *testing.T) {
	tier.Long(t)
	disk := newDisk(t)
	for name, change := range keyChanges {
		t.Run(name, func(t *testing.T) {
			steps := int64(0)
			for wasCut := true; wasCut && !t.Failed(); steps++ {
				t.Run(fmt.Sprint(steps), func(t *testing.T) { wasCut = change.cutAfter(t, disk, steps) })
			}
			if steps < 5 {
				t.Errorf("the change has only %d steps", steps)
			}
		})
	}
}

func (c keyChange) cutAfter(t *testing.T, disk string, steps int64) (wasCut bool) {
	s := newSite(t, disk, c.wasManual)
	edit, afterCut, afterEnd := c.begin(s)
	running := s.boxes()
	if c.isDown {
		running = running[:2]
	}
	s.power.stepsLeft.Store(steps)
	s.change(running, edit)
	wasCut = s.power.isCut()
	afterCut()
	meetAll(s.boxes()...)
	s.change(s.boxes(), edit)
	afterEnd()
	return wasCut
}

func toManual(s *site) (edit func(*roster.Roster), afterCut, afterEnd func()) {
	afterCut = func() {
		s.reboot()
		meetAll(s.boxes()...)
		for _, b := range s.boxes() {
			if b.isLocked() && !b.opensWith(vault.PassphraseWrap, s.passphrase) {
				s.t.Fatalf("neither a member nor the passphrase opens %s", b.name)
			}
		}
		s.eachOpensAll()
	}
	return s.setManual, afterCut, func() {
		s.reboot()
		meetAll(s.boxes()...)
		s.wantLocked(true, "in manual mode", s.boxes()...)
		s.eachOpensAll()
	}
}

func toPeers(s *site) (edit func(*roster.Roster), afterCut, afterEnd func()) {
	return func(r *roster.Roster) { r.Encryption.Manual = false }, s.eachOpensAll, func() { s.pairsUnlock(s.boxes()...) }
}

func replaceRecoveryKey(s *site) (edit func(*roster.Roster), afterCut, afterEnd func()) {
	next := newIdentity(s.t)
	afterCut = func() {
		s.reboot()
		for _, b := range s.boxes() {
			if !b.opensWith(vault.RecoveryWrap, s.recovery) && !b.opensWith(vault.RecoveryWrap, next) {
				s.t.Fatalf("neither recovery key opens %s", b.name)
			}
		}
		s.pairsUnlock(s.boxes()...)
	}
	return func(r *roster.Roster) { r.Encryption.Recovery = next.Recipient().String() }, afterCut, func() {
		for _, b := range s.boxes() {
			if b.opensWith(vault.RecoveryWrap, s.recovery) || !b.opensWith(vault.RecoveryWrap, next) {
				s.t.Errorf("%s still has the old recovery key", b.name)
			}
		}
	}
}

func replacePassphrase(s *site) (edit func(*roster.Roster), afterCut, afterEnd func()) {
	old := s.passphrase
	s.passphrase = newIdentity(s.t)
	afterCut = func() {
		s.reboot()
		for _, b := range s.boxes() {
			if !b.opensWith(vault.PassphraseWrap, old) && !b.opensWith(vault.PassphraseWrap, s.passphrase) {
				s.t.Fatalf("neither passphrase opens %s", b.name)
			}
		}
		s.eachOpensAll()
	}
	return s.setManual, afterCut, func() {
		for _, b := range s.boxes() {
			if b.opensWith(vault.PassphraseWrap, old) || !b.opensWith(vault.PassphraseWrap, s.passphrase) {
				s.t.Errorf("%s still has the old passphrase", b.name)
			}
		}
	}
}

// addMember begins with a box c that has only its wrap for the recovery key, and that the others do not know.
func addMember(s *site) (edit func(*roster.Roster), afterCut, afterEnd func()) {
	all := s.a.roster.Load().Entries
	s.change([]*box{s.a, s.b}, func(r *roster.Roster) { r.Remove("c") })
	must(s.t, os.Remove(s.c.creds.Dir()+"/"+secretsFile))
	for _, name := range s.c.store.WrapNames() {
		if name != vault.RecoveryWrap {
			must(s.t, s.c.store.RemoveWrap(name))
		}
	}
	afterCut = func() {
		s.pairsUnlock(s.a, s.b)
		if !s.c.opensWith(vault.RecoveryWrap, s.recovery) {
			s.t.Fatal("the recovery key does not open the new member")
		}
	}
	return func(r *roster.Roster) { r.Entries = all }, afterCut, func() { s.pairsUnlock(s.boxes()...) }
}

// removeMember never tells box c.
func removeMember(s *site) (edit func(*roster.Roster), afterCut, afterEnd func()) {
	stolen, key := s.c.roster.Load(), s.a.roster.Load().Named("c").Key
	return func(r *roster.Roster) { r.Remove("c") }, func() { s.pairsUnlock(s.a, s.b) }, func() {
		s.pairsUnlock(s.a, s.b)
		must(s.t, stolen.Save(s.c.creds.Dir()))
		s.c.boot()
		meetAll(s.boxes()...)
		s.wantLocked(true, "after its removal", s.c)
		for _, b := range []*box{s.a, s.b} {
			secrets, err := b.secretsOf(situation{store: vault.Unlocked}, key)
			if len(secrets) > 0 || err != nil || b.store.RecipientOf(key) != "" {
				s.t.Errorf("%s keeps a secret or a wrap for the removed member (%v)", b.name, err)
			}
		}
	}
}
