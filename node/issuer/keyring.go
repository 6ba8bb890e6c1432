package issuer

import (
	"bytes"
	"crypto/x509"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/base/errors"
	"dfs/internal/client/enrol"
)

// offeredFile holds the next CA from its offer until the rotation is committed.
const offeredFile = "next-ca-key.pem"

// keyring is a node's private keys: its own, its admin identity's, and the CA's.
type keyring struct {
	node, admin *pki.Credentials
	log         *slog.Logger
	ca          atomic.Pointer[pki.CA]
	mu          sync.Mutex // orders the writes of files
}

// openKeyring makes a new key for the admin identity if its file is missing.
func openKeyring(node *pki.Credentials, known *roster.Roster, log *slog.Logger) (*keyring, error) {
	ca, err := pki.LoadCA(node.Dir())
	if err != nil {
		return nil, err
	}
	admin, err := pki.LoadCredentials(enrol.AdminDir(node.Dir()))
	if e := known.AdminOf(node.Identity().Node); errors.Is(err, errors.KindNotExist) && e != nil {
		log.Warn("the key of this node's admin identity is missing; a new one replaces it", "name", e.Name)
		admin, err = enrol.NewAdminKey(node.Dir(), ca, e.Name)
	}
	if err != nil {
		return nil, err
	}
	k := &keyring{node: node, admin: admin, log: log}
	k.ca.Store(ca)
	return k, nil
}

// authority returns the newest CA whose key this node has.
func (k *keyring) authority() *pki.CA { return k.ca.Load() }

// checkCluster fails unless the CA, the node's certificate and the roster are of one cluster.
func (k *keyring) checkCluster(known *roster.Roster) error {
	if own := k.authority().Cluster(); own != known.Cluster || own != k.node.Identity().Cluster {
		return errors.New(errors.KindForeign, "the files in %s belong to different clusters: "+
			"repeat the dfs init or dfs join that was interrupted", k.node.Dir())
	}
	return nil
}

// reissue renews the node's certificates that are due, or that an earlier CA has signed.
func (k *keyring) reissue(trust roster.Trust, now time.Time) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	ca := k.authority()
	for _, creds := range []*pki.Credentials{k.node, k.admin} {
		old := creds.Material()
		if issuedBy(old.Certificate, ca) && !enrol.Due(old.Certificate, now) {
			continue
		}
		if now.Before(old.Certificate.NotBefore) {
			k.log.Warn("this node's certificate dates from the future, so its clock is wrong or was; see timedatectl",
				"clock", now, "valid_from", old.Certificate.NotBefore)
		}
		cert, err := renewed(ca, creds.Identity(), old.Certificate, now)
		if err != nil {
			return err
		}
		material, err := trust.Material(old.Key, cert)
		if err != nil {
			return err
		}
		if err := creds.Replace(material); err != nil {
			return err
		}
		k.log.Info("renewed a certificate of this node", "name", creds.Identity().Name, "expires", cert.NotAfter)
	}
	return nil
}

// renewed returns a new certificate with the key and the voucher of old.
func renewed(ca *pki.CA, id pki.Identity, old *x509.Certificate, now time.Time) (*x509.Certificate, error) {
	return ca.Issue(id, old.PublicKey, pki.IssueOptions{Now: now, Voucher: pki.VoucherOf(old)})
}

// issuedBy compares names only. The name of a CA contains its fingerprint.
func issuedBy(cert *x509.Certificate, ca *pki.CA) bool {
	return bytes.Equal(cert.RawIssuer, ca.Certificate().RawSubject)
}

// keepOffer stores the CA of a rotation that is not committed yet.
func (k *keyring) keepOffer(pem []byte) error {
	if _, err := pki.ParseCA(pem); err != nil {
		return errors.New(errors.KindOf(err), "the offered CA: %w", err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return pki.WriteSecret(filepath.Join(k.node.Dir(), offeredFile), pem)
}

// adoptOffer makes the offered CA this node's, if it has the fingerprint want.
func (k *keyring) adoptOffer(want pki.Fingerprint) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	file := filepath.Join(k.node.Dir(), offeredFile)
	pem, err := pki.ReadSecret(file)
	if err != nil {
		return err
	}
	if err := k.adoptLocked(pem, want); err != nil {
		return err
	}
	return os.Remove(file)
}

// adopt makes the CA in pem this node's, if it has the fingerprint want.
func (k *keyring) adopt(pem []byte, want pki.Fingerprint) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.adoptLocked(pem, want)
}

func (k *keyring) adoptLocked(pem []byte, want pki.Fingerprint) error {
	ca, err := pki.ParseCA(pem)
	if err != nil {
		return err
	}
	if ca.Fingerprint() != want {
		return errors.New(errors.KindStale, "got the key of another CA than the current one")
	}
	if err := ca.Save(k.node.Dir()); err != nil {
		return err
	}
	k.ca.Store(ca)
	return nil
}
