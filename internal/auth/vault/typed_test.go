package vault

import (
	"strings"
	"testing"

	"filippo.io/age"

	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/hostfile/jsonfile"
)

func TestRecoveryKeyAsPeopleCopyIt(t *testing.T) {
	key, recipient := newKey(t)
	digits := key[len(recoveryPrefix):]
	for name, text := range map[string]string{
		"lower case":  strings.ToLower(key),
		"lines":       "  " + key[:30] + "\r\n> " + key[30:] + "\r\n",
		"spaces":      strings.Join(strings.Split(key, ""), " "),
		"a key file":  "\ufeff# public key: " + recipient + "\n" + key + "\n# keep it safe\n",
		"long dashes": "“" + strings.ReplaceAll(key, "-", "–") + "”.",
		"handwriting": "age-secret-key-l" + strings.NewReplacer("0", "O", "L", "1", "8", "B").Replace(digits),
		"UTF-16":      "\xff\xfe" + strings.Join(strings.Split(key, ""), "\x00") + "\x00",
	} {
		identity, err := ParseRecoveryKey(text)
		if err != nil || identity.String() != key || IsCutShort(text) {
			t.Errorf("%s: %v", name, err)
		}
	}
	_, err := ParseRecoveryKey(key[:50])
	says(t, err, "cut short")
	_, err = ParseRecoveryKey(key[:40] + strings.Repeat("Q", 3) + key[43:])
	says(t, err, "typing mistake")
}

func TestNewPassphrase(t *testing.T) {
	key, _ := newKey(t)
	says(t, CheckPassphrase("  short   one  "), "at least 12")
	says(t, CheckPassphrase(key), "is a recovery key")
	says(t, CheckPassphrase("caf\xe9 au lait, please"), "UTF-8")
	says(t, CheckPassphrase(strings.Repeat("a", PassphraseBytesMax+1)), "at most")
}

func FuzzRecoveryKey(f *testing.F) {
	key, _ := newKey(f)
	f.Add(key)
	f.Add(strings.ToLower(key[:60]))
	f.Fuzz(func(t *testing.T, text string) {
		digits, _ := recoveryDigitsOf(text)
		if _, err := ParseRecoveryKey(text); err != nil && len(digits) > 20 && strings.Contains(err.Error(), digits) {
			t.Errorf("the error quotes the key: %v", err)
		}
	})
}

func FuzzWrap(f *testing.F) {
	key := fscrypt.Key{1}
	identity, err := age.GenerateX25519Identity()
	must(f, err)
	encrypted, err := encrypt(key[:], identity.Recipient())
	must(f, err)
	content, err := jsonfile.Encode(wrapMagic, wrapVersion, wrap{KeyID: key.ID().String(), Key: encrypted})
	must(f, err)
	f.Add(content)
	f.Add(encrypted)
	f.Fuzz(func(t *testing.T, content []byte) {
		if w, err := decodeWrap(content, key.ID()); err == nil {
			content = w.Key
		}
		if plaintext, err := decrypt(content, identity); err == nil && len(plaintext) > plaintextBytesMax {
			t.Errorf("%d bytes were decrypted", len(plaintext))
		}
	})
}
