package account

import (
	"crypto/rand"
	"crypto/subtle"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/crypto/argon2"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/unicode/norm"

	"dfs/internal/base/errors"
)

// The limits of a password.
const (
	PasswordCharactersMin = 8
	PasswordBytesMax      = 1024
)

// Password is an Argon2id hash with its parameters. Unlike bcrypt, Argon2 does not stop after 72 bytes.
type Password struct {
	Passes    uint32 `json:"passes"`
	MemoryKiB uint32 `json:"memory_kib"`
	Salt      []byte `json:"salt"`
	Hash      []byte `json:"hash"`
}

// Normal converts typed text to UTF-8 in NFC. Some clients send Latin-1, and some send accents as separate characters.
func Normal(text string) string {
	if !utf8.ValidString(text) {
		text, _ = charmap.Windows1252.NewDecoder().String(text)
	}
	return norm.NFC.String(text)
}

// CheckPassword returns an error of KindInvalid unless an account can have the password. No error quotes it.
func CheckPassword(password string) error {
	password = Normal(password)
	switch {
	case len(password) > PasswordBytesMax:
		return errors.New(errors.KindInvalid, "the password is longer than %d bytes", PasswordBytesMax)
	case strings.ContainsFunc(password, unicode.IsControl):
		return errors.New(errors.KindInvalid,
			"the password has a line break, a tab or another control character, which a login form cannot send")
	case utf8.RuneCountInString(password) < PasswordCharactersMin:
		return errors.New(errors.KindInvalid, "the password needs at least %d characters", PasswordCharactersMin)
	}
	return nil
}

// HashPassword takes about 30 ms and 19 MiB.
func HashPassword(password string) *Password {
	p := unmatchable()
	p.Hash = p.derive(password)
	return p
}

func unmatchable() *Password {
	return &Password{Passes: 2, MemoryKiB: 19 << 10, Salt: []byte(rand.Text())}
}

// Matches is false for a nil Password. It takes the same time then, which hides whether an account exists.
func (p *Password) Matches(password string) bool {
	if p == nil {
		p = unmatchable()
	}
	return subtle.ConstantTimeCompare(p.derive(password), p.Hash) == 1
}

func (p *Password) derive(password string) []byte {
	const threads, hashBytes = 1, 32
	return argon2.IDKey([]byte(Normal(password)), p.Salt, max(p.Passes, 1), p.MemoryKiB, threads, hashBytes)
}
