package vault

import (
	"os"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"filippo.io/age"
	"golang.org/x/text/unicode/norm"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/parse"
)

// What an operator types: the recovery key, or the passphrase.

const (
	// PassphraseRunesMin is long, because a thief can guess at a stolen disk without any limit.
	PassphraseRunesMin = 12
	// PassphraseBytesMax keeps a wrong file from becoming the passphrase.
	PassphraseBytesMax = 1024

	// scryptWork is the logarithm of scrypt's cost: 256 MiB, and about a second.
	scryptWork = 18

	recoveryPrefix = "AGE-SECRET-KEY-1"
	recoveryDigits = 58
	hybridPrefix   = "AGE-SECRET-KEY-PQ-1" // only a backup key can have it
)

// keyForm matches what follows AGESECRETKEY in a key or in its beginning, if the text has only capitals and digits.
var keyForm = regexp.MustCompile(`^(PQ)?[1IL]([0-9A-Z]{0,58})`)

// lookalikes corrects the characters that a key never has, and that handwriting confuses with others.
var lookalikes = strings.NewReplacer("O", "0", "I", "L", "1", "L", "B", "8")

// NewRecoveryKey returns a new key as the operator writes it down, and its public half.
func NewRecoveryKey() (key, recipient string, _ error) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return "", "", err
	}
	return identity.String(), identity.Recipient().String(), nil
}

// FindKeys finds age's private keys whatever their case, spaces, dashes, line breaks and lookalikes, and whatever text
// surrounds them. It returns them as age writes them. They may be cut short or mistyped.
func FindKeys(text string) (keys []string) {
	squeezed := strings.Map(func(r rune) rune {
		if r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r)) {
			return unicode.ToUpper(r)
		}
		return -1
	}, parse.Pasted(text))
	for _, rest := range strings.Split(squeezed, "AGESECRETKEY")[1:] {
		switch match := keyForm.FindStringSubmatch(rest); {
		case match == nil:
		case match[1] == "":
			keys = append(keys, recoveryPrefix+lookalikes.Replace(match[2]))
		default:
			keys = append(keys, hybridPrefix+lookalikes.Replace(match[2]))
		}
	}
	return keys
}

func recoveryDigitsOf(text string) (digits string, found bool) {
	keys := FindKeys(text)
	if len(keys) == 0 {
		return "", false
	}
	return strings.CutPrefix(keys[0], recoveryPrefix)
}

// IsRecoveryKey reports whether text has a recovery key, or the beginning of one.
func IsRecoveryKey(text string) bool {
	_, found := recoveryDigitsOf(text)
	return found
}

// IsCutShort reports whether text has only the beginning of a recovery key, so that a further line may follow.
func IsCutShort(text string) bool {
	digits, found := recoveryDigitsOf(text)
	return found && len(digits) < recoveryDigits
}

// ParseRecoveryKey reads a key as people copy it. No error quotes the key.
func ParseRecoveryKey(text string) (*age.X25519Identity, error) {
	digits, _ := recoveryDigitsOf(text)
	if len(digits) < recoveryDigits {
		return nil, errors.New(errors.KindInvalid, "the recovery key is cut short: it has %d characters after %s, not %d",
			len(digits), recoveryPrefix, recoveryDigits)
	}
	identity, err := age.ParseX25519Identity(recoveryPrefix + digits)
	if err != nil {
		return nil, errors.New(errors.KindInvalid, "the recovery key has a typing mistake: its checksum does not fit")
	}
	return identity, nil
}

// TypedBytesMax bounds what is read of a file with a passphrase or a key.
const TypedBytesMax = 64 << 10

// normalPassphrase is equal for the ways in which keyboards and editors give the same words.
func normalPassphrase(text string) string {
	return norm.NFC.String(strings.Join(strings.Fields(text), " "))
}

