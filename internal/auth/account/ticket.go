package account

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"strconv"
	"strings"
)

// Ticket returns the proof that a share has logged in to the account. share is the name in the share's certificate.
// version is the log index of the account's last change, so a node can tell that its replica is too old.
//
//	ID/VERSION/MAC
func (a Account) Ticket(share string, version uint64) string {
	mac := hmac.New(sha256.New, a.Secret)
	mac.Write([]byte(share))
	return ID(a.Name) + "/" + strconv.FormatUint(version, 10) + "/" + base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

// Accepts reports whether ticket is the account's current one for a share.
func (a Account) Accepts(ticket, share string, version uint64) bool {
	return a.Exists() && hmac.Equal([]byte(ticket), []byte(a.Ticket(share, version)))
}

// ParseTicket returns what a ticket claims. A malformed ticket has the version 0.
func ParseTicket(ticket string) (id string, version uint64) {
	id, rest, _ := strings.Cut(ticket, "/")
	number, _, _ := strings.Cut(rest, "/")
	version, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return id, 0
	}
	return id, version
}
