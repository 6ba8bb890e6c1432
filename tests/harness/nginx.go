package harness

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Nginx is a reverse proxy with TLS and the manual's location, for a share with the prefix /dav.
type Nginx struct {
	Certificate string // a file with the certificate and its key
	Upstream    string
	BodyCap     string // in nginx's notation; "0" is no cap
}

// Start returns the address on which nginx listens until the end of t.
func (n Nginx) Start(t testing.TB) string {
	t.Helper()
	manual, err := os.ReadFile("../../docs/guides/other-servers.md")
	if err != nil {
		t.Fatal(err)
	}
	location := strings.NewReplacer("127.0.0.1:8080", n.Upstream, "client_max_body_size 0", "client_max_body_size "+n.BodyCap).
		Replace(string(regexp.MustCompile(`(?s)    location .*?\n    }`).Find(manual)))
	address, dir := FreeAddress(t), t.TempDir()
	var config strings.Builder
	config.WriteString("daemon off; master_process off; user root; pid nginx.pid; events {} http { access_log off;\n")
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config.WriteString(kind + "_temp_path " + kind + ";\n")
	}
	fmt.Fprintf(&config, "server { listen %s ssl; ssl_certificate %s; ssl_certificate_key %[2]s;\n%s } }",
		address, n.Certificate, location)
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(config.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	log := filepath.Join(dir, "log")
	nginx := StartProcess(t, log, "nginx", "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	t.Cleanup(nginx.Stop)
	Eventually(t, startWait, "the start of nginx", func() bool {
		if nginx.Exited() {
			t.Fatal(Tail(log, 20))
		}
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return address
}
