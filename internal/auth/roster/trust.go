package roster

import (
	"crypto"
	"crypto/x509"
	"slices"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
)

// Trust is a cluster's current CA and its predecessors. Certificates are in DER.
type Trust struct {
	CAs   [][]byte `json:"cas"`             // the current CA first
	Cross [][]byte `json:"cross,omitempty"` // Cross[i] is CAs[i], signed by CAs[i+1]
}

// Parse returns the CAs, of which there is at least one, and the cross certificates. Errors are KindCorrupt.
func (t Trust) Parse() (cas, cross []*x509.Certificate, err error) {
	if len(t.CAs) == 0 || len(t.CAs) > CAsMax || len(t.Cross) != len(t.CAs)-1 {
		return nil, nil, errors.New(errors.KindCorrupt, "the list of CAs has %d certificates and %d cross certificates",
			len(t.CAs), len(t.Cross))
	}
	var all []*x509.Certificate
	for _, der := range slices.Concat(t.CAs, t.Cross) {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, nil, errors.New(errors.KindCorrupt, "the certificate of a CA is damaged: %w", err)
		}
		all = append(all, cert)
	}
	return all[:len(t.CAs):len(t.CAs)], all[len(t.CAs):], nil
}

// Current returns the fingerprint of the current CA, or zeros if t does not parse.
func (t Trust) Current() pki.Fingerprint {
	if len(t.CAs) > 0 {
		if cert, err := x509.ParseCertificate(t.CAs[0]); err == nil {
			return pki.FingerprintOf(cert)
		}
	}
	return pki.Fingerprint{}
}

// Rotated returns t with next as the current CA. The CA that signs must be the current one so far.
func (t Trust) Rotated(signer *pki.CA, next *x509.Certificate) (Trust, error) {
	cross, err := signer.CrossSign(next)
	if err != nil {
		return Trust{}, err
	}
	kept := min(len(t.CAs), CAsMax-1)
	return Trust{
		CAs:   append([][]byte{next.Raw}, t.CAs[:kept]...),
		Cross: append([][]byte{cross.Raw}, t.Cross[:kept-1]...),
	}, nil
}

// Material returns the credentials for cert, which one of t's CAs has signed.
//
// A node trusts the earlier CAs as well, since it checks every key against its Roster. Any other holder has only the
// CA to go by, so it trusts none before the CA that signed cert.
func (t Trust) Material(key crypto.Signer, cert *x509.Certificate) (pki.Material, error) {
	cas, cross, err := t.Parse()
	if err != nil {
		return pki.Material{}, err
	}
	self, err := pki.Verify([]*x509.Certificate{cert}, cas)
	if err != nil {
		return pki.Material{}, err
	}
	if !self.Role.IsServer() {
		cas = slices.DeleteFunc(cas, func(ca *x509.Certificate) bool { return cert.CheckSignatureFrom(ca) != nil })
	}
	return pki.Material{Key: key, Certificate: cert, Chain: cross, CAs: cas}, nil
}
