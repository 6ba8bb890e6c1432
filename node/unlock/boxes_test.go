package unlock

import (
	"context"
	"crypto/tls"
	stderrors "errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"filippo.io/age"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/client/enrol"
	"dfs/internal/net/transport"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

var must = expect.NoError

func newIdentity(t testing.TB) *age.X25519Identity {
	identity, err := age.GenerateX25519Identity()
	must(t, err)
	return identity
}

// newDisk needs no flushes, because a cut comes between two steps.
func newDisk(t *testing.T) string {
	disk, _ := smalldisk.Encryptable(t, "32M")
	smalldisk.Run(t, "mount", "-o", "remount,nobarrier", disk)
	return disk
}

// power lasts for a number of durable steps, on all boxes together.
type power struct{ stepsLeft atomic.Int64 }

const forever = 1 << 40

func (p *power) step() error {
	if p.stepsLeft.Add(-1) < 0 {
		return stderrors.New("the power is cut")
	}
	return nil
}

func (p *power) isCut() bool { return p.stepsLeft.Load() < 0 }

// box is a member without a replica. The test decides when it meets another.
type box struct {
	*Unlocker
	t          *testing.T
	name, addr string
	store      vault.Dir
	creds      *pki.Credentials
	roster     atomic.Pointer[roster.Roster]
	served     chan struct{}
}

// site is three boxes whose wraps and secrets are complete.
type site struct {
	t                    *testing.T
	a, b, c              *box
	power                power
	recovery, passphrase *age.X25519Identity
}

func (s *site) boxes() []*box { return []*box{s.a, s.b, s.c} }

// newSite makes the boxes in a directory that can be encrypted.
func newSite(t *testing.T, disk string, manual bool) *site {
	s := &site{t: t, recovery: newIdentity(t), passphrase: newIdentity(t)}
	s.power.stepsLeft.Store(forever)
	top, err := os.MkdirTemp(disk, "")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(top)) })
	_, err = enrol.Found(map[string]string{"a": top + "/a", "b": top + "/b", "c": top + "/c"}, nil)
	must(t, err)
	s.a, s.b, s.c = s.newBox(top, "a"), s.newBox(top, "b"), s.newBox(top, "c")
	s.change(s.boxes(), func(r *roster.Roster) {
		r.Encryption = &roster.Encryption{Recovery: s.recovery.Recipient().String()}
		for _, b := range s.boxes() {
			r.Named(b.name).Member = true
		}
		if manual {
			s.setManual(r)
		}
	})
	return s
}

func (s *site) setManual(r *roster.Roster) {
	r.Encryption.Manual = true
	r.Encryption.Passphrase, r.Encryption.PassphraseIdentity = s.passphrase.Recipient().String(), []byte("unused")
}

func (s *site) newBox(top, name string) *box {
	t := s.t
	b := &box{t: t, name: name, served: make(chan struct{}, 1),
		store: vault.Dir{Path: filepath.Join(top, name+"-data"), Files: vault.Files{BeforeChange: s.power.step}}}
	var err error
	b.creds, err = pki.LoadCredentials(filepath.Join(top, name))
	must(t, err)
	must(t, os.Mkdir(b.store.Path, 0o700))
	must(t, b.store.Create(s.recovery.Recipient().String(), func(string, fscrypt.Key) error { return nil }))
	b.boot()
	port, err := transport.Listen("127.0.0.1:0")
	must(t, err)
	b.addr = port.Addr().String()
	guard := transport.NewGuard(b.creds, transport.RefuseAsLocked, b.opt.Log)
	listener := guard.Listen(port, transport.ListenOptions{Unlock: func(conn *tls.Conn) {
		b.Serve(conn)
		b.served <- struct{}{}
	}})
	go func() { _, _ = listener.Accept() }()
	t.Cleanup(func() {
		must(t, listener.Close())
		guard.Close()
	})
	return b
}

// boot starts the box's process anew. Its node runs once the store is unlocked.
func (b *box) boot() {
	var err error
	b.Unlocker, err = New(Options{Store: b.store, Credentials: b.creds, Log: slog.New(slog.DiscardHandler)})
	must(b.t, err)
	b.roster.Store(b.stored)
	b.Attach(func() (*roster.Roster, error) { return b.roster.Load(), nil })
}

func (b *box) isLocked() bool {
	state, err := b.store.State()
	must(b.t, err)
	return state == vault.Locked
}

// meets returns when both sides have finished.
func (b *box) meets(other *box) {
	b.call(context.Background(), other.addr)
	<-other.served
}

// opensWith is dfs unlock. It reports whether the box has a wrap for that identity.
func (b *box) opensWith(wrap string, identity *age.X25519Identity) bool {
	key, err := b.store.Unwrap(wrap, identity)
	return err == nil && b.store.Unlock(key) == nil
}

// meetAll lets each pair meet once.
func meetAll(boxes ...*box) {
	for i, b := range boxes {
		for _, other := range boxes[:i] {
			b.meets(other)
		}
	}
}

// change gives one box after the other a new roster, with meetings in between. A cut ends it.
func (s *site) change(boxes []*box, edit func(*roster.Roster)) {
	for _, b := range boxes {
		next := b.roster.Load().Clone()
		next.Sequence++
		if next.Encryption != nil {
			next.Encryption = new(*next.Encryption)
		}
		edit(next)
		if s.power.step() != nil {
			return
		}
		must(s.t, next.Save(b.creds.Dir()))
		b.roster.Store(next)
		meetAll(boxes...)
	}
	meetAll(boxes...)
}

// reboot takes every key from the kernel, and brings the power back.
func (s *site) reboot() {
	s.power.stepsLeft.Store(forever)
	for _, b := range s.boxes() {
		if !b.isLocked() {
			id, err := b.store.ID()
			must(s.t, err)
			must(s.t, fscrypt.RemoveKey(b.store.Path, id))
		}
		b.boot()
	}
}

func (s *site) wantLocked(isLocked bool, when string, boxes ...*box) {
	s.t.Helper()
	for _, b := range boxes {
		if b.isLocked() != isLocked {
			s.t.Fatalf("%s: %s is locked: %t", when, b.name, !isLocked)
		}
	}
}

// pairsUnlock is rule 2 for peers. A locked box changes no file, so the pairs do not help each other.
func (s *site) pairsUnlock(boxes ...*box) {
	s.t.Helper()
	for i, b := range boxes {
		for _, other := range boxes[:i] {
			s.reboot()
			b.meets(other)
			s.wantLocked(false, b.name+" has met "+other.name, b, other)
		}
	}
}

// eachOpensAll is rule 2 for manual. A box that has not heard of the passphrase needs the recovery key.
func (s *site) eachOpensAll() {
	s.t.Helper()
	for _, first := range s.boxes() {
		s.reboot()
		if !first.opensWith(vault.PassphraseWrap, s.passphrase) && !first.opensWith(vault.RecoveryWrap, s.recovery) {
			s.t.Fatalf("nothing opens %s", first.name)
		}
		for _, other := range s.boxes() {
			if other != first {
				other.meets(first)
			}
		}
		s.wantLocked(false, "after dfs unlock on "+first.name, s.boxes()...)
	}
}
