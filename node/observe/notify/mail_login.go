package notify

import (
	"errors"
	"slices"
	"strings"

	"github.com/wneessen/go-mail/smtp"
)

// passwordLogin authenticates with PLAIN or LOGIN. The library would prefer a challenge such as CRAM-MD5, which some
// servers offer although they cannot check it against their hashed passwords.
type passwordLogin struct {
	user, password string
	withoutTLS     bool // allowed on loopback only

	offered   []string
	mechanism smtp.Auth
	accepted  bool
}

var _ smtp.Auth = (*passwordLogin)(nil)

// Start implements smtp.Auth.
func (l *passwordLogin) Start(server *smtp.ServerInfo) (string, []byte, error) {
	l.offered = server.Auth
	switch {
	case slices.Contains(l.offered, "PLAIN"):
		l.mechanism = smtp.PlainAuth("", l.user, l.password, server.Name, l.withoutTLS)
	case slices.Contains(l.offered, "LOGIN"):
		l.mechanism = smtp.LoginAuth(l.user, l.password, server.Name, l.withoutTLS)
	default:
		return "", nil, errors.New("the server offers no login by password")
	}
	return l.mechanism.Start(server)
}

// Next implements smtp.Auth.
func (l *passwordLogin) Next(challenge []byte, more bool) ([]byte, error) {
	l.accepted = !more
	return l.mechanism.Next(challenge, more)
}

// needsChallenge reports whether the login has failed at a server that also offers a challenge.
func (l *passwordLogin) needsChallenge() bool {
	isChallenge := func(name string) bool { return name == "CRAM-MD5" || strings.HasPrefix(name, "SCRAM-") }
	return !l.accepted && slices.ContainsFunc(l.offered, isChallenge)
}
