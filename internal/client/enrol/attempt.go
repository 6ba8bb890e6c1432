package enrol

import (
	"crypto"
	"crypto/x509"
	"path/filepath"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
)

const (
	attemptFile    = "enrolment.json"
	attemptMagic   = "dfs-enrolment-attempt"
	attemptVersion = 1
	attemptRemedy  = "it holds only the keys of an unfinished enrolment, so delete it; you may then need a new token"
)

// attempt makes a repeated enrolment send the same keys, by which the cluster recognises it.
type attempt struct {
	Token string   `json:"token"`          // the hash
	Keys  [][]byte `json:"keys,omitempty"` // PKCS #8; none once the keys are in their key files
}

func saveAttempt(dir string, a attempt) error {
	data, err := jsonfile.Encode(attemptMagic, attemptVersion, a)
	if err != nil {
		return err
	}
	return pki.WriteSecret(filepath.Join(dir, attemptFile), data)
}

// keysFor returns the keys of an earlier attempt with t, or stores new ones. So an unwritable dir costs no use of t.
func keysFor(t token.Token, dir string) ([]crypto.Signer, error) {
	if err := makeDir(dir); err != nil {
		return nil, err
	}
	if keys, err := earlierKeys(t, dir); keys != nil || err != nil && !errors.Is(err, errors.KindNotExist) {
		return keys, err
	}
	keys, err := newKeys(t.Role)
	if err != nil {
		return nil, err
	}
	a := attempt{Token: t.Secret.Hash()}
	for _, key := range keys {
		der, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			return nil, err
		}
		a.Keys = append(a.Keys, der)
	}
	return keys, saveAttempt(dir, a)
}

// earlierKeys returns nil if the last attempt was with another token.
func earlierKeys(t token.Token, dir string) (keys []crypto.Signer, err error) {
	file := filepath.Join(dir, attemptFile)
	data, err := pki.ReadSecret(file)
	if err != nil {
		return nil, err
	}
	var a attempt
	if err := jsonfile.Decode(data, attemptMagic, attemptVersion, &a); err != nil {
		return nil, errors.New(errors.KindOf(err), "the file %s: %w; %s", file, err, attemptRemedy)
	}
	switch {
	case a.Token != t.Secret.Hash():
		return nil, nil
	case len(a.Keys) == 0:
		return storedKeys(t.Role, dir)
	}
	for _, der := range a.Keys {
		parsed, err := x509.ParsePKCS8PrivateKey(der)
		key, ok := parsed.(crypto.Signer)
		if err != nil || !ok {
			return nil, errors.New(errors.KindCorrupt, "the file %s has a damaged key; %s", file, attemptRemedy)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func storedKeys(role pki.Role, dir string) (keys []crypto.Signer, err error) {
	dirs := []string{dir}
	if role == pki.RoleNode {
		dirs = append(dirs, AdminDir(dir))
	}
	for _, d := range dirs {
		creds, err := pki.LoadCredentials(d)
		if err != nil {
			return nil, err
		}
		keys = append(keys, creds.Material().Key)
	}
	return keys, nil
}
