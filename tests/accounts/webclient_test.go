package accounts

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"dfs/host/household"
	"dfs/tests/harness"
)

const (
	formType = "Content-Type: application/x-www-form-urlencoded"
	lockBody = `<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype>` +
		`<owner>office laptop</owner></lockinfo>`
)

var devices atomic.Uint32

// newDevice returns a dialer with a loopback address of its own, so that its wrong passwords delay no other client.
func newDevice() *net.Dialer {
	n := devices.Add(1)
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 1, byte(n>>8), byte(n))}}
}

// web is an HTTP client. It sends its cookie if it has one, and otherwise its user's password, if any.
type web struct {
	url       string
	transport *http.Transport
	user      harness.User
	cookie    *http.Cookie
}

type reply struct {
	*http.Response
	body string
}

// newWeb returns a WebDAV client that trusts only the share's own certificate.
func newWeb(t *testing.T, share *harness.Share, u harness.User) *web {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(t, filepath.Join(share.State, household.SelfSignedCertificate))))
	transport := &http.Transport{DialContext: newDevice().DialContext, TLSClientConfig: &tls.Config{RootCAs: roots},
		ExpectContinueTimeout: patience}
	t.Cleanup(transport.CloseIdleConnections)
	return &web{url: "https://" + share.WebDAV, transport: transport, user: u}
}

func (s *site) dav(t *testing.T, u harness.User) *web { return newWeb(t, s.share, u) }

// browser returns a client that has logged in with the form.
func (s *site) browser(t *testing.T, u harness.User) *web {
	t.Helper()
	w := s.dav(t, harness.User{})
	w.cookie = w.want(t, 204, "POST /.dfs/login", loginForm(u), formType).Cookies()[0]
	s.secret(w.cookie.Value)
	return w
}

func loginForm(u harness.User) string {
	return url.Values{"name": {u.Name}, "password": {u.Password}}.Encode()
}

// open sends a request such as "GET /anna/?list", with its path as it is.
func (w *web) open(t *testing.T, request string, body io.Reader, headers ...string) (*http.Response, error) {
	method, target, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, w.url+target, body)
	if err != nil {
		return nil, err
	}
	if w.cookie != nil {
		r.AddCookie(w.cookie)
	} else if w.user.Name != "" {
		r.SetBasicAuth(w.user.Name, w.user.Password)
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	return w.transport.RoundTrip(r)
}

func (w *web) do(t *testing.T, request, body string, headers ...string) reply {
	t.Helper()
	response, err := w.open(t, request, strings.NewReader(body), headers...)
	if err != nil {
		t.Fatalf("%q: %v", request, err)
	}
	defer func() { _ = response.Body.Close() }()
	data, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatalf("the reply to %q: %v", request, err)
	}
	return reply{response, string(data)}
}

// want is do for a request that must have that status.
func (w *web) want(t *testing.T, status int, request, body string, headers ...string) reply {
	t.Helper()
	r := w.do(t, request, body, headers...)
	if r.StatusCode != status {
		t.Fatalf("%q %q as %q: got %d, want %d: %.300s", request, headers, w.user.Name, r.StatusCode, status, r.body)
	}
	return r
}
