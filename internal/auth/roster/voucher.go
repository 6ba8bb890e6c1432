package roster

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"encoding/json"
	"fmt"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
)

// linksMax bounds a voucher: a node may miss this many generations of leaders that were each enrolled by the last.
const linksMax = 12

// voucher is stored in a certificate as ASN.1. The first link is about the certificate's key, and each further link
// is about the signer of the link before.
type voucher struct {
	Version int
	Links   []link
}

// link is a node's statement that the Roster with this Sequence has a key.
type link struct {
	Sequence  int64
	Signer    string `asn1:"utf8"` // node id
	SignerKey []byte
	Signature []byte
}

// Vouch returns the voucher for a certificate: signer's statement that key is enrolled as id at sequence, followed by
// signer's own voucher.
//
// A node whose Roster is older than sequence follows the statements back to a node that it knows. The signature is
// by the node's own key, not by the CA, so it is worthless to every node that knows of the signer's removal.
func Vouch(signer pki.Material, id pki.Identity, key pki.Fingerprint, sequence uint64) ([]byte, error) {
	self, err := pki.IdentityOf(signer.Certificate)
	if err != nil {
		return nil, err
	}
	l := link{Sequence: int64(sequence), Signer: self.Name, SignerKey: signer.Certificate.RawSubjectPublicKeyInfo}
	if l.Signature, err = signer.Key.Sign(rand.Reader, statement(id, key, l.Sequence), crypto.SHA256); err != nil {
		return nil, errors.New(errors.KindIO, "signing a voucher: %w", err)
	}
	links := append([]link{l}, linksOf(signer.Certificate)...)
	return asn1.Marshal(voucher{Version: version, Links: links[:min(len(links), linksMax)]})
}

// statement returns the digest that a link signs.
func statement(id pki.Identity, key pki.Fingerprint, sequence int64) []byte {
	grant, _ := json.Marshal(Grant{id.Role, id.UID, id.GID, id.Groups, id.Subtree, id.ReadOnly}) // cannot fail
	sum := sha256.Sum256(fmt.Appendf(nil, "dfs voucher 1\n%s\n%d\n%s\n%s\n%s\n%s",
		id.Cluster, sequence, key.String(), id.Name, id.Node, grant))
	return sum[:]
}

// linksOf returns the links in cert. A malformed voucher has none.
func linksOf(cert *x509.Certificate) []link {
	var v voucher
	if _, err := asn1.Unmarshal(pki.VoucherOf(cert), &v); err != nil || v.Version != version || len(v.Links) > linksMax {
		return nil
	}
	return v.Links
}

// vouchedFor reports whether p's voucher shows that p was enrolled after r.
func (r *Roster) vouchedFor(p pki.Peer) bool {
	id, key := p.Identity, p.Key()
	for _, l := range linksOf(p.Certificate) {
		if l.Sequence <= int64(r.Sequence) { // the key was enrolled before r and is not in r, so it is revoked
			return false
		}
		parsed, err := pki.ParsePublicKey(l.SignerKey)
		signer, ok := parsed.(*ecdsa.PublicKey)
		if err != nil || !ok || !ecdsa.VerifyASN1(signer, statement(id, key, l.Sequence), l.Signature) {
			return false
		}
		id, key = Grant{Role: pki.RoleNode}.Identity(r.Cluster, l.Signer), sha256.Sum256(l.SignerKey)
		if known := r.WithKey(key); known != nil {
			return known.Role == pki.RoleNode
		}
	}
	return false
}

// Accept returns the identity that p's key is enrolled with, or an error of KindPermission.
func (r *Roster) Accept(p pki.Peer) (pki.Identity, error) {
	if e := r.WithKey(p.Key()); e != nil {
		return e.Identity(r.Cluster, e.Name), nil
	}
	if r.vouchedFor(p) {
		return p.Identity, nil
	}
	if p.Role.IsServer() {
		return pki.Identity{}, errors.New(errors.KindPermission,
			"the certificate of %s is revoked, because the node was removed: join again with a new token (dfs join)", p.Identity)
	}
	return pki.Identity{}, errors.New(errors.KindPermission,
		"the certificate of %s is revoked: %s", p.Identity, pki.LoginAgain)
}
