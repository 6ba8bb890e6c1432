package bugreport

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"dfs/internal/auth/vault"
)

func TestRedact(t *testing.T) {
	const begin, end = "-----BEGIN PRIVATE KEY-----", "-----END PRIVATE KEY-----"
	for text, want := range map[string]string{
		`a "` + begin + `\nMIGH\n` + end + `" b`:                  `a "[redacted]" b`,
		"a " + begin + "\nhost dfs[1]: MIGH":                      "a [redacted]",
		"MIGH\n" + end + " b":                                     "[redacted] b",
		"a DFS1ABCDEFGHIJKLMNOPQ234567 b":                         "a [redacted] b",
		"Cookie: __Secure-dfs=ABC234; b":                          "Cookie: [redacted]; b",
		`a Authorization: "Basic YW5uYTpz+/==" b`:                 `a [redacted]" b`,
		"a AGE-SECRET-KEY-1QQPQ0 b":                               "a [redacted] b",
		"a http://127.0.0.1:80/ABCDEFGHIJKLMNOPQRSTUVWXYZ/ b":     "a [redacted]/ b",
		"node dfs1 at http://dfs1:7480/metrics has a private key": "node dfs1 at http://dfs1:7480/metrics has a private key",
	} {
		if got := string(redact([]byte(text))); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}

func TestLogsAreBoundedAtALine(t *testing.T) {
	dir := t.TempDir()
	const line = "a line of the log\n"
	path := filepath.Join(dir, "long.log")
	if err := os.WriteFile(path, []byte(strings.Repeat(line, 100_000)), 0o600); err != nil {
		t.Fatal(err)
	}
	if text, err := readTail(path); err != nil || string(text) != strings.Repeat(line, logBytesMax/len(line)) {
		t.Errorf("%d bytes that begin with %.20q, %v", len(text), text, err)
	}
	if err := os.Symlink(path, filepath.Join(dir, "link.log")); err != nil {
		t.Fatal(err)
	}
	if logs, err := findLogs(dir); len(logs) != 1 {
		t.Errorf("found %v, %v", logs, err)
	}
}

func TestRecoveryKeyIsRedactedAsPeopleCopyIt(t *testing.T) {
	key, public, err := vault.NewRecoveryKey()
	if err != nil {
		t.Fatal(err)
	}
	grouped := key[:16] + regexp.MustCompile(`.{4}`).ReplaceAllString(key[16:], " $0")
	for _, copied := range []string{key, strings.ToLower(key), grouped, key[:40] + "\n  " + key[40:], key[:40] + `\n` + key[40:],
		strings.ReplaceAll(key, "-", " ")} {
		if got := string(redact([]byte("a " + copied + " b " + public))); got != "a [redacted] b "+public {
			t.Errorf("%q becomes %q", copied, got)
		}
	}
}
