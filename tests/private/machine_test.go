package private

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	testmachine "dfs/internal/testing/machine"
	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

func TestMain(m *testing.M) { harness.MainInOwnNetworkAndMounts(m) }

// patience bounds every command and every wait.
const patience = 2 * time.Minute

// machine is a host with namespaces of its own; testdata/boot.sh sets them up.
type machine struct {
	*harness.Host
	pid int // of the process that holds the namespaces
	env []string
}

func newMachine(t *testing.T, network *harness.Network, name string) *machine {
	t.Helper()
	testmachine.Need(t, testmachine.FUSE, testmachine.Containers, testmachine.Program("hostname"))
	scripts, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	dir, bin := t.TempDir(), filepath.Dir(harness.Binary(t))
	m := &machine{Host: network.Host(name), env: []string{
		"PATH=" + bin + ":" + scripts + ":" + os.Getenv("PATH"), "HOME=/run/home", "XDG_CONFIG_HOME=", "XDG_DATA_HOME=", "DFS_CONFIG="}}
	log := filepath.Join(dir, "boot.log")
	holder := m.Start(log, "unshare", "--mount", "--uts", "--pid", "--kill-child", "--mount-proc", filepath.Join(scripts, "boot.sh"), name, dir)
	m.pid = holder.PID()
	t.Cleanup(func() {
		nodeLog := filepath.Join(dir, "log", "node.log")
		if _, err := os.Stat(nodeLog); err == nil && tier.Unsuccessful(t) {
			t.Logf("the node's log on %s ends with:\n%s", name, harness.Tail(nodeLog, 25))
		}
		_, _, _, _ = m.Run(patience, nil, "nsenter", m.enter(endAll)...) // the holder's end is the last resort
		holder.Kill()
	})
	harness.Eventually(t, patience, "the start of "+name, func() bool {
		if holder.Exited() {
			t.Fatalf("%s did not start:\n%s", name, harness.Tail(log, 10))
		}
		_, err := os.Stat(filepath.Join(dir, "up"))
		return err == nil
	})
	return m
}

// endAll ends the machine's node, so that nothing writes to the test's directory while that is removed.
const endAll = `umount -i -l /mnt/dfs; [ ! -e /run/dfs.pid ] || kill -9 $(cat /run/dfs.pid); systemctl stop`

// enter returns the arguments with which nsenter runs a script on the machine.
func (m *machine) enter(script string) []string {
	return []string{fmt.Sprint("--target=", m.pid), "--mount", "--uts", fmt.Sprintf("--pid=/proc/%d/ns/pid_for_children", m.pid),
		"env", m.env[0], "sh", "-c", "cd && " + script}
}

// try runs a shell script as root. It returns the standard output, both outputs, and the exit code.
func (m *machine) try(t *testing.T, script string) (stdout, both string, code int) {
	t.Helper()
	stdout, stderr, code, err := m.Run(patience, m.env, "nsenter", m.enter(script)...)
	if err != nil {
		t.Fatalf("%s# %s: %v\n%s%s", m.Name, script, err, stdout, stderr)
	}
	t.Logf("%s# %s\n%s%s", m.Name, script, stdout, stderr)
	return stdout, stdout + stderr, code
}

// run returns the trimmed standard output of a script that must succeed and print something that matches pattern.
func (m *machine) run(t *testing.T, script, pattern string) string {
	t.Helper()
	stdout, both, code := m.try(t, script)
	if code != 0 || !regexp.MustCompile(pattern).MatchString(both) {
		t.Fatalf("exit code %d; want 0 and output that matches %q", code, pattern)
	}
	return strings.TrimSpace(stdout)
}

// fails runs a script that must fail with a message that matches pattern. It must not print the secret.
func (m *machine) fails(t *testing.T, script, pattern string) {
	t.Helper()
	if _, both, code := m.try(t, script); code == 0 || !regexp.MustCompile(pattern).MatchString(both) || strings.Contains(both, secret) {
		t.Errorf("exit code %d; want a failure that matches %q", code, pattern)
	}
}

// eventually repeats a script until its output matches pattern.
func (m *machine) eventually(t *testing.T, script, pattern string) {
	t.Helper()
	harness.Eventually(t, patience, pattern+" from "+script, func() bool {
		_, both, _ := m.try(t, script+"; sleep 0.1")
		return regexp.MustCompile(pattern).MatchString(both)
	})
}

// token makes a token with these flags.
func (m *machine) token(t *testing.T, flags string) string {
	t.Helper()
	return m.run(t, "dfs token create "+flags, `dfs1`)
}

// secret is the content of the file that strangers must not get.
const secret = "words-of-the-owner"

// joinLine returns the line that dfs init prints for the next machines.
func joinLine(t *testing.T, output string) string {
	t.Helper()
	line := regexp.MustCompile(`dfs join dfs1\w+`).FindString(output)
	if line == "" {
		t.Fatal("dfs init printed no line to join with")
	}
	return line
}

// waitVoters waits until the cluster is n voters that are all up.
func (m *machine) waitVoters(t *testing.T, n int) {
	t.Helper()
	m.eventually(t, "dfs node ls", fmt.Sprintf(`^NODE.*\n(\S+ +\S+ +yes +(leader|follower) .*\n){%d}$`, n))
}
