package notify

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"dfs/admin"
	"dfs/tests/support/expect"
)

func targetAt(url string) *Target {
	return expect.Value(Parse(Settings{URL: url, After: DefaultAfter}))
}

const oddName = "Grüße\r\nBcc: x@example.org\r\n.\r\n\"\x1b[2J =?utf-8?q?x?="

func oddMessage() Message {
	return Compose(Problem, "a", &admin.Status{Cluster: "0123456789", Verdict: admin.Degraded, Critical: true,
		Cause: oddName, Next: "dfs fsck", Warnings: []admin.Warning{{Cause: strings.Repeat("ü", 3000)}}}, time.Now())
}

// urlCases has a part of each URL's description or error. Nothing is sent to these URLs.
var urlCases = map[string]string{
	"https://u:SECRET@h.example/SECRET?k=SECRET":                  "https://h.example/…",
	"NTFY://:SECRET@h.example/SECRET/":                            "https://h.example/…",
	"ntfy+http://[::1]:81/SECRET":                                 "http://[::1]:81/…",
	"smtp://me@x.example:SECRET@h.example?to=a+b@x.example,c@d.e": "a+b@x.example, c@d.e via smtp://h.example",
	"smtp://me:SECRET/x@h.example?to=a@b.c":                       "%2F",
	"smtp://me:12/SECRET@h.example?to=a@b.c":                      "%2F",
	"smtp://me:12?SECRET@h.example?to=a@b.c":                      "%3F",
	"https://me:12#SECRET@h.example":                              "%23",
	"smtp://me:SECRET@h.example":                                  "recipients",
	"smtp://h.example?to=a@b.c%0d%0aBcc:SECRET@b.c":               "recipients",
	"smtp://h.example?to=a@b.c&from=SECRET":                       "sender",
	"smtp://me:SECRET@h.example?to=a@b.c&tls=off":                 "unencrypted",
	"smtp://h.example:465?to=a@b.c":                               "smtps://",
	"ntfy://SECRET":                                               "HOST/TOPIC",
	"mailto:SECRET@b.c":                                           "names no server",
	"":                                                            "names no server",
	"ftp://h.example/SECRET":                                      "must begin",
	"http://h.example:70000/SECRET":                               "port",
	"http://h.example/" + strings.Repeat("SECRET", 400):           "longer",
}

func TestParseShowsNoSecret(t *testing.T) {
	for url, want := range urlCases {
		got := fmt.Sprint(Parse(Settings{URL: url, After: DefaultAfter}))
		if !strings.Contains(got, want) || strings.Contains(got, "SECRET") {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for url := range urlCases {
		f.Add(url)
	}
	f.Fuzz(func(t *testing.T, url string) {
		target, err := Parse(Settings{URL: url, After: DefaultAfter})
		if err == nil && (strings.ContainsAny(target.String(), "\r\n") || !utf8.ValidString(target.String())) {
			t.Errorf("the description is %q", target)
		}
	})
}

func TestNamesStayTextOverHTTP(t *testing.T) {
	requests, bodies := make(chan *http.Request, 1), make(chan []byte, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		bodies <- expect.Value(io.ReadAll(r.Body))
		requests <- r
	}))
	defer server.Close()
	send := func(scheme string) (*http.Request, []byte) {
		if err := targetAt(scheme+"://:token@"+server.Listener.Addr().String()+"/t").Send(t.Context(), oddMessage()); err != nil {
			t.Fatal(err)
		}
		return <-requests, <-bodies
	}
	var got Message
	if _, body := send("http"); json.Unmarshal(body, &got) != nil || got.Cause != oddName || got.Next != "dfs fsck" {
		t.Errorf("the webhook got %s", body)
	}
	r, body := send("ntfy+http")
	if _, token, _ := r.BasicAuth(); token != "token" || r.URL.Path != "/t" || r.Header.Get("Priority") != "high" {
		t.Errorf("ntfy got %v %v", r.URL, r.Header)
	}
	if len(body) > 4096 || !utf8.Valid(body) || strings.ContainsAny(string(body), "\r\x1b") {
		t.Errorf("ntfy got %q", body)
	}
}

