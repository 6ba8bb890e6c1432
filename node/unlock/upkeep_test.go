package unlock

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
)

func TestUpkeep(t *testing.T) {
	disk := newDisk(t)
	for name, test := range map[string]func(*site){
		"a roster without the passphrase":    testEarlierPassphrase,
		"an unfinished replacement":          testUnfinishedReplacement,
		"a former member as the last way":    testFormerMemberAsLastWay,
		"a damaged passphrase wrap":          testDamagedPassphraseWrap,
		"damaged secrets in the store":       testDamagedSecretsInside,
		"secrets that cannot be read":        testUnreadableSecrets,
		"an older roster":                    testOlderRoster,
		"a wrap from a clock that ran ahead": testWrapAheadOfTheClock,
		"an unconfirmed roster":              testUnconfirmedRoster,
	} {
		t.Run(name, func(t *testing.T) { test(newSite(t, disk, false)) })
	}
}

func (b *box) reportedProblem() string {
	state, err := b.State()
	must(b.t, err)
	return state.Problem
}

// The roster may be new, or an old copy whose recovery key nobody has any more.
func testEarlierPassphrase(s *site) {
	s.change(s.boxes(), s.setManual)
	recovery := newIdentity(s.t).Recipient().String()
	s.change(s.boxes(), func(r *roster.Roster) { r.Encryption = &roster.Encryption{Recovery: recovery} })
	if problem := s.a.reportedProblem(); !strings.Contains(problem, "earlier passphrase") {
		s.t.Errorf("nothing reports the earlier passphrase: %q", problem)
	}
	old := s.passphrase
	if !s.a.opensWith(vault.PassphraseWrap, old) {
		s.t.Error("the store has lost what may be its last way to unlock")
	}
	s.passphrase = newIdentity(s.t)
	s.change(s.boxes(), s.setManual)
	if problem := s.a.reportedProblem(); problem != "" || s.a.opensWith(vault.PassphraseWrap, old) {
		s.t.Errorf("a new passphrase has not replaced the earlier one: %q", problem)
	}
}

// dfs join --replace has removed c, which keeps its key and its secrets, but gets no newer roster.
func testUnfinishedReplacement(s *site) {
	members := []*box{s.a, s.b}
	s.change(members, func(r *roster.Roster) { r.Named("c").Member = false })
	if state, err := s.a.State(); !slices.Equal(state.GetNonMembers(), []string{"c"}) {
		s.t.Errorf("nothing says that a still unlocks c: %v, %v", state, err)
	}
	s.pairsUnlock(s.a, s.c)
	s.a.meets(s.b)
	s.change(members, s.setManual)
	s.reboot()
	meetAll(s.boxes()...)
	s.wantLocked(true, "in manual mode", members...)

	s.a.opensWith(vault.PassphraseWrap, s.passphrase)
	meetAll(s.boxes()...)
	s.change(s.boxes(), func(r *roster.Roster) {
		s.setManual(r)
		r.Named("c").Member = true
	})
	s.eachOpensAll()
}

func testFormerMemberAsLastWay(s *site) {
	must(s.t, os.Mkdir(filepath.Join(s.a.store.Path, "wraps", vault.PassphraseWrap), 0o700)) // blocks the write
	s.change([]*box{s.a, s.b}, func(r *roster.Roster) {
		s.setManual(r)
		r.Named("c").Member = false
	})
	s.pairsUnlock(s.a, s.c)
}

func testDamagedPassphraseWrap(s *site) {
	s.change(s.boxes(), s.setManual)
	for _, damage := range []func(string) error{os.Remove, flipBit} {
		must(s.t, damage(filepath.Join(s.a.store.Path, "wraps", vault.PassphraseWrap)))
		s.reboot()
		if s.a.opensWith(vault.PassphraseWrap, s.passphrase) || !s.b.opensWith(vault.PassphraseWrap, s.passphrase) {
			s.t.Fatal("the passphrase should open b, and not a")
		}
		meetAll(s.boxes()...)
		s.reboot()
		if !s.a.opensWith(vault.PassphraseWrap, s.passphrase) {
			s.t.Fatal("the wrap for the passphrase was not replaced")
		}
	}
}

