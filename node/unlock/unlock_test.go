package unlock

import (
	"bytes"
	"context"
	stderrors "errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/client/enrol"
	"dfs/internal/net/transport"
)

func TestMembers(t *testing.T) {
	disk := newDisk(t)
	for name, test := range map[string]func(*site){
		"only the owner gets a secret": testStrangers,
		"certificates do not count":    testCertificates,
		"damage is repaired":           testDamage,
		"a roster that is not durable": testUnsavedRoster,
		"an owner that cannot write":   testUnwritableOwner,
		"no wrap goes back":            testUnsavedRecoveryKey,
		"a node that is no member":     testAbandonedJoin,
		"a store that became admitted": testAdmittedSuccessor,
		"state":                        testState,
		"running":                      testRunning,
	} {
		t.Run(name, func(t *testing.T) { test(newSite(t, disk, false)) })
	}
}

// secretFor asks holder for the secret of owner's wrap, with any credentials.
func secretFor(t *testing.T, creds *pki.Credentials, holder, owner *box) string {
	conn, err := transport.DialUnlock(t.Context(), creds, holder.addr)
	must(t, err)
	defer func() {
		_ = conn.Close()
		<-holder.served
	}()
	wrapped := owner.store.RecipientOf(owner.roster.Load().Named(holder.name).Key)
	if _, err := trade(conn, greeting{Encrypted: true, Locked: true, Wrapped: wrapped}); err != nil {
		return ""
	}
	got, _ := trade(conn, reply{})
	return got.Secret
}

func testStrangers(s *site) {
	t := s.t
	ca, err := pki.LoadCA(s.c.creds.Dir())
	must(t, err)
	otherCA, err := pki.NewCA()
	must(t, err)
	asB := pki.Identity{Name: "b", Node: "b", Role: pki.RoleNode}
	askers := map[string]*pki.Credentials{"another member": s.c.creds}
	askers["a stranger"], err = otherCA.NewCredentials(asB)
	must(t, err)
	askers["a holder of the CA's key"], err = ca.NewCredentials(asB)
	must(t, err)
	askers["the owner's admin"], err = pki.LoadCredentials(enrol.AdminDir(s.b.creds.Dir()))
	must(t, err)
	for name, creds := range askers {
		if secretFor(t, creds, s.a, s.b) != "" {
			t.Errorf("%s got the secret", name)
		}
	}
	if secretFor(t, s.b.creds, s.a, s.b) == "" {
		t.Fatal("the owner got no secret")
	}
	s.reboot() // a locked holder deletes nothing, so only its check of the roster refuses
	enrolled := s.a.roster.Load()
	for _, role := range []pki.Role{pki.RoleAdmin, pki.RoleMount, pki.RoleStorage, pki.RoleShare, pki.RoleClient, pki.RoleMonitor} {
		changed := enrolled.Clone()
		changed.Named("b").Role = role
		s.a.roster.Store(changed)
		if secretFor(t, s.b.creds, s.a, s.b) != "" {
			t.Errorf("the role %s got the secret", role)
		}
	}
}

// testCertificates gives a a certificate that is not valid yet, as in 1970, and b an expired one of a later CA.
func testCertificates(s *site) {
	ca, err := pki.LoadCA(s.a.creds.Dir())
	must(s.t, err)
	next, err := ca.Successor()
	must(s.t, err)
	renew := func(b *box, ca *pki.CA, years int) {
		m := b.creds.Material()
		m.Certificate, err = ca.Issue(b.creds.Identity(), m.Key.Public(), pki.IssueOptions{Now: time.Now().AddDate(years, 0, 0)})
		must(s.t, err)
		m.CAs = append(m.CAs[:0:0], ca.Certificate())
		must(s.t, b.creds.Replace(m))
	}
	renew(s.a, ca, 50)
	renew(s.b, next, -5)
	s.pairsUnlock(s.a, s.b)
}

func flipBit(path string) error {
	content, err := os.ReadFile(path)
	content[len(content)/2] ^= 1
	return stderrors.Join(err, os.WriteFile(path, content, 0o600))
}

func testDamage(s *site) {
	files := []string{filepath.Join(s.b.creds.Dir(), secretsFile),
		filepath.Join(s.a.store.Path, "wraps", s.a.roster.Load().Named("b").Key),
		filepath.Join(s.a.store.Path, "wraps", vault.RecoveryWrap)}
	for _, file := range files {
		for _, damage := range []func(string) error{os.Remove, flipBit} {
			must(s.t, damage(file))
			s.reboot()
			meetAll(s.boxes()...)
			s.wantLocked(false, "without "+file, s.boxes()...)
			meetAll(s.boxes()...)
			s.pairsUnlock(s.boxes()...)
			if !s.a.opensWith(vault.RecoveryWrap, s.recovery) {
				s.t.Fatal("the wrap for the recovery key was not replaced")
			}
		}
	}
}