func TestFailuresShowNoSecret(t *testing.T) {
	for _, c := range []struct{ url, reply, want string }{
		{"http://%s/SECRET", "HTTP/1.1 404 SECRET\r\n\r\nSECRET", "404 Not Found"},
		{"http://%s/SECRET", "HTTP/1.1 302 Found\r\nLocation: /login\r\n\r\n", "302 Found"},
		{"http://%s/SECRET", "POST /SECRET HTTP/1.1\r\n\r\n", "[hidden]"},
		{"smtp://me:SECRET@%s?to=a@b.c", "554 not with SECRET\r\n", "not with [hidden]"},
		{"http://%s/SECRET", "", "in time"},
		{"ntfy://%s/SECRET", "", "in time"},
		{"smtp://%s?to=a@b.c", "", "in time"},
		{"smtps://%s?to=a@b.c", "", "in time"},
	} {
		listener := expect.Value(net.Listen("tcp", "127.0.0.1:0"))
		ctx, timeOut := context.WithCancel(t.Context())
		result := make(chan error)
		go func() { result <- targetAt(fmt.Sprintf(c.url, listener.Addr())).Send(ctx, Message{}) }()
		conn := expect.Value(listener.Accept())
		if !strings.HasPrefix(c.url, "smtp:") {
			expect.Value(conn.Read(make([]byte, 4096)))
		}
		if expect.Value(io.WriteString(conn, c.reply)) == 0 {
			timeOut()
		}
		if got := fmt.Sprint(<-result); !strings.Contains(got, c.want) || strings.Contains(got, "SECRET") {
			t.Errorf("%s after %q: %s", c.url, c.reply, got)
		}
		_, _ = io.Copy(io.Discard, conn) // returns once the sender has closed its connection
		_, _ = conn.Close(), listener.Close()
		timeOut()
	}
}

func TestMailGreetsWithAFullNameOrTheAddress(t *testing.T) {
	listener := expect.Value(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	result := make(chan error)
	go func() {
		result <- targetAt("smtp://"+listener.Addr().String()+"?to=a@b.c").Send(t.Context(), Message{})
	}()
	conn := expect.Value(listener.Accept())
	expect.Value(io.WriteString(conn, "220 ready\r\n"))
	line := expect.Value(bufio.NewReader(conn).ReadString('\n'))
	_, _ = conn.Close(), <-result
	if !strings.HasPrefix(line, "EHLO ") || !strings.Contains(line, ".") {
		t.Errorf("the greeting is %q", line)
	}
	for _, c := range []struct{ host, local, want string }{
		{"box1.example.org", "192.0.2.1:9", "box1.example.org"},
		{"box1", "192.0.2.1:9", "[192.0.2.1]"},
		{"box1", "[fe80::1%eth0]:9", "[IPv6:fe80::1]"},
	} {
		if got := helo(c.host, net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.local))); got != c.want {
			t.Errorf("%s at %s greets as %s", c.host, c.local, got)
		}
	}
}

func TestUnknownAuthorityNamesTheRestart(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil) // another test makes the process trust the certificate of httptest
	self := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	certificate := expect.Value(x509.CreateCertificate(rand.Reader, self, self, public, private))
	server := httptest.NewUnstartedServer(nil)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}}}
	server.StartTLS()
	defer server.Close()
	for _, url := range []string{"https://%s/t", "smtps://%s?to=a@b.c", "smtps://me:SECRET@%s?to=a@b.c"} {
		err := targetAt(fmt.Sprintf(url, server.Listener.Addr())).Send(t.Context(), Message{})
		if !strings.Contains(fmt.Sprint(err), "systemctl restart dfs dfs-alarm") {
			t.Errorf("%s: %v", url, err)
		}
	}
}

func TestUnlockMessageNamesGiversAndAddress(t *testing.T) {
	at := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	m := Compose(Unlock, "a", &admin.Status{Cluster: "X", Verdict: admin.Healthy}, at,
		admin.Unlock{Node: "c", By: "a", From: "192.0.2.3", Time: at}, admin.Unlock{Node: "c", By: "b", From: "192.0.2.3", Time: at})
	const first = "node c was unlocked by node a at 2030-01-02 03:04:05 UTC, from the address 192.0.2.3, and by node b "
	if m.Title != "dfs X: unlocked: c" || !strings.HasPrefix(m.Text, first) || strings.Count(m.Text, "dfs node remove c") != 1 {
		t.Errorf("%s\n%s", m.Title, m.Text)
	}
}
