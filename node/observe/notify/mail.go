package notify

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	netmail "net/mail"
	"net/netip"
	"net/url"
	"os"
	"strings"

	"github.com/wneessen/go-mail"

	"dfs/internal/base/parse"
)

// envelope is what the query of a mail URL says.
type envelope struct {
	from  string
	to    []string
	plain bool // no TLS
}

func parseEnvelope(u *url.URL) (e envelope, err error) {
	query, err := url.ParseQuery(strings.ReplaceAll(u.RawQuery, "+", "%2B")) // addresses have plus signs
	if err != nil || strings.Trim(u.Path, "/") != "" {
		return e, invalid("write smtp://USER:PASSWORD@HOST?to=ADDRESS; %s", encodingAdvice)
	}
	for key, values := range query {
		if key != "to" && (key != "from" && key != "tls" || len(values) > 1) {
			return e, invalid("a mail URL takes only to=, one from= and one tls=; %s", encodingAdvice)
		}
	}
	recipients, err := netmail.ParseAddressList(strings.Join(query["to"], ","))
	if err != nil || len(recipients) == 0 {
		return e, invalid("a mail URL needs valid recipients: end it with ?to=ADDRESS,ADDRESS")
	}
	for _, r := range recipients {
		e.to = append(e.to, r.Address)
	}
	e.from = e.to[0]
	if user := u.User.Username(); strings.Contains(user, "@") {
		e.from = user
	}
	e.from = cmp.Or(query.Get("from"), e.from)
	if _, err := e.compose(Message{}); err != nil {
		return e, invalid("the sender or a recipient is no plain e-mail address: correct from= or to=")
	}
	e.plain, err = isPlain(u, query.Get("tls"))
	return e, err
}

func isPlain(u *url.URL, setting string) (bool, error) {
	local := parse.IsLoopback(u.Hostname())
	switch {
	case u.Scheme == "smtp" && u.Port() == "465":
		return false, invalid("port 465 expects TLS from the start: write smtps://")
	case setting == "" || setting == "on":
		return setting == "" && local && u.Scheme == "smtp", nil
	case setting != "off" || u.Scheme == "smtps":
		return false, invalid("tls= is on, or with smtp:// also off")
	case u.User != nil && !local:
		return false, invalid("tls=off would send the password unencrypted: leave out one of them")
	}
	return true, nil
}

func (e envelope) compose(m Message) (*mail.Msg, error) {
	msg := mail.NewMsg(mail.WithNoDefaultUserAgent())
	msg.Subject(m.Title)
	msg.SetGenHeader("Auto-Submitted", "auto-generated")
	msg.SetBodyString(mail.TypeTextPlain, m.Text)
	return msg, cmp.Or(msg.From(e.from), msg.To(e.to...))
}

func (t *Target) sendMail(ctx context.Context, m Message) error {
	if t.url.User == nil {
		return t.submit(ctx, m)
	}
	password, _ := t.url.User.Password()
	login := &passwordLogin{user: t.url.User.Username(), password: password, withoutTLS: t.mail.plain}
	err := t.submit(ctx, m, mail.WithSMTPAuthCustom(login))
	if challenge, found := login.nextChallenge(); found {
		err = t.submit(ctx, m, mail.WithSMTPAuth(challenge), mail.WithUsername(login.user), mail.WithPassword(password))
	}
	if err != nil {
		return t.redactMail(err)
	}
	return nil
}

// submit sends m over a connection of its own.
func (t *Target) submit(ctx context.Context, m Message, login ...mail.Option) error {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	msg, err := t.mail.compose(m)
	if err != nil {
		return err
	}
	port, policy, dial := "587", mail.TLSMandatory, new(net.Dialer).DialContext
	if t.url.Scheme == "smtps" { // with this policy, the library notices that the connection has TLS already
		port, policy, dial = "465", mail.TLSOpportunistic, new(tls.Dialer).DialContext
	} else if t.mail.plain {
		port, policy = "25", mail.NoTLS
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(t.url.Hostname(), cmp.Or(t.url.Port(), port)))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // the library would wait for the server's greeting for ever
	host, _ := os.Hostname()                            // without one, the address serves
	options := []mail.Option{mail.WithTLSPolicy(policy), mail.WithTimeout(Timeout), mail.WithHELO(helo(host, conn.LocalAddr())),
		mail.WithDialContextFunc(func(context.Context, string, string) (net.Conn, error) { return conn, nil })}
	client, err := mail.NewClient(t.url.Hostname(), append(options, login...)...)
	if err != nil {
		return err
	}
	if err := client.DialAndSendWithContext(ctx, msg); err != nil && !msg.IsDelivered() {
		return err
	}
	return nil
}

// helo returns the name for the greeting. RFC 5321 allows only a full name or an address, and servers refuse others.
func helo(host string, local net.Addr) string {
	address, _ := netip.ParseAddrPort(local.String()) // a TCP connection always has one
	switch {
	case strings.Contains(host, "."):
		return host
	case address.Addr().Is4():
		return "[" + address.Addr().String() + "]"
	}
	return "[IPv6:" + address.Addr().WithZone("").String() + "]"
}
