package unlock

import (
	"cmp"
	"context"
	"crypto/tls"
	"slices"
	"time"

	"filippo.io/age"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/vault"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/net/transport"
)

// meetingWait bounds the dial, and then the meeting.
const meetingWait = 5 * time.Second

// meeting is one side of a meeting; see the package comment.
type meeting struct {
	*Unlocker
	situation
	peerKey, peer, address string
	problem                error // with this member's own files
}

// Serve takes part in a meeting that another node has begun. It is a transport.ListenOptions.Unlock.
func (u *Unlocker) Serve(conn *tls.Conn) {
	if err := u.meet(conn); errors.Is(err, errors.KindPermission) {
		u.refusals.Warn(u.opt.Log, "refused to unlock", "from", conn.RemoteAddr().String(), "cause", err)
	}
}

// call begins a meeting, and reports whether it has collided with another.
func (u *Unlocker) call(ctx context.Context, addr string) (collided bool) {
	dialing, cancel := context.WithTimeout(ctx, meetingWait)
	defer cancel()
	conn, err := transport.DialUnlock(dialing, u.opt.Credentials, addr)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }() // the meeting has had its outcome
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	err = u.meet(conn)
	if err != nil {
		u.opt.Log.Debug("a meeting for unlocking has failed", "with", addr, "error", err)
	}
	return errors.Is(err, errors.KindBusy)
}

// meet fails with KindBusy if the two members are meeting already.
func (u *Unlocker) meet(conn *tls.Conn) error {
	m, err := u.admit(conn)
	if err != nil {
		return err
	}
	own, isFree := m.begin()
	if !isFree {
		return errors.New(errors.KindBusy, "another meeting with %s is under way", m.peer)
	}
	defer m.end()
	if err := conn.SetDeadline(time.Now().Add(meetingWait)); err != nil {
		return err
	}
	greeted, err := trade(conn, own)
	if err != nil {
		return err
	}
	received, err := trade(conn, m.replyTo(greeted))
	if err == nil {
		m.take(received)
	}
	return err
}

// admit accepts only the enrolled key of another node. A certificate proves nothing, since each box has the CA's key.
func (u *Unlocker) admit(conn *tls.Conn) (*meeting, error) {
	key, hasKey := transport.KeyOf(conn)
	if key == pki.FingerprintOf(u.opt.Credentials.Material().Certificate) {
		return nil, errors.New(errors.KindInvalid, "that is this node")
	}
	u.mu.Lock()
	s, err := u.observe()
	u.mu.Unlock()
	if err != nil {
		return nil, err
	}
	peer := nodeWithKey(s.roster, key.String())
	if !hasKey || peer == "" {
		return nil, errors.New(errors.KindPermission, "its key is not enrolled as a node")
	}
	if s, err = u.keepFiles(); err != nil { // the greeting describes the wraps
		return nil, err
	}
	return &meeting{Unlocker: u, situation: s, peerKey: key.String(), peer: peer, address: conn.RemoteAddr().String()}, nil
}

func (m *meeting) begin() (_ greeting, isFree bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.meeting[m.peerKey] {
		return greeting{}, false
	}
	m.meeting[m.peerKey] = true
	return greeting{Encrypted: m.store.IsEncrypted(), Locked: m.store == vault.Locked,
		Wrapped: m.opt.Store.RecipientOf(m.peerKey), Passphrase: m.opt.Store.RecipientOf(vault.PassphraseWrap)}, true
}

func (m *meeting) end() {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.meeting, m.peerKey)
	m.noteProblem(m.peerKey, m.problem)
}

// replyTo is the holder's part.
func (m *meeting) replyTo(g greeting) (r reply) {
	m.mu.Lock()
	defer m.mu.Unlock()
	secrets, err := m.secretsOf(m.situation, m.peerKey)
	if g.Locked {
		if i := slices.IndexFunc(secrets, func(s secret) bool { return s.recipient == g.Wrapped }); i >= 0 {
			m.noteHandout(m.peer, m.address)
			r.Secret = secrets[i].Identity
		}
		return r
	}
	switch {
	case !m.mayAdd:
		return r
	case err != nil:
	case g.Encrypted:
		r.Recipient, err = m.renewSecrets(secrets, g)
	default: // secrets of the owner's earlier store must not hold up a change of mode
		err = m.deleteSecrets(func(s secret) bool { return s.Owner == m.peerKey && s.place != placeFor(m.situation) })
	}
	m.problem = err
	return r
}

// renewSecrets returns the recipient that the owner should use, or "".
func (m *meeting) renewSecrets(secrets []secret, g greeting) (recipient string, _ error) {
	var newest secret
	if len(secrets) > 0 {
		newest = secrets[len(secrets)-1]
	}
	wanted := placeFor(m.situation)
	movesInside := len(secrets) > 0 && newest.place == outside && wanted == inside
	switch {
	case movesInside && g.Passphrase != m.roster.Encryption.Passphrase: // only the recovery key could open the owner
		return newest.recipient, nil
	case len(secrets) == 0 || newest.place != wanted:
		return m.addSecret(wanted, m.peerKey, newest.Serial+1)
	case g.Wrapped != newest.recipient:
		return newest.recipient, nil
	}
	return newest.recipient, m.deleteSecrets(func(s secret) bool { return s.Owner == m.peerKey && s != newest })
}

// take is the owner's part.
func (m *meeting) take(r reply) {
	m.mu.Lock()
	defer m.mu.Unlock()
	isMember := m.roster.Named(m.peer).Member // another node gets no roster, and so would miss a change to manual
	switch {
	case r.Secret != "" && m.store == vault.Locked:
		if err := m.unlockWith(r.Secret); err != nil {
			m.problem = errors.New(errors.KindOf(err), "the secret from %s does not unlock the store: %w", m.peer, err)
		}
	case r.Recipient != "" && m.store == vault.Unlocked && m.mayAdd && isMember:
		m.problem = cmp.Or(m.keepMemberWrap(m.peerKey, m.peer, r.Recipient), m.problem)
	}
}

func (m *meeting) unlockWith(secret string) error {
	identity, err := age.ParseX25519Identity(secret)
	if err != nil {
		return errors.New(errors.KindCorrupt, "it is no age key")
	}
	key, err := m.opt.Store.Unwrap(m.peerKey, identity)
	if err != nil {
		return err
	}
	if err := m.opt.Store.Unlock(key); err != nil {
		return err
	}
	m.opt.Log.Info("a member has unlocked the store", "member", m.peer)
	chans.Wake(m.unlocked)
	return nil
}