func testDamagedSecretsInside(s *site) {
	s.change(s.boxes(), s.setManual)
	for _, damage := range []func(string) error{os.Remove, flipBit} {
		must(s.t, damage(filepath.Join(s.a.store.Inner(), secretsFile)))
		meetAll(s.boxes()...)
		s.reboot()
		meetAll(s.boxes()...)
		s.wantLocked(true, "after the repair", s.boxes()...)
		s.eachOpensAll()
	}
}

// A read error may pass, and c, which is off meanwhile, then needs its secret.
func testUnreadableSecrets(s *site) {
	path := filepath.Join(s.a.creds.Dir(), secretsFile)
	must(s.t, os.Rename(path, path+".intact"))
	must(s.t, os.Symlink(secretsFile, path)) // a read fails with ELOOP
	s.a.meets(s.b)
	if problem := s.a.reportedProblem(); !strings.Contains(problem, path) {
		s.t.Errorf("nothing names the file: %q", problem)
	}
	if _, err := os.Readlink(path); err != nil {
		s.t.Errorf("the file was replaced: %v", err)
	}
	must(s.t, os.Rename(path+".intact", path))
	s.pairsUnlock(s.boxes()...)
}

// The settings have no dates, as with a leader of release 0.5.
func testOlderRoster(s *site) {
	s.change(s.boxes(), s.setManual)
	older := s.a.roster.Load()
	s.recovery, s.passphrase = newIdentity(s.t), newIdentity(s.t)
	s.change(s.boxes(), func(r *roster.Roster) {
		s.setManual(r)
		r.Encryption.Recovery = s.recovery.Recipient().String()
	})
	must(s.t, older.Save(s.a.creds.Dir()))
	s.a.boot()
	s.a.meets(s.b)
	if !s.a.opensWith(vault.RecoveryWrap, s.recovery) || !s.a.opensWith(vault.PassphraseWrap, s.passphrase) {
		s.t.Error("a wrap has gone back")
	}
	if problem := s.a.reportedProblem(); !strings.Contains(problem, "--new-recovery-key") {
		s.t.Errorf("nothing reports the older key: %q", problem)
	}
}

// The old copy has keys that a's wraps do not remember, as with wraps of release 0.5. It lacks c, and the manual mode.
func testUnconfirmedRoster(s *site) {
	s.change(s.boxes(), s.setManual)
	old := s.a.roster.Load().Clone()
	old.Remove("c")
	old.Encryption = &roster.Encryption{Recovery: newIdentity(s.t).Recipient().String()}
	wraps := s.a.store.WrapNames()
	s.a.Attach(func() (*roster.Roster, error) { return old, ErrUnconfirmed })
	s.a.meets(s.b)
	if problem := s.a.reportedProblem(); problem != "" || !slices.Equal(wraps, s.a.store.WrapNames()) {
		s.t.Errorf("a wrap is gone, or there is a problem: %q", problem)
	}
	if !s.a.opensWith(vault.RecoveryWrap, s.recovery) {
		s.t.Error("the wrap has gone back")
	}
	s.reboot()
	meetAll(s.boxes()...)
	s.wantLocked(true, "in manual mode", s.boxes()...)
	s.eachOpensAll()
}

func testWrapAheadOfTheClock(s *site) {
	setKey := func(date time.Time) {
		s.recovery = newIdentity(s.t)
		s.change([]*box{s.a}, func(r *roster.Roster) {
			r.Encryption = new(roster.Encryption) // as after dfs init
			r.Encryption.SetRecovery(s.recovery.Recipient().String(), date)
		})
		s.a.meets(s.b)
	}
	setKey(time.Now().AddDate(50, 0, 0))
	old := s.recovery
	setKey(time.Now())
	state, err := s.a.State()
	must(s.t, err)
	if !s.a.opensWith(vault.RecoveryWrap, old) || !strings.Contains(state.Problem, "keep both") {
		s.t.Errorf("the old key is gone, or nothing says to keep it: %q", state.Problem)
	}
	setKey(time.Unix(0, state.RecoveryDate+1))
	if !s.a.opensWith(vault.RecoveryWrap, s.recovery) {
		s.t.Error("the store refuses a key that is later than the date that it reports")
	}
}
