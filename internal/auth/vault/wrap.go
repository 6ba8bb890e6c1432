package vault

import (
	"bytes"
	"cmp"
	"io"
	"os"
	"path/filepath"
	"strings"

	"filippo.io/age"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/hostfile/jsonfile"
)

// The names of wraps. A wrap for a member is named by the fingerprint of that member's enrolled key.
const (
	RecoveryWrap   = "recovery"
	PassphraseWrap = "passphrase"
)

const (
	wrapMagic   = "dfs-key-wrap"
	wrapVersion = 1
	// plaintextBytesMax bounds what is decrypted: a key, or an age identity.
	plaintextBytesMax = 1 << 10
)

// Recipient is the public half of an age identity that opens a wrap.
type Recipient struct {
	Public string `json:"recipient"`
	// Identity is set for a passphrase: the private half, encrypted with that passphrase.
	Identity []byte `json:"identity,omitempty"`
	// Made orders recovery keys: a later one has a higher value. It is a Unix time in nanoseconds, or 0 if unknown.
	Made int64 `json:"made,omitempty"`
}

// wrap is the body of a file in wraps/.
type wrap struct {
	Recipient
	KeyID string `json:"key_id"`
	Key   []byte `json:"key"` // in age's format
	// Replaced has the public keys that this wrap was for earlier, the oldest first.
	Replaced []string `json:"replaced,omitempty"`
}

func (d Dir) wrapPath(name string) string { return filepath.Join(d.Path, wrapsName, name) }

// writeWrap completes w with the key, and stores it in place of the wrap with that name.
func (d Dir) writeWrap(name string, key fscrypt.Key, w wrap) error {
	recipient, err := ParseRecipient(w.Public)
	if err != nil {
		return err
	}
	w.KeyID = key.ID().String()
	if w.Key, err = encrypt(key[:], recipient); err != nil {
		return err
	}
	content, err := jsonfile.Encode(wrapMagic, wrapVersion, w)
	if err != nil {
		return err
	}
	if err := cmp.Or(os.MkdirAll(d.wrapPath(""), 0o700), durable.SyncDir(d.Path)); err != nil {
		return err
	}
	return d.Replace(d.wrapPath(name), content)
}

// KeepWrap rewraps the key of an unlocked vault for a member, unless the wrap is intact and for that recipient.
func (d Dir) KeepWrap(name string, to Recipient) (changed bool, _ error) {
	if d.RecipientOf(name) == to.Public {
		return false, nil
	}
	key, err := d.Key()
	if err != nil {
		return false, err
	}
	return true, d.writeWrap(name, key, wrap{Recipient: to})
}

// InheritWrap wraps the key of a new vault for whom another vault's wrap of that name is, with its date and its earlier
// recipients. If that wrap is missing or unreadable, it takes fallback, which may be empty.
func (d Dir) InheritWrap(name string, from Dir, fallback Recipient) error {
	w, err := from.readWrap(name)
	if err != nil {
		w = wrap{Recipient: fallback}
	}
	key, err := d.Key()
	if err != nil || w.Public == "" {
		return err
	}
	return d.writeWrap(name, key, w)
}

// RemoveWrap succeeds if the wrap is gone already.
func (d Dir) RemoveWrap(name string) error { return d.Remove(d.wrapPath(name)) }

// WrapNames lists the wraps, intact or not.
func (d Dir) WrapNames() (names []string) {
	entries, _ := os.ReadDir(d.wrapPath("")) // an unreadable directory has no usable wrap
	for _, entry := range entries {
		if isTemporary := strings.HasPrefix(entry.Name(), "."); !isTemporary {
			names = append(names, entry.Name())
		}
	}
	return names
}

// RecipientOf returns the public key that a wrap is for, or "" if the wrap is missing or damaged.
func (d Dir) RecipientOf(name string) string {
	w, _ := d.readWrap(name) // zero after an error
	return w.Public
}

func (d Dir) readWrap(name string) (wrap, error) {
	id, err := d.ID()
	if err != nil {
		return wrap{}, err
	}
	content, err := hostfile.ReadSmall(d.wrapPath(name))
	if err != nil {
		return wrap{}, err
	}
	w, err := decodeWrap(content, id)
	if err != nil {
		return wrap{}, errors.New(errors.KindOf(err), "the file %s: %w", d.wrapPath(name), err)
	}
	return w, nil
}

func decodeWrap(content []byte, id fscrypt.KeyID) (w wrap, _ error) {
	if err := jsonfile.Decode(content, wrapMagic, wrapVersion, &w); err != nil {
		return wrap{}, err
	}
	if w.KeyID != id.String() {
		return wrap{}, errors.New(errors.KindForeign, "it has the key of another directory")
	}
	return w, nil
}

// Unwrap returns the vault's key from a wrap. It changes nothing.
func (d Dir) Unwrap(name string, identity *age.X25519Identity) (key fscrypt.Key, _ error) {
	w, err := d.readWrap(name)
	if err != nil {
		return key, err
	}
	plaintext, err := decrypt(w.Key, identity)
	if err != nil {
		return key, errors.New(errors.KindCorrupt, "the file %s does not decrypt: %w", d.wrapPath(name), err)
	}
	copy(key[:], plaintext)
	return key, d.checkKey(key)
}

// ParseRecipient checks the public half of an age identity.
func ParseRecipient(public string) (*age.X25519Recipient, error) {
	recipient, err := age.ParseX25519Recipient(public)
	if err != nil { // its text would quote a private key that was given by mistake
		return nil, errors.New(errors.KindInvalid, "the recipient of a key is no public age key")
	}
	return recipient, nil
}

func encrypt(plaintext []byte, to age.Recipient) ([]byte, error) {
	var out bytes.Buffer
	w, err := age.Encrypt(&out, to)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(plaintext)
	err = cmp.Or(err, w.Close())
	return out.Bytes(), err
}

func decrypt(encrypted []byte, identity age.Identity) ([]byte, error) {
	r, err := age.Decrypt(bytes.NewReader(encrypted), identity)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(r, plaintextBytesMax))
}
