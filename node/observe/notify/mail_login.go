package notify

import (
	"errors"
	"slices"

	"github.com/wneessen/go-mail"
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

// challenges are the mechanisms that dfs tries after a password, the best first. The library's own choice includes NTLM.
var challenges = []mail.SMTPAuthType{
	mail.SMTPAuthSCRAMSHA256PLUS, mail.SMTPAuthSCRAMSHA256, mail.SMTPAuthSCRAMSHA1PLUS, mail.SMTPAuthSCRAMSHA1, mail.SMTPAuthCramMD5,
}

// nextChallenge returns the mechanism to try, if the login has failed at a server that also offers a challenge.
func (l *passwordLogin) nextChallenge() (_ mail.SMTPAuthType, found bool) {
	for _, challenge := range challenges {
		if !l.accepted && slices.Contains(l.offered, string(challenge)) {
			return challenge, true
		}
	}
	return "", false
}
