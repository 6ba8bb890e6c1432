package notify

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// startSMTP returns the output of testdata/smtpd.py. It must precede the process's first check of a certificate.
func startSMTP(t *testing.T) *json.Decoder {
	if exec.Command("/usr/bin/python3", "-c", "import aiosmtpd").Run() != nil {
		machine.LeaveOut(t, "needs the package python3-aiosmtpd")
	}
	lender := httptest.NewTLSServer(nil) // has a certificate for 127.0.0.1
	lender.Close()
	pair, file := lender.TLS.Certificates[0], filepath.Join(t.TempDir(), "server.pem")
	content := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY",
			Bytes: expect.Value(x509.MarshalPKCS8PrivateKey(pair.PrivateKey))})...)
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", file)
	server := exec.CommandContext(t.Context(), "/usr/bin/python3", "testdata/smtpd.py", file)
	expect.Value(server.StdinPipe())
	out := expect.Value(server.StdoutPipe())
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })
	return json.NewDecoder(out)
}

func TestMailThroughARealServer(t *testing.T) {
	tier.Long(t)
	server, message := startSMTP(t), oddMessage()
	var ports map[string]int
	if err := server.Decode(&ports); err != nil {
		t.Fatalf("aiosmtpd does not start: %v", err)
	}
	const login = "me%40example.org:pass%2Fword@"
	for _, c := range []struct{ start, port, query, refusal string }{
		{"smtp://127.0.0.1", "plain", "&from=me@example.org", ""},
		{"smtp://" + login + "127.0.0.1", "starttls", "&tls=on", ""},
		{"smtps://" + login + "127.0.0.1", "tls", "", ""},
		{"smtps://" + login + "127.0.0.1", "broken cram", "", ""},
		{"smtps://" + login + "127.0.0.1", "broken plain", "", ""},
		{"smtps://" + login + "127.0.0.1", "only cram", "", ""},
		{"smtps://" + login + "127.0.0.1", "cram and ntlm", "", ""},
		{"smtps://me:wrong@127.0.0.1", "only cram", "", "535"},
		{"smtps://me:wrong@127.0.0.1", "tls", "", "535"},
		{"smtp://" + login + "127.0.0.1", "plain", "&tls=on", "does not support STARTTLS"},
		{"smtp://" + login + "localhost", "starttls", "&tls=on", "certificate"},
		{"smtps://" + login + "localhost", "tls", "", "certificate"},
	} {
		url := fmt.Sprintf("%s:%d?to=a+dfs@example.org,b@example.org%s", c.start, ports[c.port], c.query)
		if err := targetAt(url).Send(t.Context(), message); err != nil || c.refusal != "" {
			if c.refusal == "" || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("%s: %v", url, err)
			}
			continue
		}
		var got struct {
			From, Text string
			To         []string
			Headers    map[string]string
		}
		if err := server.Decode(&got); err != nil {
			t.Fatal(err)
		}
		if got.From != "me@example.org" || fmt.Sprint(got.To) != "[a+dfs@example.org b@example.org]" ||
			strings.TrimSpace(got.Headers["Subject"]) != message.Title || got.Headers["Bcc"] != "" || got.Text != message.Text {
			t.Errorf("%s: got %.300q, want the subject %q", url, got, message.Title)
		}
	}
}
