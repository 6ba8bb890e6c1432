package household

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"testing"
)

// A share of an earlier release may read the copy.
func TestTheCopiedCertificateLosesItsByteOrderMarks(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	cert, certErr := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key)
	encodedKey, keyErr := x509.MarshalPKCS8PrivateKey(key)
	certPEM := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
	keyPEM := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encodedKey}))
	s := Settings{CertFile: t.TempDir() + "/cert", KeyFile: t.TempDir() + "/key"}
	if err := errors.Join(certErr, keyErr, os.WriteFile(s.CertFile, []byte("\ufeff"+certPEM), 0o600),
		os.WriteFile(s.KeyFile, []byte("\ufeff"+keyPEM), 0o600)); err != nil {
		t.Fatal(err)
	}
	if copied, err := s.readCertificate(); string(copied) != certPEM+"\n"+keyPEM {
		t.Errorf("the copy is %q: %v", copied, err)
	}
}