func testUnsavedRoster(s *site) {
	secrets := filepath.Join(s.a.creds.Dir(), secretsFile)
	must(s.t, os.Remove(secrets))
	s.a.Attach(func() (*roster.Roster, error) { return s.a.roster.Load(), stderrors.New("the disk is full") })
	s.a.meets(s.b)
	if _, err := os.Stat(secrets); err == nil {
		s.t.Error("a secret rests on a roster that a crash may lose")
	}
}

// testUnwritableOwner has a holder that meets an owner again before that has stored its new wrap.
func testUnwritableOwner(s *site) {
	s.change([]*box{s.b}, s.setManual)
	_, err := s.b.keepFiles()
	must(s.t, err)
	s.b.opt.Store.BeforeChange = func() error { return stderrors.New("the disk is full") }
	s.change([]*box{s.a, s.b}, s.setManual)
	s.reboot()
	s.a.meets(s.b)
	s.wantLocked(false, "with its old wrap", s.b)
}

// After a restart, the stored roster would bring back the old key, which the operator may have thrown away by then.
func testUnsavedRecoveryKey(s *site) {
	next := s.a.roster.Load().Clone()
	next.Encryption = &roster.Encryption{Recovery: newIdentity(s.t).Recipient().String()}
	s.a.Attach(func() (*roster.Roster, error) { return next, stderrors.New("the disk is full") })
	s.a.meets(s.b)
	state, err := s.a.State()
	must(s.t, err)
	if state.Recovery != s.recovery.Recipient().String() || !strings.Contains(state.Problem, roster.File) {
		s.t.Errorf("the wrap is ahead of the stored roster, or nothing says why it is old: %v", state)
	}
}

// A node that has enrolled but was never added gets no newer roster. So it would keep its secrets outside in manual mode.
func testAbandonedJoin(s *site) {
	s.change(s.boxes(), func(r *roster.Roster) { r.Named("c").Member = false })
	key := s.a.roster.Load().Named("c").Key
	must(s.t, s.a.store.RemoveWrap(key))
	s.c.meets(s.a)
	if s.a.store.RecipientOf(key) != "" {
		s.t.Error("a node that is no member can unlock a member")
	}
}

func testAdmittedSuccessor(s *site) {
	must(s.t, os.RemoveAll(s.c.store.Inner()))
	must(s.t, s.c.store.Admit())
	s.change(s.boxes(), s.setManual)
	state, err := s.a.State()
	must(s.t, err)
	if len(state.Awaits) > 0 {
		s.t.Errorf("the change of mode waits for %v", state.Awaits)
	}
}

func testState(s *site) {
	s.pairsUnlock(s.a, s.b)
	s.change([]*box{s.a, s.b}, s.setManual)
	state, err := s.a.State()
	must(s.t, err)
	isRight := slices.Equal(state.UnlockedBy, []string{"b", "c"}) && slices.Equal(state.Awaits, []string{"c"}) &&
		state.Passphrase && len(state.Handouts) == 1 && state.Handouts[0].Member == "b" && state.Problem == ""
	if !isRight {
		s.t.Errorf("while c is down, the state is %v", state)
	}
}

// testRunning has a locked member that knows no address, and one that knows only its new address.
func testRunning(s *site) {
	t := s.t
	s.reboot()
	port, err := transport.Listen("127.0.0.1:0")
	must(t, err)
	moved := port.Addr().String()
	must(t, port.Close())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	awaited := make(chan error)
	go func() { awaited <- s.a.Await(ctx, moved) }()
	for err := error(nil); !stderrors.Is(err, transport.ErrLocked); time.Sleep(time.Millisecond) {
		must(t, ctx.Err())
		_, err = transport.Dialer(s.c.creds)(ctx, moved)
	}
	s.b.opt.Addresses = func() []string { return []string{moved} }
	go func() {
		s.b.Run(ctx)
		awaited <- nil
	}()
	must(t, <-awaited)
	select {
	case <-s.b.unlocked:
	case <-ctx.Done():
	}
	cancel()
	must(t, <-awaited)
	s.wantLocked(false, "after their meeting", s.a, s.b)
}

func FuzzDecoders(f *testing.F) {
	secrets, err := jsonfile.Encode(secretsMagic, secretsVersion, []secret{{Identity: newIdentity(f).String()}})
	must(f, err)
	f.Add(secrets)
	frame, err := jsonfile.Encode(messageMagic, messageVersion, greeting{Locked: true})
	must(f, err)
	f.Add(append([]byte{0, byte(len(frame))}, frame...))
	f.Fuzz(func(t *testing.T, content []byte) {
		_, _ = receive[greeting](bytes.NewReader(content))
		_, _ = receive[reply](bytes.NewReader(content))
		secrets, _ := decodeSecrets(content, outside)
		if slices.ContainsFunc(secrets, func(s secret) bool { return s.recipient == "" }) {
			t.Error("a secret has no recipient, so it would fit an owner without a wrap")
		}
	})
}
