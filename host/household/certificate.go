package household

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"path/filepath"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
)

// The files in the service's directory that have a certificate for HTTPS, with its key.
const (
	copiedCertificate     = "copied_certificate.pem" // of Settings.CertFile and KeyFile
	SelfSignedCertificate = "webdav_certificate.pem" // made by dfs serve accounts
)

// readCertificate returns the content for copiedCertificate. Having both parts in one file, the running share never
// sees a new certificate with an old key.
func (s Settings) readCertificate() ([]byte, error) {
	failed := func(err error) error { return errors.New(errors.KindOf(err), "--tls-cert and --tls-key: %w", err) }
	chain, chainErr := parse.ReadPEM(s.CertFile)
	key, keyErr := parse.ReadPEM(s.KeyFile)
	if err := cmp.Or(chainErr, keyErr); err != nil {
		return nil, failed(err)
	}
	if _, err := tls.X509KeyPair(chain, key); err != nil {
		return nil, failed(err)
	}
	if s.CertFile == s.KeyFile {
		return chain, nil
	}
	return slices.Concat(chain, []byte("\n"), key), nil
}

// certificateFile returns the file that the share serves HTTPS with.
func (s Settings) certificateFile() string {
	if s.CertFile != "" {
		return filepath.Join(Service.StateDir(), copiedCertificate)
	}
	return filepath.Join(Service.StateDir(), SelfSignedCertificate)
}

// servedCertificate reads certificateFile as the share does.
func (s Settings) servedCertificate() (*x509.Certificate, error) {
	both, err := parse.ReadPEM(s.certificateFile())
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(both, both)
	return pair.Leaf, err
}
