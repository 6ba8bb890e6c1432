package household

import (
	"crypto/x509"
	"net"
	"path/filepath"
	"strings"

	"golang.org/x/crypto/ssh"

	"dfs/host/setup"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/internal/client/enrol"
)

// HostKeyFile has the key that OpenSSH's clients prefer. dfs serve accounts makes it.
const HostKeyFile = "sftp_host_key"

// Description is what people need to reach the share, and to recognise it.
type Description struct {
	Settings
	URL                string
	SFTPHost, SFTPPort string
	HostKey            ssh.PublicKey
	Certificate        *x509.Certificate // nil with NoTLS
}

// Describe returns the share that this machine runs for the target's cluster. It returns nil if there is none, or if the
// caller may not read its files.
func Describe(target *config.Target) *Description {
	settings, _ := readSettings()
	current, _ := loadLogin(Service.StateDir())
	if settings == nil || current == nil || target.Credentials == nil || !(Authority{Admin: target}).admits(current) {
		return nil
	}
	d, _ := settings.describe()
	return d
}

// describe reads the keys of a share that has started.
func (s Settings) describe() (d *Description, err error) {
	d = &Description{Settings: s}
	scheme := "http"
	if !s.NoTLS {
		scheme = "https"
		if d.Certificate, err = s.servedCertificate(); err != nil {
			return nil, errors.New(errors.KindOf(err), "cannot read the share's certificate: %w", err)
		}
	}
	if d.HostKey, err = readHostKey(); err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot read the share's host key: %w", err)
	}
	d.SFTPHost, d.SFTPPort = addressToType(s.SFTPListen)
	host, port := addressToType(s.WebDAVListen)
	if s.CertFile != "" {
		host = certifiedHost(d.Certificate, host)
	}
	d.URL = scheme + "://" + net.JoinHostPort(host, port) + s.escapedPrefix() + "/"
	return d, nil
}

func readHostKey() (ssh.PublicKey, error) {
	text, err := parse.ReadPEM(filepath.Join(Service.StateDir(), HostKeyFile))
	if err != nil {
		return nil, err
	}
	key, err := ssh.ParsePrivateKey(text)
	if err != nil {
		return nil, err
	}
	return key.PublicKey(), nil
}

// addressToType prefers an IP address, because a phone may not know this machine's name.
func addressToType(listen string) (host, port string) {
	host, port = parse.HostPort(listen)
	if !parse.IsWildcard(host) {
		return host, port
	}
	if ip, err := setup.MainAddress(); err == nil {
		return ip.String(), port
	}
	return enrol.HostName(), port
}

// certifiedHost returns a name under which browsers accept cert, or else host.
func certifiedHost(cert *x509.Certificate, host string) string {
	for _, name := range cert.DNSNames {
		if !strings.Contains(name, "*") {
			return name
		}
	}
	return host
}
