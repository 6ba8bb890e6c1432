// Package service tests dfs share with real nodes and a real share, and a script in place of systemd. The step
// household of tests/boxes has the real systemd. The test of with-dfs.conf boots one too.
package service

import (
	"crypto/tls"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"dfs/admin"
	"dfs/internal/client/config"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
)

const (
	systemdDir   = "/run/systemd/system/" // has the state of the script
	settingsFile = "/etc/dfs/shares/household.conf"
	stagingDir   = "/etc/dfs/shares/household.login/"
	stateDir     = "/var/lib/dfs-share/household/"
	shareUID     = 64999
	password     = testcluster.Password
)

func TestMain(m *testing.M) { harness.MainInOwnNetworkAndMounts(m) }

var must = expect.NoError

func write(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, []byte(text), 0o644))
}

// read returns "" for a missing file.
func read(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// machine is a box with the package of dfs, and without a share.
type machine struct {
	*testing.T
	config string // of its commands
}

// newMachine hides the real machine's /etc, /run and /var/lib until the end of the test.
func newMachine(t *testing.T, config string) machine {
	mount := func(kind, dir, options string) {
		must(t, syscall.Mount(kind, dir, kind, 0, options))
		t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	}
	t.Setenv("DFS_PROGRAM", harness.Binary(t))
	mount("tmpfs", "/run", "mode=755")
	mount("tmpfs", "/var/lib", "mode=755")
	for _, dir := range []string{"/run/upper", "/run/work", "/run/bin"} {
		must(t, os.Mkdir(dir, 0o755))
	}
	mount("overlay", "/etc", "lowerdir=/etc,upperdir=/run/upper,workdir=/run/work")
	must(t, os.RemoveAll("/etc/dfs"))
	write(t, "/etc/passwd", "dfs-share:x:64999:64999::/:/bin/false\n"+read("/etc/passwd"))
	write(t, "/etc/group", "dfs-share:x:64999:\n"+read("/etc/group"))
	write(t, systemdDir+"load-state", "loaded\n")
	for _, name := range []string{"systemctl", "journalctl"} {
		must(t, os.WriteFile("/run/bin/"+name, []byte(read("testdata/systemctl")), 0o755))
	}
	t.Setenv("PATH", "/run/bin:"+os.Getenv("PATH"))
	t.Cleanup(func() { _ = exec.Command("/run/bin/systemctl", "stop").Run() })
	return machine{t, config}
}

func (m machine) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(m.Context(), "sh", append([]string{"-c", `umask 077 && exec "$DFS_PROGRAM" "$@"`, "sh"}, args...)...)
	cmd.Env = append(os.Environ(), config.Variable+"="+m.config)
	cmd.Dir = "/run"
	return cmd
}

func (m machine) run(args ...string) string {
	m.Helper()
	out, err := m.command(args...).CombinedOutput()
	if err != nil {
		m.Fatalf("dfs %q: %v\n%s", args, err, out)
	}
	return string(out)
}

func (m machine) enable(flags ...string) string {
	m.Helper()
	return m.run(append([]string{"share", "enable"}, flags...)...)
}

// refuses expects dfs share enable to fail with a message that matches pattern.
func (m machine) refuses(pattern string, flags ...string) {
	m.Helper()
	out, err := m.command(append([]string{"share", "enable"}, flags...)...).CombinedOutput()
	if err == nil {
		m.Fatalf("dfs share enable %q has succeeded:\n%s", flags, out)
	}
	m.find(string(out), pattern)
}

func (m machine) find(text, pattern string) string {
	m.Helper()
	found := regexp.MustCompile(pattern).FindString(text)
	if found == "" {
		m.Fatalf("no %q in:\n%s", pattern, text)
	}
	return found
}

func (m machine) fingerprints(out string) string {
	m.Helper()
	return m.find(out, `SHA-256 \S+`) + m.find(out, `SHA256:\S+`)
}

func (machine) pid() string { return read(systemdDir + "pid") }

func (machine) active() bool { return exec.Command("/run/bin/systemctl", "is-active").Run() == nil }

func (m machine) wantUntouched() {
	m.Helper()
	for _, path := range []string{settingsFile, stateDir + "credentials", systemdDir + "enabled"} {
		if exists(path) {
			m.Errorf("%s exists", path)
		}
	}
	if m.active() {
		m.Error("the share runs")
	}
}

// wantServing stores a file as anna, below a URL of the share.
func (m machine) wantServing(url string) {
	m.Helper()
	request, err := http.NewRequestWithContext(m.Context(), http.MethodPut, url+"anna/note", strings.NewReader("hello"))
	must(m.T, err)
	request.SetBasicAuth("anna", password)
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}
	reply, err := client.Do(request)
	must(m.T, err)
	defer reply.Body.Close()
	if text, _ := io.ReadAll(reply.Body); reply.StatusCode/100 != 2 {
		m.Fatalf("PUT below %s: %s: %s", url, reply.Status, text)
	}
	if !exists(systemdDir + "enabled") {
		m.Error("the share is not enabled")
	}
}

// newCluster returns a cluster with the account anna.
func newCluster(t *testing.T) *testcluster.Cluster {
	return testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true, Accounts: []string{"anna"}})
}

// shareCertificates checks how many certificates of the role share the cluster has, and returns them.
func shareCertificates(t *testing.T, c *testcluster.Cluster, want int) (shares []admin.Certificate) {
	t.Helper()
	for _, cert := range testcluster.Query[[]admin.Certificate](t, c, "cert", "ls") {
		if cert.Role == "share" {
			shares = append(shares, cert)
		}
	}
	if len(shares) != want {
		t.Fatalf("want %d certificates of the role share, got %+v", want, shares)
	}
	return shares
}
