package unlock

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"

	"filippo.io/age"

	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
)

// All functions of this file need Unlocker.mu.

const (
	secretsFile    = "unlock.json"
	secretsMagic   = "dfs-unlock-secrets"
	secretsVersion = 1
)

// place is where a holder keeps a secret.
type place int

const (
	outside place = iota // among the credentials
	inside               // in the store
)

func placeFor(s situation) place {
	if s.roster.Encryption.Manual {
		return inside
	}
	return outside
}

// secret opens one wrap of another member.
type secret struct {
	Owner    string `json:"owner"`  // the fingerprint of that member's key
	Serial   uint64 `json:"serial"` // higher for a newer secret of that owner
	Identity string `json:"identity"`

	recipient string
	place     place
}

// pathOf fails with vault.ErrLocked for the inside of a locked store.
func (u *Unlocker) pathOf(p place) (string, error) {
	if p == outside {
		return filepath.Join(u.opt.Credentials.Dir(), secretsFile), nil
	}
	dir, err := u.opt.Store.Data()
	return filepath.Join(dir, secretsFile), err
}

// readSecrets takes a damaged file for an empty one. The next meetings then replace its secrets. A read error is
// no damage: it may pass, and a member that is off still needs its secret.
func (u *Unlocker) readSecrets(p place) ([]secret, error) {
	path, err := u.pathOf(p)
	if err != nil {
		return nil, err
	}
	content, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	secrets, err := decodeSecrets(content, p)
	if errors.Is(err, errors.KindTooNew) {
		return nil, errors.New(errors.KindTooNew, "the file %s: %w", path, err)
	}
	return secrets, nil
}

func decodeSecrets(content []byte, p place) (secrets []secret, _ error) {
	if err := jsonfile.Decode(content, secretsMagic, secretsVersion, &secrets); err != nil {
		return nil, err
	}
	for i := range secrets {
		identity, err := age.ParseX25519Identity(secrets[i].Identity)
		if err != nil {
			return nil, errors.New(errors.KindCorrupt, "a secret is no age key")
		}
		secrets[i].recipient, secrets[i].place = identity.Recipient().String(), p
	}
	return secrets, nil
}

func (u *Unlocker) writeSecrets(p place, secrets []secret) error {
	path, err := u.pathOf(p)
	if err != nil {
		return err
	}
	if len(secrets) == 0 {
		return u.opt.Store.Remove(path)
	}
	content, err := jsonfile.Encode(secretsMagic, secretsVersion, secrets)
	if err != nil {
		return err
	}
	return u.opt.Store.Replace(path, content)
}

// secretsOf returns the secrets for an owner that this member can read, the newest last. With an error, it returns
// those of the other place.
func (u *Unlocker) secretsOf(s situation, owner string) ([]secret, error) {
	all, err := u.readSecrets(outside)
	if s.store != vault.Locked {
		more, insideErr := u.readSecrets(inside)
		all, err = append(all, more...), cmp.Or(err, insideErr)
	}
	all = slices.DeleteFunc(all, func(other secret) bool { return other.Owner != owner })
	slices.SortFunc(all, func(a, b secret) int { return cmp.Compare(a.Serial, b.Serial) })
	return all, err
}

func (u *Unlocker) addSecret(p place, owner string, serial uint64) (recipient string, _ error) {
	secrets, err := u.readSecrets(p)
	if err != nil {
		return "", err
	}
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return "", err
	}
	if err := u.writeSecrets(p, append(secrets, secret{Owner: owner, Serial: serial, Identity: identity.String()})); err != nil {
		return "", err
	}
	return identity.Recipient().String(), nil
}

func (u *Unlocker) deleteSecrets(isObsolete func(secret) bool) error {
	for _, p := range []place{outside, inside} {
		secrets, err := u.readSecrets(p)
		if err == nil && slices.ContainsFunc(secrets, isObsolete) {
			err = u.writeSecrets(p, slices.DeleteFunc(secrets, isObsolete))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
