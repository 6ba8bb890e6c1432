package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"

	"dfs/internal/base/errors"
)

// Fingerprint identifies a public key: it is the SHA-256 of the key's PKIX encoding.
type Fingerprint [sha256.Size]byte

// String returns the fingerprint in hexadecimal.
func (f Fingerprint) String() string { return hex.EncodeToString(f[:]) }

// FingerprintOf returns the fingerprint of the key in cert. A renewal for the same key does not change it.
func FingerprintOf(cert *x509.Certificate) Fingerprint {
	return sha256.Sum256(cert.RawSubjectPublicKeyInfo)
}

// KeyFingerprint returns the fingerprint that a certificate for key has.
func KeyFingerprint(key crypto.PublicKey) (Fingerprint, error) {
	der, err := MarshalPublicKey(key)
	if err != nil {
		return Fingerprint{}, err
	}
	return sha256.Sum256(der), nil
}

// NewKey makes a private key.
func NewKey() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// MarshalPublicKey returns the PKIX encoding of key. A key of another type than NewKey's is KindInvalid.
func MarshalPublicKey(key crypto.PublicKey) ([]byte, error) {
	if err := checkKeyType(key); err != nil {
		return nil, err
	}
	return x509.MarshalPKIXPublicKey(key)
}

// ParsePublicKey is the inverse of MarshalPublicKey. Errors are KindInvalid.
func ParsePublicKey(der []byte) (crypto.PublicKey, error) {
	key, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		return nil, errors.New(errors.KindInvalid, "the public key is malformed: %w", err)
	}
	if err := checkKeyType(key); err != nil {
		return nil, err
	}
	return key, nil
}

func checkKeyType(key crypto.PublicKey) error {
	if k, ok := key.(*ecdsa.PublicKey); !ok || k.Curve != elliptic.P256() {
		return errors.New(errors.KindInvalid, "the key is not an ECDSA P-256 key")
	}
	return nil
}

func checkKeyMatches(key crypto.Signer, cert *x509.Certificate) error {
	fingerprint, err := KeyFingerprint(key.Public())
	if err != nil {
		return err
	}
	if fingerprint != FingerprintOf(cert) {
		return errors.New(errors.KindInvalid, "the certificate is for another key")
	}
	return nil
}
