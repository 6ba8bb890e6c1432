// Package notify delivers one message by e-mail, to ntfy or to a webhook. Package watch decides when.
//
// A target's URL is a secret, apart from its scheme, its host and the recipients of mail. No error and no text from
// this package contains the rest. Delivery needs only the network and the system's CA certificates.
package notify

import (
	"io"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
)

// Kind is the protocol of a target.
type Kind string

// The kinds.
const (
	Mail      Kind = "mail"
	Ntfy      Kind = "ntfy"
	Webhook   Kind = "webhook"
	Heartbeat Kind = "heartbeat"
)

// DefaultAfter is the usual Settings.After.
const DefaultAfter = time.Minute

const (
	afterMin, afterMax = time.Second, 24 * time.Hour
	urlBytesMax        = 2048
	encodingAdvice     = "in a password, write / ? # % and a space as %2F %3F %23 %25 and %20"
)

// Settings is a target as the user gave it. The JSON form is stored.
type Settings struct {
	URL       string `json:"url"`
	Heartbeat bool   `json:"heartbeat,omitempty"`
	// After is how long a problem must last, or the time between two heartbeats.
	After time.Duration `json:"after_ns"`
}

// HasPassword reports whether the URL logs in to an account. A token in its path or query opens only that target.
func (s Settings) HasPassword() bool {
	u, err := url.Parse(s.URL)
	return err != nil || u.User != nil
}

// Target is a valid receiver of messages.
type Target struct {
	Kind Kind
	url  *url.URL // of ntfy: that of the HTTP request
	mail envelope
}

var ntfyTopic = regexp.MustCompile(`/[-_A-Za-z0-9]{1,64}$`)

func invalid(format string, args ...any) error {
	return errors.New(errors.KindInvalid, format, args...)
}

// ReadURL reads a file that has only a URL.
func ReadURL(r io.Reader) (string, error) {
	const fileBytesMax = 8 * urlBytesMax
	text, err := io.ReadAll(io.LimitReader(r, fileBytesMax+1))
	if len(text) > fileBytesMax {
		return "", invalid("the input is too long for one URL")
	}
	return strings.TrimSpace(parse.Pasted(string(text))), err
}

// Parse checks s without using the network. Its errors are KindInvalid.
func Parse(s Settings) (*Target, error) {
	if s.After < afterMin || s.After > afterMax {
		return nil, invalid("--after %v is outside 1s to 24h", s.After)
	}
	u, err := parseURL(s.URL)
	if err != nil {
		return nil, err
	}
	t := &Target{Kind: Webhook, url: u}
	switch u.Scheme {
	case "http", "https":
	case "ntfy", "ntfy+https", "ntfy+http":
		t.Kind, u.Path = Ntfy, strings.TrimSuffix(u.Path, "/")
		if u.Scheme = strings.TrimPrefix(u.Scheme, "ntfy+"); u.Scheme == "ntfy" {
			u.Scheme = "https"
		}
		if !ntfyTopic.MatchString(u.Path) {
			return nil, invalid("write ntfy://HOST/TOPIC, with a topic of up to 64 letters, digits, - and _")
		}
	case "smtp", "smtps":
		t.Kind = Mail
		if t.mail, err = parseEnvelope(u); err != nil {
			return nil, err
		}
	default:
		return nil, invalid("the URL must begin with smtp://, smtps://, ntfy://, ntfy+http://, https:// or http://")
	}
	if s.Heartbeat {
		if t.Kind != Webhook {
			return nil, invalid("--heartbeat needs an https:// or http:// URL")
		}
		t.Kind = Heartbeat
	}
	return t, nil
}

func parseURL(text string) (*url.URL, error) {
	if len(text) > urlBytesMax {
		return nil, invalid("the URL is longer than %d bytes", urlBytesMax)
	}
	u, err := url.Parse(text) // its error quotes the URL
	if err != nil || !utf8.ValidString(text) || strings.Contains(text, "#") || strings.ContainsFunc(text, unicode.IsSpace) {
		return nil, invalid("the URL is malformed; %s", encodingAdvice)
	}
	if u.Hostname() == "" || !utf8.ValidString(u.Host) {
		return nil, invalid("the URL names no server: write smtp://HOST?to=ADDRESS, ntfy://HOST/TOPIC or https://HOST/PATH")
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || port == 0) {
		return nil, invalid("the URL's port is outside 1 to 65535")
	}
	return u, nil
}

// CheckKind fails if a webhook seems to be a topic of ntfy. Parse accepts that, because stored targets must keep working.
func (t *Target) CheckKind() error {
	isNtfy := strings.HasPrefix(strings.ToLower(t.url.Hostname()), "ntfy.")
	mayHaveTemplate := t.url.RawQuery != "" // with which ntfy makes text of JSON
	if t.Kind == Webhook && isNtfy && !mayHaveTemplate {
		return invalid("ntfy would show raw JSON: begin the URL with ntfy://, or without TLS with ntfy+http://")
	}
	return nil
}

// String describes the target without its secrets.
func (t *Target) String() string {
	server := t.url.Scheme + "://" + t.url.Host
	if t.Kind == Mail {
		return strings.Join(t.mail.to, ", ") + " via " + server
	}
	return server + "/…"
}
