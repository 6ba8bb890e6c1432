package notify

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"mime"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"
	"time"

	"dfs/internal/base/escape"
)

// Timeout bounds one delivery.
const Timeout = 20 * time.Second

const (
	errorBytesMax = 300
	ntfyBytesMax  = 4000 // ntfy turns a longer message into an attachment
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
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok { // Go reads the system's CAs only once
		return errors.New("the server's certificate is signed by an unknown authority: add that CA to each box, " +
			"and then run there: systemctl restart dfs dfs-alarm")
	}
	return errors.New(escape.Shorten(escape.Line(err.Error()), errorBytesMax))
}

func (t *Target) sendHTTP(ctx context.Context, m Message) error {
	var connected atomic.Bool // until then, no server knows the URL
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	request, err := t.request(httptrace.WithClientTrace(ctx, trace), m)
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
	if err != nil && connected.Load() {
		return redactHTTP(err)
	}
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	return checkReply(reply)
}

func (t *Target) request(ctx context.Context, m Message) (request *http.Request, err error) {
	method, header := http.MethodPost, http.Header{"User-Agent": {"dfs"}}
	var body []byte
	switch t.Kind {
	case Heartbeat:
		method = http.MethodGet
	case Ntfy:
		body = []byte(escape.Shorten(m.Text, ntfyBytesMax))
		header.Set("Title", mime.BEncoding.Encode("UTF-8", m.Title))
		if m.isUrgent() {
			header.Set("Priority", "high")
		}
	default:
		header.Set("Content-Type", "application/json")
		if body, err = json.Marshal(t.webhookBody(m)); err != nil {
			return nil, err
		}
	}
	if request, err = http.NewRequestWithContext(ctx, method, t.url.String(), bytes.NewReader(body)); err == nil {
		request.Header = header
	}
	return request, err
}
