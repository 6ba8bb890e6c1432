package unsent

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
)

// envelope is all that an encrypted bundle shows without its secret.
type envelope struct {
	Cluster string `json:"cluster"`
	Files   int    `json:"files"`
	Salt    string `json:"salt"`  // random, so that no two bundles have the same key
	Check   []byte `json:"check"` // tells a wrong secret from damage
}

func (e envelope) derive(secret []byte, purpose string) []byte {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(purpose + e.Salt))
	return mac.Sum(nil)
}

func (e envelope) check(secret []byte) []byte { return e.derive(secret, "check") }

// stream returns a stream cipher, with which a flipped bit or a missing end spoils no other frame.
func (e envelope) stream(secret []byte) cipher.Stream {
	block, _ := aes.NewCipher(e.derive(secret, "key")) // it fails only for another length
	return cipher.NewCTR(block, make([]byte, aes.BlockSize))
}
