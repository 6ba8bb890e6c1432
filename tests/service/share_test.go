package service

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/client/config"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const defaultURL = "https://127.0.0.1:8443/"

func TestEnableRepeatAndDisable(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	m := newMachine(t, c.Nodes[0].Config)
	out := m.enable() // before the cluster has any account
	m.find(out, `(?s)https://\S+:8443/\n.*https://\S+:8443/NAME/\n.*sftp -P 2022 NAME@.*dfs user add NAME`)
	m.find(shareCertificates(t, c, 1)[0].Name, "^share@"+c.Nodes[0].ID+"$") // so it is revoked with the node
	add := m.command("user", "add", "ben", "--password-stdin")
	add.Stdin = strings.NewReader(password)
	added, err := add.CombinedOutput()
	must(t, err)
	m.find(string(added), `https://\S+:8443/ben/\n.*sftp -P 2022 ben@`)
	c.AddUser(t, "anna", password)
	m.wantServing(defaultURL)
	m.wantCertificate(out)
	must(t, filepath.Walk(stateDir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && (info.Sys().(*syscall.Stat_t).Uid != shareUID || info.Mode()&0o077 != 0) {
			t.Errorf("%s is not private to the share's user: %v", path, info.Mode())
		}
		return err
	}))
	fingerprints, pid := m.fingerprints(out), m.pid()
	if again := m.enable(); again != out || m.pid() != pid {
		t.Errorf("the second call has changed the share:\n%s", again)
	}

	offer := m.find(out, `snapshot schedule .*`)
	m.run(strings.Fields(offer)...)
	if again := m.enable(); strings.Contains(again, "schedule") {
		t.Errorf("a second schedule is offered:\n%s", again)
	}

	m.enable("--webdav-listen", "127.0.0.1:2022", "--sftp-listen", ":8443", "--prefix", `my $files/"a+b"`)
	url := m.find(m.enable("--trusted-proxy", "127.0.0.1", "--legacy-ssh"), `https://127.0.0.1:2022/my\S+`)
	m.wantServing(url)
	m.find(m.enable("--no-tls", "--prefix", ""), `http://127.0.0.1:2022/\n`)
	m.wantServing("http://127.0.0.1:2022/")
	m.refuses("in the clear", "--webdav-listen", ":8080")
	shareCertificates(t, c, 1)

	m.find(m.run("share", "disable"), `share@\S+, is revoked`)
	shareCertificates(t, c, 0)
	if m.active() || exists(systemdDir+"enabled") || exists(stateDir+"credentials") {
		t.Error("the share is not disabled")
	}
	m.run("share", "disable")
	if out := m.enable("--no-tls=false"); m.fingerprints(out) != fingerprints {
		t.Errorf("the keys have changed:\n%s", out)
	}
	m.wantServing("https://127.0.0.1:2022/")
	m.find(read(settingsFile), "ARGS=.* --trusted-proxy 127.0.0.1/32 --legacy-ssh")
}

// wantCertificate compares the fingerprint in the output of dfs share enable with what a client sees.
func (m machine) wantCertificate(out string) {
	m.Helper()
	conn, err := tls.Dial("tcp", "127.0.0.1:8443", &tls.Config{InsecureSkipVerify: true})
	must(m.T, err)
	defer func() { _ = conn.Close() }()
	digest := sha256.Sum256(conn.ConnectionState().PeerCertificates[0].Raw)
	m.find(strings.ReplaceAll(out, ":", ""), "(?i)SHA-256 "+hex.EncodeToString(digest[:]))
}

// issueCertificate writes a new certificate for files.test, and its key, to files that only root can read.
func (m machine) issueCertificate() {
	testcluster.RunProgram(m.T, "openssl", "req", "-x509", "-noenc", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
		"-subj", "/CN=files.test", "-addext", "subjectAltName=DNS:*.test,DNS:files.test",
		"-keyout", "/run/the key.pem", "-out", "/run/chain.pem")
}

