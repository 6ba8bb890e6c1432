// Package token encodes the one line with which a machine enrols in a cluster.
//
// A token is "dfs1" followed by these bytes in lower-case base32. The digit is the version.
//
//	 2  length of everything, big-endian
//	16  secret
//	32  fingerprint of the cluster's CA
//	 8  expiry in Unix seconds, big-endian
//	    role and node addresses, separated by spaces
//	 4  CRC32C of all before it, big-endian
//
// The role and the expiry serve only for early and clear errors. The cluster goes by its own record of the token.
package token

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	stderrors "errors"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"dfs/internal/auth/pki"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
)

const (
	// AddrsMax bounds the addresses in a token.
	AddrsMax = 9
	// IDDigits is the length of a token's id.
	IDDigits = 12

	magic    = "dfs"
	version  = '1'
	alphabet = "abcdefghijklmnopqrstuvwxyz234567"

	secretAt      = 2
	fingerprintAt = secretAt + len(Secret{})
	expiryAt      = fingerprintAt + len(pki.Fingerprint{})
	wordsAt       = expiryAt + 8
	checksumBytes = 4
)

var encoding = base32.NewEncoding(alphabet).WithPadding(base32.NoPadding)

// Secret is the part of a token that proves the right to enrol.
type Secret [16]byte

// NewSecret returns a random secret.
func NewSecret() Secret {
	var s Secret
	_, _ = rand.Read(s[:]) // documented never to fail
	return s
}

// Hash returns what the cluster stores in place of s.
func (s Secret) Hash() string {
	sum := sha256.Sum256(s[:])
	return hex.EncodeToString(sum[:])
}

// ID returns the token's name in lists and logs. It is a prefix of the hash.
func (s Secret) ID() string { return s.Hash()[:IDDigits] }

// Token is what a new machine needs to find the cluster, to recognise it, and to be let in.
type Token struct {
	Secret  Secret
	CA      pki.Fingerprint
	Expires time.Time
	Role    pki.Role
	Addrs   []string // host:port; 1 to AddrsMax
}

// Encode returns the token's line. It is not named String, so that formatting a Token does not print a usable one.
func (t Token) Encode() string {
	b := slices.Concat(make([]byte, secretAt), t.Secret[:], t.CA[:])
	b = binary.BigEndian.AppendUint64(b, uint64(t.Expires.Unix()))
	b = append(b, string(t.Role)+" "+strings.Join(t.Addrs, " ")...)
	binary.BigEndian.PutUint16(b, uint16(len(b)+checksumBytes))
	return magic + string(version) + encoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc.Checksum(b)))
}

var (
	// label matches what may precede a pasted token, once spaces and punctuation are gone.
	label = regexp.MustCompile(`^((sudo)?dfs(join|login)|(dfs)?token)`)
	// tokenStart matches the beginning of a token anywhere in a text.
	tokenStart = regexp.MustCompile(magic + string(version) + `[` + alphabet + `]{40}`)
)

// Parse is the inverse of Encode. It ignores the encoding, case, white space, punctuation and invisible characters, and
// a label or dfs command before the token. Errors are KindInvalid or KindTooNew, and never quote the token.
func Parse(text string) (Token, error) {
	text = normalize(text)
	if at := tokenStart.FindStringIndex(text); at != nil && at[0] > 0 {
		return Token{}, invalid("other text precedes the token: give only the token, which begins with dfs1")
	}
	text, ok := strings.CutPrefix(text, magic)
	switch {
	case !ok || text == "" || text[0] < version || text[0] > '9':
		return Token{}, invalid("this is not a token: a token begins with dfs1, and comes from dfs token create")
	case text[0] > version:
		return Token{}, errors.New(errors.KindTooNew, "the token comes from a newer version of dfs: upgrade this one")
	}
	b, err := unwrap(text[1:])
	if err != nil {
		return Token{}, err
	}
	return decode(b)
}

// normalize returns the letters and digits of a pasted text, without its label.
func normalize(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) || r == '/' { // an appended path is not to be ignored
			return unicode.ToLower(r)
		}
		return -1
	}, parse.Pasted(text))
	return label.ReplaceAllString(text, "")
}

// IsCutShort reports whether text has at most the beginning of a token, so that a further line may follow.
func IsCutShort(text string) bool {
	_, err := Parse(text)
	return strings.HasPrefix(magic, normalize(text)) || stderrors.Is(err, errCutShort)
}

var errCutShort = stderrors.New("the token is cut short")

// unwrap decodes the base32 text, checks its length and checksum, and returns the bytes before the checksum.
func unwrap(text string) ([]byte, error) {
	const prefixChars, lengthChars = len(magic) + 1, 4
	if i := strings.IndexFunc(text, func(r rune) bool { return !strings.ContainsRune(alphabet, r) }); i >= 0 {
		return nil, invalid("the token is damaged, or other text follows it: character %d is not one of a-z and 2-7; "+
			"copy only the token", prefixChars+i+1)
	}
	if len(text) < lengthChars {
		return nil, invalid("%w: copy the whole line", errCutShort)
	}
	head, err := encoding.DecodeString(text[:lengthChars])
	if err != nil {
		return nil, errDamaged()
	}
	size := int(binary.BigEndian.Uint16(head))
	switch want := encoding.EncodedLen(size); {
	case size < wordsAt+checksumBytes:
		return nil, errDamaged()
	case len(text) < want:
		return nil, invalid("%w: it has %d of %d characters; copy the whole line",
			errCutShort, prefixChars+len(text), prefixChars+want)
	case len(text) > want:
		return nil, invalid("the token has %d characters too many: give only the token", len(text)-want)
	}
	b, err := encoding.DecodeString(text)
	if err != nil || crc.Checksum(b[:size-checksumBytes]) != binary.BigEndian.Uint32(b[size-checksumBytes:]) {
		return nil, errDamaged()
	}
	return b[:size-checksumBytes], nil
}

func decode(b []byte) (Token, error) {
	words := strings.Split(string(b[wordsAt:]), " ")
	role, err := pki.ParseRole(words[0])
	if err != nil {
		return Token{}, errors.New(errors.KindTooNew, "this version of dfs does not know the token's role: upgrade it")
	}
	t := Token{
		Secret: Secret(b[secretAt:fingerprintAt]), CA: pki.Fingerprint(b[fingerprintAt:expiryAt]),
		Expires: time.Unix(int64(binary.BigEndian.Uint64(b[expiryAt:])), 0), Role: role, Addrs: words[1:],
	}
	if len(t.Addrs) == 0 || len(t.Addrs) > AddrsMax {
		return Token{}, invalid("the token has %d addresses; it needs 1 to %d", len(t.Addrs), AddrsMax)
	}
	for _, addr := range t.Addrs {
		if _, err := parse.Address(addr); err != nil {
			return Token{}, invalid("the token has a bad address: %w", err)
		}
	}
	return t, nil
}

func errDamaged() error { return invalid("the token is damaged: its checksum is wrong; copy it again") }

func invalid(format string, args ...any) error {
	return errors.New(errors.KindInvalid, format, args...)
}

// Expired returns the error for a token that expired at that time.
func Expired(at time.Time) error {
	return errors.New(errors.KindPermission, "the token expired at %s: create a new one (dfs token create)",
		at.UTC().Format(time.DateTime+" UTC"))
}