// CheckPassphrase reports why text cannot be a new passphrase.
func CheckPassphrase(text string) error {
	switch text = normalPassphrase(text); {
	case IsRecoveryKey(text):
		return errors.New(errors.KindInvalid, "that is a recovery key: choose a passphrase of several words")
	case len(text) > PassphraseBytesMax || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl):
		return errors.New(errors.KindInvalid, "a passphrase is printable UTF-8 of at most %d bytes", PassphraseBytesMax)
	case utf8.RuneCountInString(text) < PassphraseRunesMin:
		return errors.New(errors.KindInvalid, "a passphrase needs at least %d characters, such as five random words",
			PassphraseRunesMin)
	}
	return nil
}

// NewPassphrase makes the identity behind a passphrase. With its Recipient, a member wraps its key for the passphrase
// without knowing it.
func NewPassphrase(text string) (Recipient, error) { return newPassphrase(text, scryptWork) }

func newPassphrase(text string, work int) (Recipient, error) {
	if err := CheckPassphrase(text); err != nil {
		return Recipient{}, err
	}
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return Recipient{}, err
	}
	scrypt, err := age.NewScryptRecipient(normalPassphrase(text))
	if err != nil {
		return Recipient{}, err
	}
	scrypt.SetWorkFactor(work)
	encrypted, err := encrypt([]byte(identity.String()), scrypt)
	return Recipient{Public: identity.Recipient().String(), Identity: encrypted}, err
}

// KeyFor returns the vault's key for a recovery key or a passphrase. It changes nothing, and needs no cluster.
func (d Dir) KeyFor(typed string) (fscrypt.Key, error) {
	name, what, identityOf := PassphraseWrap, "passphrase", passphraseIdentity
	if IsRecoveryKey(typed) {
		name, what, identityOf = RecoveryWrap, "recovery key", d.recoveryIdentity
	}
	w, err := d.readWrap(name)
	if os.IsNotExist(err) && !hostfile.Exists(d.wrapPath("")) {
		return fscrypt.Key{}, errors.New(errors.KindAccess, "%s has lost its directory %s, which has its keys; if e2fsck "+
			"has put that into lost+found, move it back; or let the leader or another member unlock it, if one can",
			escape.ShellWord(d.Path), wrapsName)
	}
	if os.IsNotExist(err) && name == PassphraseWrap {
		return fscrypt.Key{}, errors.New(errors.KindAccess, "%s has no passphrase, and that is no recovery key, which "+
			"begins with %s", escape.ShellWord(d.Path), recoveryPrefix)
	}
	if err != nil {
		return fscrypt.Key{}, errors.New(errors.KindOf(err), "the %s cannot open %s: %w; another way to unlock it may "+
			"work, such as dfs unlock on another member, and repairs that file", what, escape.ShellWord(d.Path), err)
	}
	identity, err := identityOf(typed, w.Recipient)
	if err != nil {
		return fscrypt.Key{}, err
	}
	return d.Unwrap(name, identity)
}

func (d Dir) recoveryIdentity(typed string, of Recipient) (*age.X25519Identity, error) {
	identity, err := ParseRecoveryKey(typed)
	if err == nil && identity.Recipient().String() != of.Public {
		err = errors.New(errors.KindAccess, "that is not the recovery key of %s: it is another cluster's, or older "+
			"or newer than this directory's; the right key has the public half %s", escape.ShellWord(d.Path), of.Public)
	}
	return identity, err
}

func passphraseIdentity(typed string, of Recipient) (*age.X25519Identity, error) {
	wrong := errors.New(errors.KindAccess, "the passphrase is wrong")
	scrypt, err := age.NewScryptIdentity(normalPassphrase(typed))
	if err != nil { // it is empty
		return nil, wrong
	}
	scrypt.SetMaxWorkFactor(scryptWork)
	private, err := decrypt(of.Identity, scrypt)
	if err != nil {
		return nil, wrong
	}
	identity, err := age.ParseX25519Identity(string(private))
	if err != nil {
		return nil, wrong
	}
	return identity, nil
}
