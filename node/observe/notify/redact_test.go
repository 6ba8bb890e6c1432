package notify

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"html"
	"io"
	"mime"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"dfs/tests/support/expect"
)

// serveOnce returns the address of a server that takes one connection.
func serveOnce(t *testing.T, serve func(net.Conn)) string {
	listener := expect.Value(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		if conn, err := listener.Accept(); err == nil {
			defer conn.Close()
			serve(conn)
		}
	}()
	return listener.Addr().String()
}

func serveHTTPReply(t *testing.T, reply string) string {
	return serveOnce(t, func(conn net.Conn) {
		expect.Value(io.ReadAll(expect.Value(http.ReadRequest(bufio.NewReader(conn))).Body))
		expect.Value(io.WriteString(conn, reply))
	})
}

// echoes returns the forms in which a server might repeat a secret.
func echoes(secret string) []string {
	return []string{
		secret, secret[:5], secret[3:], strings.ToUpper(secret), strings.ToLower(secret), "x" + secret,
		strings.Join(strings.Split(secret, ""), " "), strings.NewReplacer(`"`, "", "ü", "").Replace(secret),
		strconv.QuoteToASCII(secret), url.QueryEscape(secret), url.PathEscape(url.PathEscape(secret)),
		html.EscapeString(secret), mime.QEncoding.Encode("utf-8", secret), fmt.Sprintf("%x", secret),
		fmt.Sprintf("% X", secret), fmt.Sprintf("%d", []byte(secret)), base64.RawURLEncoding.EncodeToString([]byte(secret)),
		base64.StdEncoding.EncodeToString([]byte("me:" + secret)),
	}
}

func TestWebServerEchoesSecret(t *testing.T) {
	const secret = `Zebra"quüx`
	for _, form := range []string{
		"%s\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: x%s\r\n\r\n", "HTTP/1.1 302 Found\r\nLocation: :%s\r\n\r\n",
	} {
		for _, echo := range echoes(secret) {
			addr := serveHTTPReply(t, fmt.Sprintf(form, echo))
			err := targetAt("http://"+addr+"/hook?key="+secret).Send(t.Context(), Message{})
			if fmt.Sprint(err) != "the server's reply is not valid HTTP: [hidden]" {
				t.Errorf("%s: %v", echo, err)
			}
		}
	}
}

func TestMailServerEchoesSecret(t *testing.T) {
	for _, secret := range []string{`Zebra"quüx`, "lowercase", "several plain words", "451 503 999", "пароль"} {
		for _, echo := range echoes(secret) {
			addr := serveOnce(t, func(conn net.Conn) {
				commands := bufio.NewScanner(conn)
				for _, reply := range []string{"220 hi", "250-hi\r\n250 AUTH PLAIN", "535 5.7.8 Login " + echo + " refused"} {
					expect.Value(io.WriteString(conn, reply+"\r\n"))
					commands.Scan()
				}
			})
			err := targetAt("smtp://"+url.UserPassword("me", secret).String()+"@"+addr+"?to=a@b.c").Send(t.Context(), Message{})
			if !strings.Contains(fmt.Sprint(err), "5.7.8 Login [hidden] refused") {
				t.Errorf("%s: %v", echo, err)
			}
		}
	}
}