func TestGivenCertificate(t *testing.T) {
	tier.Long(t)
	m := newMachine(t, newCluster(t).Config)
	m.issueCertificate()
	first := m.enable("--tls-cert", "chain.pem", "--tls-key", "the key.pem")
	m.find(first, "https://files.test:8443/")
	m.wantCertificate(first)
	pid, oldChain := m.pid(), read("/run/chain.pem")

	m.issueCertificate()
	renewed := m.enable()
	if m.wantCertificate(renewed); renewed == first || m.pid() != pid {
		t.Errorf("the renewal must apply without a restart:\n%s", renewed)
	}
	write(t, "/run/chain.pem", oldChain)
	m.refuses("private key does not match")
	must(t, os.Remove("/run/chain.pem"))
	m.find(m.enable(), "warning: the share keeps its copy .*chain.pem")
	m.refuses("other.pem: no such file", "--tls-cert", "other.pem", "--tls-key", "the key.pem")
	m.wantCertificate(renewed)

	m.wantCertificate(m.enable("--tls-cert", ""))
	if exists(stateDir + "copied_certificate.pem") {
		t.Error("the share still has the given key")
	}
}

func (m machine) doctor() string {
	out, _ := m.command("doctor").CombinedOutput() // the exit code also depends on the machine
	return string(out)
}

func TestRepair(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	m := newMachine(t, c.Config)
	fingerprints := m.fingerprints(m.enable())
	for name, damage := range map[string]func(){
		"revoked": func() { c.Run("cert", "revoke", shareCertificates(t, c, 1)[0].Name) },
		"expired": func() {
			ca, err := pki.LoadCA(c.Nodes[0].Config + "/credentials")
			must(t, err)
			creds, err := pki.LoadCredentials(stateDir + "credentials")
			must(t, err)
			material := creds.Material()
			material.Certificate, err = ca.Issue(creds.Identity(), material.Key.Public(),
				pki.IssueOptions{Now: time.Now().Add(-2 * time.Hour), Lifetime: time.Hour})
			must(t, err)
			must(t, creds.Replace(material))
		},
	} {
		m.find(m.doctor(), `ok +share `)
		damage()
		m.find(m.doctor(), `problem +share .*`+name+`.*\n +Next: run dfs share enable`)
		if out := m.enable(); m.fingerprints(out) != fingerprints {
			t.Errorf("%s: the keys have changed:\n%s", name, out)
		}
		m.wantServing(defaultURL)
		shareCertificates(t, c, 1)
	}
	must(t, exec.Command("/run/bin/systemctl", "stop").Run())
	m.find(m.doctor(), `problem +share .* does not run`)
	m.run("share", "disable")
	if out := m.doctor(); strings.Contains(out, " share ") {
		t.Errorf("a disabled share is no finding:\n%s", out)
	}
}

func (m machine) interrupt(verb string, flags ...string) {
	m.Helper()
	write(m.T, systemdDir+"interrupt-"+verb, "")
	if out, err := m.command(append([]string{"share", "enable"}, flags...)...).CombinedOutput(); err == nil || len(out) > 0 {
		m.Fatalf("the command was not killed at systemctl %s: %v\n%s", verb, err, out)
	}
}

func TestInterruptions(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	for name, interrupt := range map[string]func(machine){
		"before the enrolment is stored": func(m machine) {
			m.interrupt("stop")
			must(m.T, os.Remove(stagingDir+config.FileName))
			must(m.T, os.Rename(stagingDir+"credentials", stagingDir+"credentials.new"))
		},
		"before the files are written": func(m machine) { m.interrupt("stop") },
		"before the start":             func(m machine) { m.interrupt("start") },
		"before it is enabled":         func(m machine) { m.interrupt("enable") },
		"during a change": func(m machine) {
			m.enable("--webdav-listen", ":9443")
			m.interrupt("start", "--webdav-listen", ":8443")
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t, c.Config)
			interrupt(m)
			m.enable()
			m.wantServing(defaultURL)
			shareCertificates(t, c, 1)
			if exists(stagingDir) {
				t.Error("the staged login is left")
			}
			m.run("share", "disable")
		})
	}
}

func TestTokenAsOperand(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	m := newMachine(t, config.None)
	token := func(c *testcluster.Cluster, role string) string { return c.Run("token", "create", "--role", role) }
	m.refuses("(?s)no node.*dfs token create --role share")
	m.refuses("for the role mount", token(c, "mount"))
	m.wantUntouched()

	line := token(c, "share")
	m.enable(line)
	m.find(m.enable(line), "token was not used")
	m.enable()
	m.wantServing(defaultURL)
	other := token(newCluster(t), "share")
	m.refuses("serves another cluster", other)

	advice := m.find(m.run("share", "disable"), `cert revoke \S+`)
	m.enable()
	shareCertificates(t, c, 1)
	c.Run(strings.Fields(strings.ReplaceAll(advice, "'", ""))...)
	m.refuses("(?s)revoked.*dfs share enable -")
	m.enable(other)
	m.wantServing(defaultURL)
}

