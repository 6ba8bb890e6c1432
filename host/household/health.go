package household

import (
	"context"
	"crypto/x509"
	"os"
	"time"

	"dfs/internal/base/errors"
)

// healthWait bounds the check of the login in CheckHealth.
const healthWait = 3 * time.Second

// Health is the state of an enabled service. Only root gets the fields after Serving.
type Health struct {
	Serving bool
	// Refusal is set if the cluster refuses the share's login. A share keeps running when its login is revoked.
	Refusal error
	// Copied is the certificate that was given for HTTPS, or nil.
	Copied *x509.Certificate
}

// CheckHealth returns nil unless Enable has enabled the service.
func CheckHealth(ctx context.Context) *Health {
	settings, _ := readSettings() // dfs share does not look after a file that others wrote
	if settings == nil || !Service.Enabled(ctx) {
		return nil
	}
	h := &Health{Serving: Service.Active(ctx)}
	if os.Geteuid() != 0 {
		return h
	}
	if current, err := loadLogin(Service.StateDir()); err != nil {
		h.Refusal = err
	} else if err := current.check(ctx, healthWait); errors.Is(err, errors.KindForeign) {
		h.Refusal = err
	}
	if settings.CertFile != "" {
		h.Copied, _ = settings.servedCertificate() // or the share does not start
	}
	return h
}
