package issuer

import (
	"context"
	"crypto/x509"
	"time"

	"dfs/internal/enrol/roster"
	"dfs/internal/errors"
	"dfs/internal/pki"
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
	for _, creds := range i.keys.both() {
		cert := creds.Material().Certificate
		if e := known.WithKey(pki.FingerprintOf(cert)); e != nil && !isRecorded(e, cert, known.Trust.Current()) {
			if err := i.reportCertificate(ctx, cert); err != nil {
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
	return cert, i.reportCertificate(ctx, cert)
}

func (i *Issuer) reportCertificate(ctx context.Context, cert *x509.Certificate) error {
	return i.atLeader(ctx, func(ctx context.Context, leader enrolpb.EnrolmentClient) error {
		_, err := leader.RecordCertificate(ctx, &enrolpb.RecordCertificateRequest{Certificate: cert.Raw})
		return err
	})
}

// recordCertificate enters cert in the roster as the newest of its key.
func (i *Issuer) recordCertificate(ctx context.Context, cert *x509.Certificate) error {
	name := ""
	_, err := i.change(ctx, func(r *roster.Roster) error {
		cas, _, err := r.Trust.Parse()
		if err != nil {
			return err
		}
		e, current := r.WithKey(pki.FingerprintOf(cert)), pki.FingerprintOf(cas[0])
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
		i.log.Info("certificate renewed", "name", name, "expires", cert.NotAfter, "issued_at", callerName(ctx))
	}
	return err
}

func isRecorded(e *roster.Entry, cert *x509.Certificate, issuer pki.Fingerprint) bool {
	return e.Issuer == issuer.String() && e.Expires.Sub(cert.NotAfter).Abs() < recordAccuracy
}
