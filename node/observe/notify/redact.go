package notify

import (
	"cmp"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// A server can repeat a secret quoted, encoded or cut short, so searching its reply for the secret is not enough.
// Instead, an error keeps only what is known to be harmless.

const (
	hidden         = "[hidden]"
	secretBytesMin = 4 // shorter secrets are too common inside other words
)

var (
	plainWord = regexp.MustCompile(`^([A-Za-z][a-z]+|SMTP|AUTH|STARTTLS|TLS|MAIL|FROM|RCPT|TO|DATA|EOF)$`)
	replyCode = regexp.MustCompile(`^[45](\d\d|\.\d\.\d{1,3})$`)
)

// localCause returns the cause of err if that quotes nothing from a server's reply, or else nil.
func localCause(err error) error {
	if cause, ok := errors.AsType[*net.OpError](err); ok {
		return cause
	}
	if cause, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return cause
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the server has closed the connection")
	}
	return nil
}

// redactHTTP keeps none of a server's text. The errors of net/http quote whatever it cannot parse.
func redactHTTP(err error) error {
	return cmp.Or(localCause(err), errors.New("the server's reply is not valid HTTP: "+hidden))
}

// redactMail keeps the recipients, and those reply codes and plain words that are no part of the login.
func (t *Target) redactMail(err error) error {
	if cause := localCause(err); cause != nil {
		return cause
	}
	var shown []string
	for field := range strings.FieldsSeq(err.Error()) {
		field = strings.Trim(field, `"`)
		if !t.isHarmless(strings.Trim(field, `.,:;()<>"`)) {
			field = hidden
		}
		shown = append(shown, field)
	}
	return errors.New(strings.Join(slices.Compact(shown), " "))
}

func (t *Target) isHarmless(word string) bool {
	if slices.Contains(t.mail.to, word) {
		return true
	}
	if !plainWord.MatchString(word) && !replyCode.MatchString(word) {
		return false
	}
	password, _ := t.url.User.Password()
	return !reveals(word, password) && !reveals(word, t.url.User.Username())
}

// reveals reports whether word is a part of secret or contains one of its words, ignoring case and punctuation.
func reveals(word, secret string) bool {
	if word == base64.RawStdEncoding.EncodeToString([]byte(secret)) {
		return true
	}
	word = strings.ToLower(word)
	parts := strings.FieldsFunc(strings.ToLower(secret), func(r rune) bool {
		return r > unicode.MaxASCII || !unicode.In(r, unicode.Letter, unicode.Digit)
	})
	isInWord := func(part string) bool { return len(part) >= secretBytesMin && strings.Contains(word, part) }
	return strings.Contains(strings.Join(parts, ""), word) || slices.ContainsFunc(parts, isInWord)
}
