package accounts

import (
	"encoding/base64"
	"encoding/hex"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"dfs/tests/harness"
)

var storedSecret = regexp.MustCompile(`"(?:hash|salt|secret)":"([A-Za-z0-9+/=]{32,})"`)

// storedSecrets returns the hashes, salts and signing keys in a node's files.
func storedSecrets(t *testing.T, n *harness.Node) (secrets []string) {
	out := run(t, "grep", "--recursive", "--text", "--only-matching", "--no-filename", "--extended-regexp",
		strings.Replace(storedSecret.String(), "?:", "", 1), filepath.Join(n.Data, "raft"))
	has(t, out, `"hash"`)
	for _, match := range storedSecret.FindAllStringSubmatch(out, -1) {
		raw, err := base64.StdEncoding.DecodeString(match[1])
		must(t, err)
		secrets = append(secrets, match[1], string(raw))
	}
	return secrets
}

// testSecrets looks for what the earlier tests have used.
func (s *site) testSecrets(t *testing.T) {
	swapped := harness.User{Name: s.anna.Password, Password: s.secret("typed in the wrong field")}
	s.dav(t, swapped).want(t, 401, "GET /?list", "")
	s.dav(t, harness.User{}).want(t, 401, "POST /.dfs/login", loginForm(swapped), formType)
	if _, err := dialSSH(t, s.share, swapped.Name, ssh.Password(swapped.Password)); err == nil {
		t.Error("a password is a name")
	}
	s.secret(base64.StdEncoding.EncodeToString([]byte(s.anna.Name + ":" + s.anna.Password)))
	s.ticket(t, openCertificate(t, s.share.Config), s.anna)
	s.browser(t, s.anna).want(t, 403, "PUT /ben/logged", "")

	texts := map[string]string{}
	for _, command := range []string{"user ls", "user ls --json", "user key ls anna", "status", "status --json", "doctor",
		"session ls", "cert ls", "token ls", "quota ls"} {
		texts[command], _ = s.TryInput("", strings.Fields(command)...) // a finding of dfs doctor changes the exit code
		lacks(t, texts[command], "usage:")
	}
	report := filepath.Join(t.TempDir(), "report.tar.gz")
	s.Do(t, "debug", "--output", report, "--log", s.Dir)
	texts["debug"] = run(t, "tar", "--extract", "--to-stdout", "--file", report)
	has(t, texts["debug"], "login failed")
	logs, err := filepath.Glob(s.Dir + "/*.log")
	must(t, err)
	for _, log := range logs {
		texts[log] = read(t, log)
	}
	for _, secret := range append(storedSecrets(t, s.Nodes[0]), s.secrets...) {
		encodings := []string{secret, url.QueryEscape(secret), hex.EncodeToString([]byte(secret)),
			base64.RawStdEncoding.EncodeToString([]byte(secret))}
		for source, text := range texts {
			for _, encoded := range encodings {
				if strings.Contains(text, encoded) {
					t.Errorf("%s has the secret %q", source, encoded)
				}
			}
		}
	}
}
