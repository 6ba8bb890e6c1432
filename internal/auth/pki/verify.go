package pki

import (
	"bytes"
	"crypto/x509"
	stderrors "errors"
	"slices"
	"time"

	"dfs/internal/base/errors"
)

// Peer is the holder of a certificate that a trusted CA has signed.
type Peer struct {
	Identity
	Certificate *x509.Certificate
}

// Key returns the fingerprint of the peer's public key.
func (p Peer) Key() Fingerprint { return FingerprintOf(p.Certificate) }

// ChainMax bounds the certificates that a peer may present.
const ChainMax = 32

// Verify checks that one of cas has signed chain[0] for its own cluster, directly or through the cross certificates
// in the rest of chain. It does not check the dates; CheckDates does. Errors: KindForeign, KindTooNew, KindInvalid.
func Verify(chain, cas []*x509.Certificate) (Peer, error) {
	if len(chain) == 0 || len(chain) > ChainMax || len(cas) == 0 {
		return Peer{}, errors.New(errors.KindInvalid, "got %d certificates: a chain has 1 to %d", len(chain), ChainMax)
	}
	id, err := IdentityOf(chain[0])
	if err != nil {
		return Peer{}, err
	}
	if own := ClusterOf(cas[0]); id.Cluster != own {
		return Peer{}, errors.New(errors.KindForeign,
			"the certificate of %s belongs to another cluster (%s, not %s)", id, id.Cluster, own)
	}
	// The search starts at the trusted CAs, so certificates that a stranger has signed cost next to nothing.
	trusted, crosses := slices.Clone(cas), slices.Clone(chain[1:])
	for i := 0; i < len(trusted); i++ {
		ca := trusted[i]
		if ClusterOf(ca) != id.Cluster {
			continue
		}
		if signedBy(chain[0], ca) {
			return Peer{Identity: id, Certificate: chain[0]}, nil
		}
		crosses = slices.DeleteFunc(crosses, func(cross *x509.Certificate) bool {
			valid := isCross(cross) && signedBy(cross, ca)
			if valid {
				trusted = append(trusted, cross)
			}
			return valid
		})
	}
	return Peer{}, errors.New(errors.KindForeign,
		"the certificate of %s is not signed by a trusted CA; after a rotation of the CA, enrol again with a new token", id)
}

func signedBy(cert, ca *x509.Certificate) bool {
	return bytes.Equal(cert.RawIssuer, ca.RawSubject) && cert.CheckSignatureFrom(ca) == nil
}

// isCross reports whether cert is one CA's certificate for another. The subject of a CA names its key.
func isCross(cert *x509.Certificate) bool {
	return cert.IsCA && !bytes.Equal(cert.RawIssuer, cert.RawSubject)
}

// ErrClock is wrapped by the errors of CheckDates that a corrected clock ends.
var ErrClock = stderrors.New("a clock is wrong")

// LoginAgain is the advice for a client whose certificate is of no use any more.
const LoginAgain = "get a new token from an admin, and run dfs login --force"

// EnrolAgain is the advice for a holder other than a member whose certificate has expired.
func (r Role) EnrolAgain() string {
	if r == RoleStorage {
		return "stop that node, and run dfs join --force --replace there, with a new token of the role storage"
	}
	return LoginAgain
}

// CheckDates returns an error of KindPermission unless the peer's certificate is valid at now.
//
// A client's certificate may have been issued up to a Lifetime after now. Clocks that are ahead by so much can cause a
// renewal, and once they are corrected the client needs a connection to renew again. A node needs none.
func (p Peer) CheckDates(now time.Time) error {
	format := func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }
	cert := p.Certificate
	earliest := cert.NotBefore
	if p.Role != RoleNode {
		earliest = earliest.Add(Backdating - Lifetime)
	}
	switch {
	case now.Before(earliest):
		return errors.New(errors.KindPermission,
			"the certificate of %s is not valid before %s, but the clock says %s: %w; check it with timedatectl",
			p.Identity, format(cert.NotBefore), format(now), ErrClock)
	case !now.After(cert.NotAfter):
		return nil
	case p.Role == RoleNode:
		return errors.New(errors.KindPermission, "the certificate of %s expired at %s, and the clock says %s: "+
			"%w here or there (see timedatectl); if not, restart that node, which renews its own certificate; "+
			"if its log says that it is locked, run dfs unlock there",
			p.Identity, format(cert.NotAfter), format(now), ErrClock)
	}
	return errors.New(errors.KindPermission,
		"the certificate of %s expired at %s, and the clock says %s: if the clock is right, %s",
		p.Identity, format(cert.NotAfter), format(now), p.Role.EnrolAgain())
}
