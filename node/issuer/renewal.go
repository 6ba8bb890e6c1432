package issuer

import (
	"context"
	"crypto/x509"
	"time"

	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/base/errors"
	"dfs/internal/wire/enrolpb"
)

// recordAccuracy is how far an entry's expiry may be off. It bounds the log entries that renewals of one key cause.
const recordAccuracy = time.Minute

// refreshOwn keeps the node's certificates valid and under the current CA, and the roster informed of them.
func (i *Issuer) refreshOwn(ctx context.Context) error {
	known := i.store.known.Load()
	fetching := i.obtainCA(ctx, known) // a failure must not keep the node from renewing under the CA that it has
	if err := i.keys.reissue(known.Trust, time.Now()); err != nil {
		return err
	}
	if fetching != nil {
		return fetching
	}
	for creds, e := range map[*pki.Credentials]*roster.Entry{
		i.keys.node: known.Named(i.store.node), i.keys.admin: known.AdminOf(i.store.node),
	} {
		if cert := creds.Material().Certificate; e != nil && !isRecorded(e, cert, known.Trust.Current()) {
			request := &enrolpb.RecordCertificateRequest{Certificate: cert.Raw, OwnAdmin: creds == i.keys.admin}
			if err := i.reportCertificate(ctx, request); err != nil {
				return err
			}
		}
	}
	return nil
}

// renew issues a new certificate for the key of peer. The leader confirms that the key is still enrolled.
func (i *Issuer) renew(ctx context.Context, peer pki.Peer, known *roster.Roster) (*x509.Certificate, error) {
	ca := i.keys.authority()
	if err := i.checkCurrent(ca, known); err != nil {
		return nil, err
	}
	id, err := known.Accept(peer)
	if err != nil {
		return nil, err
	}
	cert, err := renewed(ca, id, peer.Certificate, time.Now())
	if err != nil {
		return nil, err
	}
	return cert, i.reportCertificate(ctx, &enrolpb.RecordCertificateRequest{Certificate: cert.Raw})
}

func (i *Issuer) reportCertificate(ctx context.Context, request *enrolpb.RecordCertificateRequest) error {
	return i.atLeader(ctx, func(ctx context.Context, leader enrolpb.EnrolmentClient) error {
		_, err := leader.RecordCertificate(ctx, request)
		return err
	})
}

// recordCertificate enters cert in the roster as the newest of its key. With ownAdmin, that key becomes the one of
// the calling node's admin identity, unless it is enrolled.
func (i *Issuer) recordCertificate(ctx context.Context, cert *x509.Certificate, ownAdmin bool) error {
	name := ""
	_, err := i.change(ctx, func(r *roster.Roster) error {
		cas, _, err := r.Trust.Parse()
		if err != nil {
			return err
		}
		e, current := r.WithKey(pki.FingerprintOf(cert)), pki.FingerprintOf(cas[0])
		if e == nil && ownAdmin {
			if e = r.AdminOf(access.CallerName(ctx)); e != nil {
				r.RemoveTokensOf(e)
			}
		}
		switch name = ""; {
		case e == nil:
			return errors.New(errors.KindPermission, "the certificate is revoked: enrol again with a new token")
		case cert.CheckSignatureFrom(cas[0]) != nil:
			return errors.New(errors.KindNotReached, "the CA was rotated just now; try again")
		case !isRecorded(e, cert, current):
			e.Issued(cert, current)
			name = e.Name
		}
		return nil
	})
	if err == nil && name != "" {
		i.log.Info("certificate renewed", "name", name, "key", pki.FingerprintOf(cert).String()[:16],
			"expires", cert.NotAfter, "by", access.CallerName(ctx))
	}
	return err
}

func isRecorded(e *roster.Entry, cert *x509.Certificate, issuer pki.Fingerprint) bool {
	return e.Key == pki.FingerprintOf(cert).String() && e.Issuer == issuer.String() &&
		e.Expires.Sub(cert.NotAfter).Abs() < recordAccuracy
}
