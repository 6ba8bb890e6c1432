package publiclink

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	"dfs/internal/auth/account"
)

// ticketPrefix tells a link from an account and a certificate, whose names have no colon.
const ticketPrefix = "link:"

// Ticket returns the proof that a share has opened a link. share is the name in the share's certificate. version is a
// log index that a node's replica must have reached to judge the ticket.
//
//	link:ID/VERSION/MAC
func Ticket(id string, maker account.Account, share string, version uint64) string {
	mac := hmac.New(sha256.New, maker.Secret)
	mac.Write(fmt.Appendf(nil, "%s%s/%d/%s", ticketPrefix, id, version, share))
	return fmt.Sprintf("%s%s/%d/%s", ticketPrefix, id, version, base64.RawURLEncoding.EncodeToString(mac.Sum(nil)))
}

// ParseTicket returns what a ticket claims. isLink is false for the ticket of an account.
func ParseTicket(ticket string) (id string, version uint64, isLink bool) {
	id, version = account.ParseTicket(ticket)
	id, isLink = strings.CutPrefix(id, ticketPrefix)
	return id, version, isLink
}

// Accepts reports whether the leader has given the ticket to a share, since the last change of the maker's account.
func Accepts(ticket string, maker account.Account, share string) bool {
	id, version, _ := ParseTicket(ticket)
	return maker.Exists() && hmac.Equal([]byte(ticket), []byte(Ticket(id, maker, share, version)))
}
