package doctor

import (
	"crypto/x509"
	"fmt"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/client/enrol"
)

// expiryNotice is how long before its end a certificate causes a warning, unless that is most of its life.
const expiryNotice = 30 * 24 * time.Hour

// checkConfig checks the configuration and its certificates.
func checkConfig(r *Report, s Subject, now time.Time) {
	switch c := r.check("config"); {
	case s.ConfigErr != nil:
		c.add(Problem, s.ConfigErr.Error(), "correct that, or choose another configuration with --config DIR")
		return
	case s.Config == nil:
		c.add(Skipped, "this machine has no configuration, and so no certificate", "")
		return
	default:
		c.ok("%s", s.Config.File())
	}
	c, dir := r.check("certificate"), s.Config.CredentialsDir()
	creds := checkCredentials(c, dir, now)
	if creds == nil {
		return
	}
	if creds.Identity().Role == pki.RoleNode {
		checkCredentials(c, enrol.AdminDir(dir), now)
	}
	for _, ca := range creds.Material().CAs {
		judgeDates(c, fmt.Sprintf("the CA %.12s", pki.FingerprintOf(ca)), ca, now, "replace the CA with dfs cert rotate-ca")
	}
}

func checkCredentials(c check, dir string, now time.Time) *pki.Credentials {
	creds, err := pki.LoadCredentials(dir)
	switch {
	case errors.Is(err, errors.KindAccess):
		c.add(Skipped, err.Error(), "run dfs doctor as root")
		return nil
	case err != nil:
		c.add(Problem, err.Error(), "repair the file, or enrol again with a new token (dfs login --force, dfs join)")
		return nil
	}
	next := "dfs cert renew renews it while it is valid; afterwards, " + creds.Identity().Role.EnrolAgain()
	if creds.Identity().Role == pki.RoleNode {
		next = "restart the node, which renews its own certificate, and read its log"
	}
	judgeDates(c, "the certificate of "+creds.Identity().String(), creds.Material().Certificate, now, next)
	return creds
}

func judgeDates(c check, what string, cert *x509.Certificate, now time.Time, renew string) {
	end := cert.NotAfter.UTC().Format("2006-01-02 15:04 UTC")
	switch {
	case now.Before(cert.NotBefore):
		c.add(Problem, what+" is not valid before "+cert.NotBefore.UTC().Format(time.DateOnly)+", so a clock is wrong", syncClock)
	case now.After(cert.NotAfter):
		c.add(Problem, what+" expired on "+end, renew)
	case cert.NotAfter.Sub(now) < expiryNotice && enrol.Due(cert, now):
		c.add(Warning, what+" expires on "+end, renew)
	default:
		c.ok("%s is valid until %s", what, end)
	}
}