func TestRefusals(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	m := newMachine(t, c.Config)
	asUser := m.command("share", "enable")
	asUser.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1000, Gid: 1000}}
	out, _ := asUser.CombinedOutput()
	m.find(string(out), "with sudo")

	must(t, os.Rename(systemdDir, "/run/away"))
	m.refuses("systemd does not run")
	must(t, os.Rename("/run/away", filepath.Clean(systemdDir)))
	write(t, systemdDir+"load-state", "not-found\n")
	m.refuses("is not installed")
	write(t, systemdDir+"load-state", "loaded\n")

	taken, err := net.Listen("tcp", "127.0.0.1:2022")
	must(t, err)
	m.refuses("already in use.*--sftp-listen")
	must(t, taken.Close())
	for flags, pattern := range map[string]string{
		"--webdav-listen :443":              "from 1024 up",
		"--webdav-listen :0":                "from 1024 up",
		"--webdav-listen 8443":              "such as :8443",
		"--webdav-listen unix:/run/s":       "on loopback",
		"--webdav-listen box:8443":          "IP address",
		"--webdav-listen 127.0.0.1:2022":    "different ports",
		"--no-tls":                          "in the clear",
		"--tls-cert a":                      "both",
		"--tls-cert a --tls-key b":          "/run/a: no such file",
		"--tls-cert a --tls-key b --no-tls": "either",
		"--prefix /a/../b":                  "not the path of a URL",
		"--prefix /%ff":                     "UTF-8",
		"--trusted-proxy nginx":             "not an IP address",
	} {
		m.refuses(pattern, strings.Fields(flags)...)
	}
	plain := harness.Start(t, harness.Options{Nodes: 1})
	m.refuses("plain cluster.*dfs secure", "--config", config.None, "--cluster", plain.Addresses())
	if exists("/etc/dfs") || exists("/var/lib/dfs-share") {
		t.Error("a refusal has made directories")
	}

	const foreign = "ARGS=sftp --listen :2022 --authorized-keys keys\n"
	write(t, settingsFile, foreign)
	m.refuses("did not write")
	if out, err := m.command("share", "disable").CombinedOutput(); err == nil || read(settingsFile) != foreign {
		t.Errorf("another share was disabled or changed: %s", out)
	}
	must(t, os.Remove(settingsFile))
	m.run("login", c.Run("token", "create", "--role", "client"), "--config", stateDir)
	m.refuses("holds a login of the role client")
	must(t, os.RemoveAll(stateDir))
	m.wantUntouched()
	shareCertificates(t, c, 0)

	m.enable()
	write(t, settingsFile, strings.Replace(read(settingsFile), "accounts", "accounts --wait 1m", 1))
	m.refuses("was edited")
	must(t, os.Remove(settingsFile))
	m.enable()
	m.wantServing(defaultURL)
}

func TestFailedStart(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	m := newMachine(t, c.Config)
	write(t, stateDir+"sftp_host_key", "damaged")
	m.refuses("(?s)did not start.*sftp_host_key.*is not enabled")
	m.wantUntouched()
	shareCertificates(t, c, 0)

	must(t, os.Remove(stateDir+"sftp_host_key"))
	m.enable("--webdav-listen", "127.0.0.1:8443")
	before := read(settingsFile)
	taken, err := net.Listen("tcp", "127.0.0.2:8443")
	must(t, err)
	defer taken.Close()
	m.refuses("(?s)already in use.*earlier settings", "--webdav-listen", ":8443")
	if m.wantServing(defaultURL); read(settingsFile) != before {
		t.Errorf("the settings have changed:\n%s", read(settingsFile))
	}
}

func TestLoginMadeByHand(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	m := newMachine(t, config.None)
	m.run("login", c.Run("token", "create", "--role", "share"), "--config", stateDir)
	m.enable()
	m.wantServing(defaultURL)
}

// The share owns its directory, so a link there must not decide where root writes.
func TestLinksInTheSharesDirectory(t *testing.T) {
	tier.Long(t)
	m := newMachine(t, newCluster(t).Config)
	write(t, "/run/outside/key.pem", "untouched")
	must(t, os.MkdirAll(stateDir, 0o700))
	must(t, os.Symlink("/run/outside", stateDir+"credentials"))
	must(t, os.Symlink("/run/outside/key.pem", stateDir+config.FileName+".tmp"))
	m.enable()
	m.wantServing(defaultURL)
	if got := read("/run/outside/key.pem"); got != "untouched" {
		t.Errorf("the file outside has %q", got)
	}
}
