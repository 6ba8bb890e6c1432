package davd

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode/utf8"

	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/parse"
)

// ownCertificateYears is long, because every device must accept a new certificate again.
const ownCertificateYears = 20

// Certificate reads the TLS certificate.
func (o Options) Certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	chain, chainErr := parse.ReadPEM(o.CertFile)
	key, keyErr := parse.ReadPEM(o.KeyFile)
	if err := cmp.Or(chainErr, keyErr); err != nil {
		return nil, err
	}
	cert, err := tls.X509KeyPair(chain, key)
	return &cert, err
}

// Fingerprint returns the SHA-256 of a certificate, as browsers show it.
func Fingerprint(der []byte) string {
	return strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(der)), " ", ":")
}

// KeepCertificate makes a self-signed certificate for this machine's names and addresses, unless the file exists.
func KeepCertificate(file string) error {
	if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := ownTemplate()
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	encodedKey, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	data := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	data = append(data, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encodedKey})...)
	return durable.Replace(file, data, 0o600)
}

func ownTemplate() *x509.Certificate {
	// A device that trusts two certificates of one subject may check one against the key of the other.
	subject := pkix.Name{CommonName: "dfs share " + rand.Text()[:12]}
	// Apple's limit of 825 days applies to certificates that begin after 1 July 2019. See decision 82.
	start := time.Date(2019, time.June, 1, 0, 0, 0, 0, time.UTC)
	end := time.Now().AddDate(ownCertificateYears, 0, 0)
	template := &x509.Certificate{Subject: subject, DNSNames: []string{"localhost"},
		NotBefore: start, NotAfter: end, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	host, _ := os.Hostname()
	if isASCII := utf8.RuneCountInString(host) == len(host); host != "" && isASCII {
		short, _, _ := strings.Cut(host, ".")
		template.DNSNames = append(template.DNSNames, host, short+".local")
	}
	addrs, _ := net.InterfaceAddrs() // the names are enough
	for _, addr := range addrs {
		if network, ok := addr.(*net.IPNet); ok && !network.IP.IsLinkLocalUnicast() {
			template.IPAddresses = append(template.IPAddresses, network.IP)
		}
	}
	return template
}
