package archive

import (
	"cmp"
	stderrors "errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"filippo.io/age"

	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/parse"
)

const keyFileBytesMax = 16 << 20 // as in package age

var (
	// privateKey matches a key, or what is left of one. A whole key has 58 characters after the 1.
	privateKey  = regexp.MustCompile(`AGE-SECRET-KEY-(PQ-)?1[0-9A-Z]{0,58}`)
	commentLine = regexp.MustCompile(`(?m)^\s*#.*$`)
)

// HasPrivateKey reports whether text contains much of a private key, and so must not be shown.
func HasPrivateKey(text string) bool {
	const longerThanAName = 40
	return len(privateKey.FindString(strings.ToUpper(text))) > longerThanAName
}

// CreateKeyFile writes a new private key durably to path, which must not exist. It returns the key's recipient.
func CreateKeyFile(path string) (recipient string, _ error) {
	key, recipient, err := GenerateKey()
	if err != nil {
		return "", err
	}
	if err := WriteKeyFile(path, key); err != nil {
		return "", err
	}
	return recipient, nil
}

// WriteKeyFile writes a key durably to path, which must not exist. Only the owner may read it.
func WriteKeyFile(path string, key []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(key)
	if err := cmp.Or(err, f.Sync(), f.Close(), durable.SyncDir(filepath.Dir(path))); err != nil {
		return stderrors.Join(err, os.Remove(path))
	}
	return nil
}

// ReadIdentities reads key files in the format of age-keygen. It ignores their encoding, and all that vault.FindKeys
// does. No error quotes a key.
func ReadIdentities(paths []string) (Identities, error) {
	var all Identities
	for _, path := range paths {
		if HasPrivateKey(path) {
			return nil, errors.New(errors.KindInvalid,
				"--identity takes the name of a key file, not the key: save the key in a file, and give that file")
		}
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		text, err := io.ReadAll(io.LimitReader(f, keyFileBytesMax))
		_ = f.Close() // only read
		if err != nil {
			return nil, err
		}
		keys, err := parseKeyFile(string(text))
		if err != nil {
			return nil, errors.New(errors.KindInvalid, "%s %w", path, err)
		}
		all = append(all, keys...)
	}
	return all, nil
}

// parseKeyFile returns errors whose text follows the file's name.
func parseKeyFile(text string) (Identities, error) {
	text = strings.ToUpper(parse.Pasted(text))
	found := vault.FindKeys(commentLine.ReplaceAllString(text, ""))
	if len(found) == 0 {
		found = vault.FindKeys(text) // a file that has lost its line breaks is one comment
	}
	if len(found) == 0 {
		return nil, stderrors.New(whyNoKey(text))
	}
	var keys Identities
	for _, key := range found { // a label such as "age secret key is" looks like the beginning of a key
		if parsed, err := age.ParseIdentities(strings.NewReader(key)); err == nil {
			keys = append(keys, parsed...)
		}
	}
	if len(keys) == 0 {
		return nil, stderrors.New("has a private key that is cut short or mistyped: copy the key again")
	}
	return keys, nil
}

func whyNoKey(text string) string {
	const wanted = "an age key file, which has a line that starts with AGE-SECRET-KEY-1"
	switch {
	case strings.TrimSpace(text) == "":
		return "is empty; give " + wanted
	case strings.HasPrefix(text, "AGE-ENCRYPTION.ORG/"), strings.Contains(text, "BEGIN AGE ENCRYPTED FILE"):
		return "is itself encrypted; decrypt it with age --decrypt, and give the result"
	case strings.Contains(text, "AGE-PLUGIN-"), strings.Contains(text, "PRIVATE KEY-----"):
		return "has a key for SSH, TLS or an age plugin; give " + wanted
	case strings.Contains(text, "AGE1"):
		return "has only a public key; give " + wanted
	}
	return "is not " + wanted
}
