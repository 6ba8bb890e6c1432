package unlock

import (
	stderrors "errors"
	"maps"

	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
)

// keepFiles makes the wraps and secrets agree with the roster, as far as that needs no other member.
func (u *Unlocker) keepFiles() (situation, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	s, err := u.observe()
	if err != nil || !s.mayDelete {
		return s, err
	}
	isGone := func(key string) bool { return nodeWithKey(s.roster, key) == "" }
	maps.DeleteFunc(u.problems, func(key string, _ error) bool { return key != "" && isGone(key) })
	secretsErr := u.deleteSecrets(func(old secret) bool { return isGone(old.Owner) })
	u.noteProblem("", stderrors.Join(secretsErr, u.keepWraps(s)))
	return s, nil
}

// noteProblem needs mu.
func (u *Unlocker) noteProblem(key string, problem error) {
	if problem == nil {
		delete(u.problems, key)
		return
	}
	if u.problems[key] == nil {
		u.opt.Log.Error("cannot keep or use the keys that unlock the stores", "error", problem)
	}
	u.problems[key] = problem
}

func (u *Unlocker) keepWraps(s situation) error {
	if !s.store.IsEncrypted() {
		return nil
	}
	err := u.keepTypedWraps(s)
	// A node that is no member gets no roster, so its secrets stay outside in manual mode. Its wrap goes only once the
	// recovery key and the passphrase open the store.
	membersOnly := s.roster.Encryption.Manual && err == nil
	for _, name := range u.opt.Store.WrapNames() {
		isForMember := name != vault.RecoveryWrap && name != vault.PassphraseWrap
		holder := nodeWithKey(s.roster, name)
		isObsolete := holder == "" || membersOnly && !s.roster.Named(holder).Member
		if isForMember && isObsolete {
			err = stderrors.Join(err, u.opt.Store.RemoveWrap(name))
		}
	}
	return err
}

// keepTypedWraps keeps the wraps for what an operator types.
func (u *Unlocker) keepTypedWraps(s situation) error {
	if !s.mayAdd {
		return errors.New(errors.KindIO, "cannot update %s in %s (see the node's log)", roster.File, u.opt.Credentials.Dir())
	}
	settings := s.roster.Encryption
	err := u.advance(vault.RecoveryWrap, "the recovery key", "--new-recovery-key",
		vault.Recipient{Public: settings.Recovery, Made: settings.RecoveryMade})
	if settings.Passphrase != "" {
		to := vault.Recipient{Public: settings.Passphrase, Identity: settings.PassphraseIdentity}
		err = stderrors.Join(err, u.advance(vault.PassphraseWrap, "the passphrase", "--passphrase", to))
	}
	return err
}

// advance takes the flag of dfs encryption set that ends a refusal.
func (u *Unlocker) advance(name, forWhom, flag string, to vault.Recipient) error {
	changed, err := u.opt.Store.Advance(name, vault.Successor{Recipient: to})
	if stderrors.Is(err, vault.ErrNotNewer) {
		return errors.New(errors.KindOf(err), "%s: %w; keep both, and run: dfs encryption set %s", forWhom, err, flag)
	}
	if changed && err == nil {
		u.noteWrapped(forWhom)
	}
	return err
}

func (u *Unlocker) keepMemberWrap(key, member, recipient string) error {
	changed, err := u.opt.Store.KeepWrap(key, vault.Recipient{Public: recipient})
	if changed && err == nil {
		u.noteWrapped(member)
	}
	return err
}

func (u *Unlocker) noteWrapped(forWhom string) {
	u.opt.Log.Info("wrapped the store's key", "for", forWhom)
	u.rewrapped.Store(true)
}
