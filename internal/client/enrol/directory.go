// Package enrol gets a machine its credentials and keeps them valid: Found makes a new cluster's, Enrol trades a token
// for them, and a Renewer renews them. Package issuer is the nodes' side.
//
// A credentials directory has these files, all with mode 0600:
//
//	key.pem          the machine's key and certificate, and the CAs that it trusts
//	enrolment.json   the token that was used last, as a hash; during an enrolment also the new keys
//	admin/key.pem    on a node: the identity of commands that run there
//	ca-key.pem       on a node: the CA
//	roster.json      on a node or a storage node: the enrolled keys
//
// key.pem is written last, so a directory that has it is complete.
package enrol

import (
	"crypto"
	"crypto/x509"
	"os"
	"path/filepath"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
)

// AdminDir returns the directory of the admin identity in a node's credentials directory.
func AdminDir(dir string) string { return filepath.Join(dir, "admin") }

// Open loads the credentials with which commands and mounts connect. On a node those are its admin identity.
func Open(dir string) (*pki.Credentials, error) {
	creds, err := pki.LoadCredentials(dir)
	if err != nil || creds.Identity().Role != pki.RoleNode {
		return creds, err
	}
	return pki.LoadCredentials(AdminDir(dir))
}

// NewAdminKey stores a new key for the admin identity with that name in a node's directory. The node has to enrol it.
func NewAdminKey(dir string, ca *pki.CA, name string) (*pki.Credentials, error) {
	creds, err := ca.NewCredentials(pki.Identity{Name: name, Role: pki.RoleAdmin})
	if err != nil {
		return nil, err
	}
	if err := makeDir(AdminDir(dir)); err != nil {
		return nil, err
	}
	return creds, creds.Save(AdminDir(dir))
}

// content is what a credentials directory is filled with. A node has two keys: its own, and its admin identity's.
type content struct {
	keys   []crypto.Signer
	certs  []*x509.Certificate
	trust  roster.Trust
	ca     *pki.CA        // nil unless it is a node's
	roster *roster.Roster // nil unless it is a node's or a storage node's
}

func (c *content) save(dir string) error {
	if err := makeDir(dir); err != nil {
		return err
	}
	if c.roster != nil {
		if err := c.roster.Save(dir); err != nil {
			return err
		}
	}
	if c.ca != nil {
		if err := c.ca.Save(dir); err != nil {
			return err
		}
		if err := makeDir(AdminDir(dir)); err != nil {
			return err
		}
		if err := c.saveKey(1, AdminDir(dir)); err != nil {
			return err
		}
	}
	return c.saveKey(0, dir)
}

func (c *content) saveKey(i int, dir string) error {
	material, err := c.trust.Material(c.keys[i], c.certs[i])
	if err != nil {
		return err
	}
	creds, err := pki.NewCredentials(material)
	if err != nil {
		return err
	}
	return creds.Save(dir)
}

func makeDir(dir string) error {
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		err = durable.SyncDir(filepath.Dir(dir))
	}
	if err != nil {
		return errors.New(errors.KindOf(err), "the credentials directory: %w", err)
	}
	return nil
}

// newKeys makes the keys that a machine with that role needs.
func newKeys(role pki.Role) ([]crypto.Signer, error) {
	keys := make([]crypto.Signer, 1, 2)
	if role == pki.RoleNode {
		keys = keys[:2]
	}
	for i := range keys {
		var err error
		if keys[i], err = pki.NewKey(); err != nil {
			return nil, err
		}
	}
	return keys, nil
}
