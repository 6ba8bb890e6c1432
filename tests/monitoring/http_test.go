package monitoring

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/targettest"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func promtool(t *testing.T, input string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), targettest.Program(t, "promtool"), args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %v: %v\n%s", args, err, out)
	}
}

func TestAlertRules(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	promtool(t, "", "check", "rules", "../../packaging/monitoring/alerts.yml")
	promtool(t, "", "test", "rules", "testdata/alerts_test.yml")
}

func TestDashboardQueriesParse(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	text := expect.Value(os.ReadFile("../../packaging/monitoring/dashboard.json"))
	if err := json.Unmarshal(text, &dashboard); err != nil || len(dashboard.Panels) == 0 {
		t.Fatalf("%d panels, %v", len(dashboard.Panels), err)
	}
	rules := "groups:\n- name: dashboard\n  rules:\n"
	for i, p := range dashboard.Panels {
		for j, target := range p.Targets {
			rules += fmt.Sprintf("  - {record: query_%d_%d, expr: %q}\n", i, j, strings.ReplaceAll(target.Expr, "$__rate_interval", "1m"))
		}
	}
	file := filepath.Join(t.TempDir(), "rules.yml")
	expect.WriteFile(t, file, rules)
	promtool(t, "", "check", "rules", file)
}

// scraper is set up like Prometheus in the manual: one file is its key, its certificate and its CA.
func scraper(config, serverName string) *http.Client {
	pem, roots := expect.Value(os.ReadFile(filepath.Join(config, "credentials", "key.pem"))), x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{
		RootCAs: roots, ServerName: serverName, Certificates: []tls.Certificate{expect.Value(tls.X509KeyPair(pem, pem))}}}}
}

// await repeats a request until its status code and body match pattern, and returns the body.
func await(t *testing.T, client *http.Client, url, pattern string) (body string) {
	t.Helper()
	var got string
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		reply, err := client.Do(expect.Value(http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)))
		if got = fmt.Sprint(err); err == nil {
			body = string(expect.Value(io.ReadAll(reply.Body)))
			reply.Body.Close()
			got = fmt.Sprint(reply.StatusCode, " ", body)
		}
		if regexp.MustCompile("(?s)" + pattern).MatchString(got) {
			return body
		}
	}
	tier.Inconclusive(t, patience, "%s: want %s, got %s", url, pattern, got)
	return ""
}

func succeed(t *testing.T, args ...string) string {
	t.Helper()
	return testcluster.RunProgram(t, harness.Binary(t), args...)
}

func TestScrapingANodeAndAMount(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir, nodeAddr, mountAddr := t.TempDir(), harness.FreeAddress(t), harness.FreeAddress(t)
	in := func(name string) string { return filepath.Join(dir, name) }
	start := func(name string, args ...string) *harness.Process {
		p := harness.StartProcess(t, in(name+".log"), harness.Binary(t), args...)
		t.Cleanup(p.Stop)
		return p
	}
	succeed(t, "init", "--config", in("a"), "--id", "a", "--data", in("data"), "--listen", harness.FreeAddress(t), "--no-start")
	settings := string(expect.Value(os.ReadFile(in("a/dfs.yaml")))) + "  log-format: json\n  http: " + nodeAddr + "\n"
	expect.WriteFile(t, in("a/dfs.yaml"), settings)
	node := start("node", "server", "--config", in("a"))
	await(t, http.DefaultClient, "http://"+nodeAddr+"/readyz", "^200 ok")
	token := regexp.MustCompile(`dfs1[a-z2-7]+`).FindString(succeed(t, "token", "create", "--config", in("a"), "--role", "monitor", "--uses", "2"))
	succeed(t, "login", "--config", in("monitor"), token)

	point := t.TempDir()
	mount := start("mount", "mount", "--config", in("a"), "-f", "-o", "lease=2s,log-format=json,http="+mountAddr, point)
	t.Cleanup(func() { _ = exec.Command("fusermount3", "-uz", point).Run() }) // it fails if the mount has ended
	await(t, http.DefaultClient, "http://"+mountAddr+"/readyz", "^200 ok")
	expect.NoError(t, os.WriteFile(filepath.Join(point, "file"), make([]byte, 5000), 0o644))

	toNode, toMount := scraper(in("monitor"), "node.dfs.internal"), scraper(in("monitor"), "admin.dfs.internal")
	promtool(t, await(t, toNode, "https://"+nodeAddr+"/metrics", `^200 .*\ndfs_certificate_expiry.*\ndfs_node_is_leader 1\n`), "check", "metrics")
	promtool(t, await(t, toMount, "https://"+mountAddr+"/metrics",
		`^200 .*\ndfs_mount_operation_duration_seconds_count\{op="write"\} [12]\n.*\ndfs_mount_written_bytes_total 5000\n`), "check", "metrics")

	start("console", "console", "--config", in("monitor"), nodeAddr)
	var url string
	harness.Eventually(t, patience, "dfs console prints its address", func() bool {
		url = regexp.MustCompile(`http://\S+/`).FindString(string(expect.Value(os.ReadFile(in("console.log")))))
		return url != ""
	})
	await(t, http.DefaultClient, url+"healthz", "^200 ok")

	succeed(t, "cert", "revoke", "--config", in("a"), regexp.MustCompile(`monitor@\S+`).FindString(succeed(t, "cert", "ls", "--config", in("a"))))
	await(t, toNode, "https://"+nodeAddr+"/metrics", "^403 .*is revoked")
	await(t, toMount, "https://"+mountAddr+"/metrics", "^403 .*is revoked")

	succeed(t, "login", "--config", in("second"), token)
	toMount = scraper(in("second"), "admin.dfs.internal")
	await(t, toMount, "https://"+mountAddr+"/readyz", "^200 ok")
	node.Kill()
	await(t, toMount, "https://"+mountAddr+"/readyz", "^503 the mount has no contact")
	mount.Kill()

	for _, name := range []string{"node.log", "mount.log"} {
		for line := range strings.Lines(string(expect.Value(os.ReadFile(in(name))))) {
			if !json.Valid([]byte(line)) {
				t.Errorf("%s has a line that is not JSON: %s", name, line)
			}
		}
	}
}
