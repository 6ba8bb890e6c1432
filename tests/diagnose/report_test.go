package diagnose

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dfs/cmd/dfs/cli/doctor"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// dfs runs the command in the cluster's directory, with the configuration of its node.
func dfs(t *testing.T, c *testcluster.Cluster, args ...string) (stdout string, code int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), harness.Binary(t), args...)
	cmd.Dir, cmd.Env, cmd.Stderr = c.Dir, append(os.Environ(), "DFS_CONFIG="+c.Nodes[0].Config), t.Output()
	out, err := cmd.Output()
	if exit := new(exec.ExitError); !errors.As(err, &exit) {
		must(t, err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

func unpack(t *testing.T, path string) map[string]string {
	f, err := os.Open(path)
	must(t, err)
	defer f.Close()
	zipped, err := gzip.NewReader(f)
	must(t, err)
	parts := map[string]string{}
	for r := tar.NewReader(zipped); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return parts
		}
		must(t, err)
		content, err := io.ReadAll(r)
		must(t, err)
		_, name, _ := strings.Cut(header.Name, "/")
		parts[name] = string(content)
	}
}

func TestDoctorAndDebug(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	node := c.Nodes[0]
	token := c.Do(t, "token", "create", "--role", "mount")

	t.Run("doctor", func(t *testing.T) {
		out, _ := dfs(t, c, "doctor")
		wantMatches(t, out, `^ok +kernel`, `^ok +fuse`, `disk +a sync of 4 KiB in \S+/node-a takes`, `^ok +cluster +healthy`,
			`^ok +certificate +the certificate of node`, `network +a round trip from this machine`, `^ok +clock +the clock of node`)
	})
	t.Run("debug", func(t *testing.T) { keepSecrets(t, c, strings.TrimSpace(token)) })
	node.Kill()
	t.Run("doctor with the node down", func(t *testing.T) {
		out, code := dfs(t, c, "doctor", "--json")
		var report doctor.Report
		must(t, json.Unmarshal([]byte(out), &report))
		if code != 4 || !slices.ContainsFunc(report.Findings, func(f doctor.Finding) bool {
			return f.Check == "network" && f.Level == doctor.Problem && f.Next != ""
		}) {
			t.Errorf("exit code %d:\n%s", code, out)
		}
	})
	t.Run("debug with a broken configuration", func(t *testing.T) {
		must(t, os.WriteFile(filepath.Join(node.Config, "dfs.yaml"), []byte("nonsense: ["), 0o644))
		dfs(t, c, "debug", "-o", "broken.tar.gz", "--log", filepath.Base(node.Log))
		parts := unpack(t, filepath.Join(c.Dir, "broken.tar.gz"))
		wantMatches(t, parts["doctor.txt"], `^problem +config .*dfs.yaml`)
		wantMatches(t, parts["missing.txt"], `^config.yaml: `, `^status.json`)
	})
}

// keepSecrets plants a real token and every real key where dfs debug looks, and searches the archive for them.
func keepSecrets(t *testing.T, c *testcluster.Cluster, token string) {
	secrets, planted := []string{token[len(token)/2:], token[4:40]}, "before\ndfs login "+token+"\n"
	credentials := filepath.Join(c.Nodes[0].Config, "credentials")
	must(t, filepath.WalkDir(credentials, func(path string, _ fs.DirEntry, err error) error {
		text, _ := os.ReadFile(path) // a directory has no text
		if _, key, found := strings.Cut(string(text), "PRIVATE KEY-----\n"); found {
			secrets, planted = append(secrets, strings.Fields(key)[1]), planted+string(text)
		}
		return err
	}))
	if len(secrets) < 5 {
		t.Fatalf("found only %d keys", len(secrets)-2)
	}
	must(t, os.WriteFile(filepath.Join(c.Dir, "pasted.log"), []byte(planted+"after\n"), 0o600))
	if _, code := dfs(t, c, "debug", "-o", "report.tar.gz", "--log", ".", "--log", credentials, "--log", token); code != 0 {
		t.Fatalf("exit code %d", code)
	}
	archive := filepath.Join(c.Dir, "report.tar.gz")
	parts := unpack(t, archive)
	for name, content := range parts {
		if slices.ContainsFunc(secrets, func(s string) bool { return strings.Contains(name+content, s) }) {
			t.Errorf("%s has a secret", name)
		}
	}
	for name, want := range map[string]string{"version.txt": "^dfs ", "config.yaml": "listen", "status.json": `"healthy"`,
		"sessions.json": `^\[`, "locks.json": `"contended"`, "doctor.txt": "kernel", "missing.txt": `\[redacted\]`} {
		wantMatches(t, parts[name], want)
	}
	wantMatches(t, parts["logs/01-pasted.log"]+parts["logs/02-pasted.log"], `^before\ndfs login \[redacted\]$`, "^after$")
	if _, code := dfs(t, c, "debug", "-o", "report.tar.gz"); code != 1 || len(unpack(t, archive)) != len(parts) {
		t.Errorf("exit code %d for an archive that exists", code)
	}
}
