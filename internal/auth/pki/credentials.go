package pki

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"dfs/internal/base/errors"
)

const (
	// CredentialsFile is the name of the file with a holder's key, certificate, chain and trusted CAs, in that order.
	CredentialsFile = "key.pem"
	// reloadEvery is the least time between two reads of CredentialsFile.
	reloadEvery = time.Second
)

// Material is one version of a holder's credentials. Do not modify what its fields refer to.
type Material struct {
	Key         crypto.Signer
	Certificate *x509.Certificate
	Chain       []*x509.Certificate // cross certificates, for peers that trust only an earlier CA; usually empty
	CAs         []*x509.Certificate // the trusted CAs' own certificates
}

// IsOfReplacedCA reports whether cert's issuer is an earlier CA of the cluster that is no longer trusted.
// It checks no signature, so never use it to accept a peer.
func (m Material) IsOfReplacedCA(cert *x509.Certificate) bool {
	hasSameIssuer := func(other *x509.Certificate) bool { return bytes.Equal(other.RawIssuer, cert.RawIssuer) }
	return slices.ContainsFunc(m.Chain, hasSameIssuer) && !slices.ContainsFunc(m.CAs, hasSameIssuer)
}

// version is a Material that was found consistent. Its certificate may have expired.
type version struct {
	Material
	identity  Identity
	presented []*x509.Certificate
	pem       []byte
}

func newVersion(m Material) (*version, error) {
	if m.Key == nil || m.Certificate == nil || len(m.CAs) == 0 {
		return nil, errors.New(errors.KindInvalid, "credentials need a key, a certificate and the certificate of a CA")
	}
	if err := checkKeyMatches(m.Key, m.Certificate); err != nil {
		return nil, err
	}
	isOwn := func(cert *x509.Certificate) bool { return !isCross(cert) }
	if slices.ContainsFunc(m.CAs, isCross) || slices.ContainsFunc(m.Chain, isOwn) {
		return nil, errors.New(errors.KindInvalid, "the chain must hold all cross certificates, and no others")
	}
	presented := slices.Concat([]*x509.Certificate{m.Certificate}, m.Chain, m.CAs)
	self, err := Verify(presented, m.CAs)
	if err != nil {
		return nil, err
	}
	data, err := encodePEM(m.Key, presented...)
	if err != nil {
		return nil, err
	}
	return &version{Material: m, identity: self.Identity, presented: presented, pem: data}, nil
}

func parseVersion(data []byte) (*version, error) {
	key, certs, err := decodePEM(data)
	if err != nil {
		return nil, err
	}
	m := Material{Key: key, Certificate: certs[0]}
	for _, cert := range certs[1:] {
		if isCross(cert) {
			m.Chain = append(m.Chain, cert)
		} else {
			m.CAs = append(m.CAs, cert)
		}
	}
	return newVersion(m)
}

// Credentials are what a process needs for TLS. They are safe for concurrent use. Credentials that were loaded from
// or saved to a directory follow the file there, so a renewal by another process needs no restart.
type Credentials struct {
	mu      sync.Mutex
	current *version
	dir     string // "" while they are only in memory
	readAt  time.Time
}

// NewCredentials checks that the parts of m belong together. It accepts an expired certificate.
func NewCredentials(m Material) (*Credentials, error) {
	v, err := newVersion(m)
	if err != nil {
		return nil, err
	}
	return &Credentials{current: v}, nil
}

// LoadCredentials reads CredentialsFile in dir. A missing file is KindNotExist, and one that others can access is
// KindPermission.
func LoadCredentials(dir string) (*Credentials, error) {
	dir, err := filepath.Abs(dir) // the process may change its working directory
	if err != nil {
		return nil, err
	}
	file := filepath.Join(dir, CredentialsFile)
	data, err := ReadSecret(file)
	if err != nil {
		return nil, err
	}
	v, err := parseVersion(data)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "the key file %s is not valid: %w", file, err)
	}
	return &Credentials{current: v, dir: dir, readAt: time.Now()}, nil
}

// Save replaces CredentialsFile in dir atomically. From then on c follows that file.
func (c *Credentials) Save(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := WriteSecret(filepath.Join(dir, CredentialsFile), c.current.pem); err != nil {
		return err
	}
	c.dir = dir
	return nil
}

// Replace makes m current, and saves it first if c has a directory. After an error c is unchanged.
func (c *Credentials) Replace(m Material) error {
	v, err := newVersion(m)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dir != "" {
		if err := WriteSecret(filepath.Join(c.dir, CredentialsFile), v.pem); err != nil {
			return err
		}
	}
	c.current = v
	return nil
}

// Dir returns the directory that c follows, or "".
func (c *Credentials) Dir() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dir
}

// Material returns the current key and certificates.
func (c *Credentials) Material() Material { return c.latest().Material }

// Identity returns the identity in the current certificate.
func (c *Credentials) Identity() Identity { return c.latest().identity }

// TLSCertificate returns the key with all certificates to present: its own, the chain, and the trusted CAs.
func (c *Credentials) TLSCertificate() *tls.Certificate {
	v := c.latest()
	out := &tls.Certificate{PrivateKey: v.Key, Leaf: v.Certificate}
	for _, cert := range v.presented {
		out.Certificate = append(out.Certificate, cert.Raw)
	}
	return out
}

// latest returns the current version. A file that has become unreadable or invalid leaves the last good one in use.
func (c *Credentials) latest() *version {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dir == "" || time.Since(c.readAt) < reloadEvery {
		return c.current
	}
	c.readAt = time.Now()
	if data, err := ReadSecret(filepath.Join(c.dir, CredentialsFile)); err == nil && !bytes.Equal(data, c.current.pem) {
		if v, err := parseVersion(data); err == nil {
			c.current = v
		}
	}
	return c.current
}
