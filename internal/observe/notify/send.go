package notify

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"strings"
	"time"

	"dfs/internal/base/escape"
)

// Timeout bounds one delivery.
const Timeout = 20 * time.Second

const (
	errorBytesMax  = 300
	ntfyBytesMax   = 4000 // ntfy turns a longer message into an attachment
	secretBytesMin = 4    // shorter parts of a URL are too common in other words
)

// Send delivers m, or pings a heartbeat's URL. An error is one short line of printable text.
func (t *Target) Send(ctx context.Context, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	send := t.sendHTTP
	if t.Kind == Mail {
		send = t.sendMail
	}
	err := send(ctx, m)
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return errors.New("the server did not reply in time")
	}
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	return errors.New(shorten(line(t.redact(err.Error())), errorBytesMax))
}

// redact removes the secrets that a server may have repeated in its reply.
func (t *Target) redact(text string) string {
	var secrets []string
	if user := t.url.User; user != nil {
		password, _ := user.Password()
		for _, s := range []string{"\x00" + user.Username() + "\x00" + password, password, user.Username()} {
			secrets = append(secrets, base64.StdEncoding.EncodeToString([]byte(s)), s)
		}
	}
	for _, secret := range append(secrets, t.url.RequestURI(), t.url.Path, t.url.RawQuery) {
		if len(secret) >= secretBytesMin {
			text = strings.ReplaceAll(text, secret, "[hidden]")
		}
	}
	return text
}

func (t *Target) sendHTTP(ctx context.Context, m Message) error {
	request, err := t.request(ctx, m)
	if err != nil {
		return err
	}
	client := http.Client{
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, TLSHandshakeTimeout: Timeout},
		// A redirect would turn the POST into a GET, whose success delivers nothing.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	defer client.CloseIdleConnections() // also cancels a dial that has outlived the request
	reply, err := client.Do(request)
	if err != nil {
		return err
	}
	_ = reply.Body.Close() // unread, because error pages repeat the URL
	if reply.StatusCode/100 != 2 {
		return fmt.Errorf("the server replied with %d %s", reply.StatusCode, http.StatusText(reply.StatusCode))
	}
	return nil
}

func (t *Target) request(ctx context.Context, m Message) (request *http.Request, err error) {
	method, header := http.MethodPost, http.Header{"User-Agent": {"dfs"}}
	var body []byte
	switch t.Kind {
	case Heartbeat:
		method = http.MethodGet
	case Ntfy:
		body = []byte(shorten(m.Text, ntfyBytesMax))
		header.Set("Title", mime.BEncoding.Encode("UTF-8", m.Title))
		if m.isUrgent() {
			header.Set("Priority", "high")
		}
	default:
		header.Set("Content-Type", "application/json")
		if body, err = json.Marshal(m); err != nil {
			return nil, err
		}
	}
	if request, err = http.NewRequestWithContext(ctx, method, t.url.String(), bytes.NewReader(body)); err == nil {
		request.Header = header
	}
	return request, err
}

// line returns s as one line of printable text.
func line(s string) string { return strings.NewReplacer("\n", `\n`, "\t", " ").Replace(escape.Text(s)) }

func shorten(s string, bytesMax int) string {
	if len(s) <= bytesMax {
		return s
	}
	return strings.ToValidUTF8(s[:bytesMax], "") + "…"
}
