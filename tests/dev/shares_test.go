package dev

import (
	"crypto/tls"
	"net"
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
	"dfs/tests/support/tier"
)

// demoLogin is what the banner says about the share.
type demoLogin struct{ webdav, sftpPort, password string }

var shareRows = regexp.MustCompile(`https://(127.0.0.1:\d+)/.*\n.*sftp -P (\d+) demo@127.0.0.1\n.*demo, password (\S{16})\n`)

func loginIn(t *testing.T, banner string) demoLogin {
	t.Helper()
	found := shareRows.FindStringSubmatch(banner)
	if found == nil {
		t.Fatalf("the banner has no share:\n%s", banner)
	}
	return demoLogin{webdav: found[1], sftpPort: found[2], password: found[3]}
}

// wantUpload stores a file through the share, and reads it on the mount.
func (l demoLogin) wantUpload(t *testing.T, mnt, text string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "https://"+l.webdav+"/demo/note", strings.NewReader(text))
	expect.NoError(t, err)
	request.SetBasicAuth("demo", l.password)
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}
	reply, err := client.Do(request)
	expect.NoError(t, err)
	defer reply.Body.Close()
	if got, err := os.ReadFile(filepath.Join(mnt, "home", "demo", "note")); string(got) != text {
		t.Fatalf("after a PUT with %s, the mount has %q, %v", reply.Status, got, err)
	}
}

func (l demoLogin) listens() bool {
	for _, addr := range []string{l.webdav, "127.0.0.1:" + l.sftpPort} {
		if conn, err := net.Dial("tcp", addr); err == nil {
			_ = conn.Close()
			return true
		}
	}
	return false
}

func TestShares(t *testing.T) {
	tier.Long(t)
	base := t.TempDir()
	data, mnt := base+"/data", base+"/mnt"
	start := func() string { return must(t, "dev", "--background", "--shares", "--nodes", "1", "--data", data, mnt) }
	stopAtEnd(t, data)
	login := loginIn(t, start())
	login.wantUpload(t, mnt, "first")
	if banner := start(); !strings.HasPrefix(banner, "already running") || loginIn(t, banner) != login {
		t.Errorf("the second call prints:\n%s", banner)
	}
	// Neither other users nor a bug report may get the password.
	exposed, err := exec.Command("find", data, "-type", "f", "(", "-perm", "/044", "-o", "-name", "*.log", ")",
		"-exec", "grep", "-l", login.password, "{}", ";").Output()
	if err != nil || len(exposed) > 0 {
		t.Errorf("the password is in %s, %v", exposed, err)
	}

	must(t, "user", "rm", "-c", stateOf(t, data).Nodes[0].Address, "demo")
	killSupervisor(t, data)
	harness.Eventually(t, time.Minute, "the share to end with its supervisor", func() bool { return !login.listens() })
	if again := loginIn(t, start()); again != login {
		t.Errorf("the login has changed from %v to %v", login, again)
	}
	login.wantUpload(t, mnt, "with the account made again")
	if must(t, "dev", "stop", "--data", data); login.listens() {
		t.Error("the share still listens")
	}

	taken, err := net.Listen("tcp", login.webdav)
	expect.NoError(t, err)
	defer taken.Close()
	moved := loginIn(t, start())
	if moved.wantUpload(t, mnt, "on another port"); moved.sftpPort != login.sftpPort {
		t.Errorf("the free port %s has become %s", login.sftpPort, moved.sftpPort)
	}
}

// make demo adds --shares to the command with which a release has started, or still runs, the same directory.
func TestSharesForAnEarlierDemo(t *testing.T) {
	tier.Long(t)
	base := t.TempDir()
	data, mnt := base+"/data", base+"/mnt"
	start := func() string { return must(t, "dev", "--background", "--shares", "--data", data, mnt) }
	stopAtEnd(t, data)
	if out, err := exec.Command(harness.Release09.Binary(t), "dev", "--background", "--data", data, mnt).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if banner := start(); !strings.HasPrefix(banner, "already running") || !strings.Contains(banner, "NOT RUNNING: to have it") {
		t.Errorf("while the release runs:\n%s", banner)
	}
	expect.NoError(t, os.WriteFile(mnt+"/home", nil, 0o644))
	must(t, "dev", "stop", "--data", data)
	if banner := start(); !regexp.MustCompile(`(?s)dfs is ready.*NOT RUNNING: .*not a directory`).MatchString(banner) {
		t.Errorf("with a file in place of the homes:\n%s", banner)
	}
	expect.NoError(t, os.Remove(mnt+"/home"))
	must(t, "dev", "stop", "--data", data)
	loginIn(t, start()).wantUpload(t, mnt, "upgraded")
}
