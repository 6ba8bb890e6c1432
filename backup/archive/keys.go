package archive

import (
	"bytes"
	"crypto/sha256"
	stderrors "errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"filippo.io/age"

	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
)

// recipientsMax bounds the age header of a frame, which has a stanza of up to 2 KiB for each recipient.
const recipientsMax = 16

// Digest identifies a set of recipients. The zero Digest is the empty set.
type Digest [16]byte

// Recipients are the public keys to which frames are encrypted. The zero value encrypts nothing.
type Recipients struct {
	texts  []string
	digest Digest
}

// ParseRecipients parses age public keys.
func ParseRecipients(texts []string) (Recipients, error) {
	texts = slices.Clone(texts)
	for i, text := range texts {
		texts[i] = cleanRecipient(text)
	}
	texts = slices.Compact(slices.Sorted(slices.Values(texts)))
	if len(texts) == 0 {
		return Recipients{}, nil
	}
	if len(texts) > recipientsMax {
		return Recipients{}, errors.New(errors.KindInvalid, "a backup can have at most %d recipients", recipientsMax)
	}
	r := Recipients{texts: texts}
	if _, ok := r.keys(); !ok {
		// The text is not shown, because it may be a private key given by mistake.
		return Recipients{}, errors.New(errors.KindInvalid,
			"a recipient must be an age public key, which starts with age1; dfs backup keygen makes one")
	}
	if _, _, err := r.encrypt(nil, nil); err != nil {
		return Recipients{}, errors.New(errors.KindInvalid, "these recipients cannot be combined: %w", err)
	}
	sum := sha256.Sum256([]byte(strings.Join(texts, "\n")))
	r.digest = Digest(sum[:len(r.digest)])
	return r, nil
}

// cleanRecipient removes what pasting adds to a key. It leaves a text that age accepts, because stored digests cover
// that exact text.
func cleanRecipient(text string) string {
	if _, err := age.ParseRecipients(strings.NewReader(text)); err == nil {
		return text
	}
	return strings.TrimFunc(strings.ToLower(parse.Pasted(text)), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r)
	})
}

// Texts returns the keys in the form that ParseRecipients takes.
func (r Recipients) Texts() []string { return r.texts }

// Digest returns what a header records of r.
func (r Recipients) Digest() Digest { return r.digest }

// keys parses the texts. Each frame does that anew, because a text has a checksum. A flipped bit in a parsed key would
// make all later frames unreadable, and only the private key could show that.
func (r Recipients) keys() (keys []age.Recipient, ok bool) {
	for _, text := range r.texts {
		parsed, err := age.ParseRecipients(strings.NewReader(text))
		if err != nil || len(parsed) != 1 {
			return nil, false
		}
		keys = append(keys, parsed[0])
	}
	return keys, true
}

// encrypt writes into buffer if the result fits there. fileKey decrypts this result, and no other.
func (r Recipients) encrypt(buffer, plain []byte) (sealed []byte, fileKey Identities, _ error) {
	keys, ok := r.keys()
	if !ok {
		return nil, nil, FailedCheck("a recipient")
	}
	first := &keyKeeper{Recipient: keys[0]}
	keys[0] = first
	out := bytes.NewBuffer(buffer[:0])
	w, err := age.Encrypt(out, keys...)
	if err != nil {
		return nil, nil, err
	}
	if _, err := w.Write(plain); err != nil {
		return nil, nil, err
	}
	if err := w.Close(); err != nil {
		return nil, nil, err
	}
	return out.Bytes(), Identities{age.NewInjectedFileKeyIdentity(first.fileKey)}, nil
}

// keyKeeper is a recipient that remembers the random key which age has made for one file.
type keyKeeper struct {
	age.Recipient
	fileKey []byte
}

var _ age.RecipientWithLabels = (*keyKeeper)(nil)

// WrapWithLabels is what age calls in place of Wrap. The labels keep post-quantum recipients apart from others.
func (k *keyKeeper) WrapWithLabels(fileKey []byte) ([]*age.Stanza, []string, error) {
	k.fileKey = bytes.Clone(fileKey)
	if labelled, ok := k.Recipient.(age.RecipientWithLabels); ok {
		return labelled.WrapWithLabels(fileKey)
	}
	stanzas, err := k.Wrap(fileKey)
	return stanzas, nil, err
}

// Identities are the private keys that may decrypt frames.
type Identities []age.Identity

// GenerateKey returns the text of a new key file, and its recipient.
func GenerateKey() (file []byte, recipient string, err error) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, "", err
	}
	return fmt.Appendf(nil, "# public key: %s\n%s\n", key.Recipient(), key), key.Recipient().String(), nil
}

// decrypt returns KindAccess if no identity fits. It writes into buffer if the result fits there.
func (ids Identities) decrypt(buffer, sealed []byte) ([]byte, error) {
	if len(ids) == 0 {
		return nil, errors.New(errors.KindAccess, "the backup is encrypted: give its key with --identity FILE")
	}
	// age.Decrypt would allocate a buffer for each 64 KiB.
	r, size, err := age.DecryptReaderAt(bytes.NewReader(sealed), int64(len(sealed)), ids...)
	if _, ok := stderrors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, errors.New(errors.KindAccess, "wrong key: the backup is encrypted to other recipients")
	}
	if err != nil {
		return nil, err
	}
	plain := slices.Grow(buffer[:0], int(size))[:size]
	_, err = io.ReadFull(io.NewSectionReader(r, 0, size), plain)
	return plain, err
}
