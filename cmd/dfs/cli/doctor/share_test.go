package doctor

import (
	"crypto/x509"
	"testing"
	"time"

	"dfs/host/household"
)

// A renewal of the original does not reach the share's copy by itself.
func TestCopiedCertificateExpires(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	h := &household.Health{Serving: true, Copied: &x509.Certificate{NotBefore: now.Add(-80 * day), NotAfter: now.Add(10 * day)}}
	want(t, Warning, "dfs share enable", func(c check) { checkShare(c, h, now) })
	want(t, Problem, "expired", func(c check) { checkShare(c, h, now.Add(11*day)) })
}
