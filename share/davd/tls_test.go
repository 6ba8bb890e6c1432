package davd

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"dfs/share"
)

func ownCertificate(t *testing.T) Options {
	t.Helper()
	file := filepath.Join(t.TempDir(), "state", "certificate.pem")
	must(t, KeepCertificate(file))
	return Options{CertFile: file, KeyFile: file, Log: slog.New(slog.DiscardHandler)}
}

func TestTheOwnCertificateIsPrivateAndStays(t *testing.T) {
	opt := ownCertificate(t)
	for name, want := range map[string]os.FileMode{opt.CertFile: 0o600, filepath.Dir(opt.CertFile): 0o700} {
		if info, err := os.Stat(name); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
	cert, err := opt.Certificate(nil)
	must(t, err)
	if cert.Leaf.IsCA { // a device that trusts it must not trust the share for other names
		t.Error("the certificate can sign others")
	}
	if text := Fingerprint(cert.Leaf.Raw); !regexp.MustCompile(`^([0-9A-F]{2}:){31}[0-9A-F]{2}$`).MatchString(text) {
		t.Errorf("the fingerprint is %s", text)
	}
	whole, err := os.ReadFile(opt.CertFile)
	must(t, err)
	for _, content := range [][]byte{whole, whole[:100]} {
		must(t, os.WriteFile(opt.CertFile, content, 0o600))
		must(t, KeepCertificate(opt.CertFile))
		if now, err := os.ReadFile(opt.CertFile); !bytes.Equal(now, content) {
			t.Errorf("a file of %d bytes was replaced: %v", len(content), err)
		}
	}
}

func TestTheOwnCertificateSuitsDevicesForLong(t *testing.T) {
	first, err := ownCertificate(t).Certificate(nil)
	must(t, err)
	second, err := ownCertificate(t).Certificate(nil)
	must(t, err)
	if bytes.Equal(first.Leaf.RawSubject, second.Leaf.RawSubject) {
		t.Errorf("two shares have the subject %s", first.Leaf.Subject)
	}
	start, end := first.Leaf.NotBefore, first.Leaf.NotAfter
	appleLimitsFrom := time.Date(2019, time.July, 1, 0, 0, 0, 0, time.UTC)
	if !start.Before(appleLimitsFrom) || end.Before(time.Now().AddDate(19, 0, 0)) {
		t.Errorf("the certificate is valid from %v to %v", start, end)
	}
}

func TestAChainWithByteOrderMarksIsServedWhole(t *testing.T) {
	const mark = "\ufeff"
	split := func(opt Options) (cert, key string) {
		both, err := os.ReadFile(opt.CertFile)
		must(t, err)
		at := bytes.LastIndex(both, []byte("-----BEGIN"))
		return mark + string(both[:at]), mark + string(both[at:])
	}
	opt := ownCertificate(t)
	leaf, key := split(opt)
	issuer, _ := split(ownCertificate(t))
	opt.KeyFile += ".key"
	must(t, os.WriteFile(opt.CertFile, []byte(leaf+issuer), 0o600))
	must(t, os.WriteFile(opt.KeyFile, []byte(key), 0o600))
	cert, err := opt.Certificate(nil)
	must(t, err)
	if len(cert.Certificate) != 2 {
		t.Errorf("the chain has %d certificates", len(cert.Certificate))
	}
}

// startTLS returns the address of a share to which nobody can log in.
func startTLS(t *testing.T, opt Options) string {
	t.Helper()
	listener, err := share.Listen("127.0.0.1:0")
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- New(opt).Serve(ctx, listener) }()
	t.Cleanup(func() {
		cancel()
		must(t, <-ended)
	})
	return listener.Addr().String()
}

// replyTo returns a status, and the header Location.
func replyTo(t *testing.T, conn net.Conn, request string) (int, string) {
	t.Helper()
	defer func() { _ = conn.Close() }()
	_, err := io.WriteString(conn, request+"\r\n\r\n")
	must(t, err)
	reply, err := http.ReadResponse(bufio.NewReader(conn), nil)
	must(t, err)
	defer func() { _ = reply.Body.Close() }()
	return reply.StatusCode, reply.Header.Get("Location")
}

func TestPlainHTTPOnTheTLSPort(t *testing.T) {
	opt := ownCertificate(t)
	withoutAccounts := startTLS(t, opt)
	opt.Accounts = new(share.Accounts)
	withAccounts := startTLS(t, opt)
	const host = " HTTP/1.1\r\nHost: box:8443"
	for _, c := range []struct {
		address, request string
		status           int
		location         string
	}{
		{withAccounts, "GET /anna/a%20b%0D%0A" + host, http.StatusFound, "https://box:8443/anna/a%20b%0D%0A"},
		{withAccounts, "GET //other.example/" + host, http.StatusFound, "https://box:8443//other.example/"},
		{withAccounts, "PUT /anna/file" + host, http.StatusBadRequest, ""},
		{withAccounts, "GET / HTTP/1.0", http.StatusBadRequest, ""},
		{withAccounts, "GET /anna/file" + host + "\r\nAuthorization: Basic YTpi", http.StatusBadRequest, ""},
		{withoutAccounts, "GET /" + host, http.StatusBadRequest, ""},
	} {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", c.address)
		must(t, err)
		if status, location := replyTo(t, conn, c.request); status != c.status || location != c.location {
			t.Errorf("%q: %d %s", c.request, status, location)
		}
	}

	cert, err := opt.Certificate(nil)
	must(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(cert.Leaf)
	for _, name := range []string{"localhost", "127.0.0.1"} {
		dialer := tls.Dialer{Config: &tls.Config{RootCAs: roots, ServerName: name}}
		conn, err := dialer.DialContext(t.Context(), "tcp", withAccounts)
		must(t, err)
		if status, _ := replyTo(t, conn, "GET /"+host); status != http.StatusUnauthorized {
			t.Errorf("over TLS to %s: %d", name, status)
		}
	}
}
