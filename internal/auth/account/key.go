package account

import (
	"crypto/sha256"
	"encoding/base64"
	"regexp"
	"slices"

	"dfs/internal/base/errors"
)

// The limits of an account's keys.
const (
	KeysMax         = 16
	CommentBytesMax = 100
)

var fingerprintForm = regexp.MustCompile(`^SHA256:[A-Za-z0-9+/]{43}$`)

// Key is a public SSH key. The key itself is not stored, so a listing does not help the thief of a share's key.
type Key struct {
	Fingerprint string `json:"fingerprint"`
	Comment     string `json:"comment,omitempty"`
}

// Fingerprint returns what ssh-keygen -l prints for a public key in SSH's wire format.
func Fingerprint(publicKey []byte) string {
	sum := sha256.Sum256(publicKey)
	return "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:])
}

// Validate returns an error of KindInvalid unless an account can have the key.
func (k Key) Validate() error {
	if !fingerprintForm.MatchString(k.Fingerprint) || len(k.Comment) > CommentBytesMax {
		return errors.New(errors.KindInvalid, "a key needs a SHA256 fingerprint, and a comment of at most %d bytes",
			CommentBytesMax)
	}
	return nil
}

// HasKey reports whether the key with that fingerprint may log in.
func (a Account) HasKey(fingerprint string) bool {
	return slices.ContainsFunc(a.Keys, func(k Key) bool { return k.Fingerprint == fingerprint })
}
