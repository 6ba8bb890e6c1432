package harness

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// scriptWait bounds every script of a Machine, and every wait for one.
const scriptWait = 2 * time.Minute

// Machine is a host with its own processes, host name, mounts, /etc and /var; testdata/boot.sh sets them up. A script
// stands in for systemctl. The package's TestMain must be MainInOwnNetworkAndMounts.
type Machine struct {
	*Host
	System Image            // has /etc and /var/lib; without one, /etc does not outlast the power
	Disks  map[string]Image // by mount point; PowerOn mounts them

	dir, scripts string
	env          []string
	holder       *Process // of the namespaces
}

// NewMachine starts a machine. system may be empty.
func NewMachine(t *testing.T, network *Network, name string, system Image) *Machine {
	t.Helper()
	machine.Need(t, machine.FUSE, machine.Containers, machine.Program("hostname"))
	scripts, err := filepath.Abs("../harness/testdata")
	if err != nil {
		t.Fatal(err)
	}
	m := &Machine{Host: network.Host(name), System: system, Disks: map[string]Image{}, dir: t.TempDir(), scripts: scripts}
	m.env = []string{"PATH=" + filepath.Dir(Binary(t)) + ":" + scripts + ":" + os.Getenv("PATH"),
		"HOME=/run/home", "XDG_CONFIG_HOME=", "XDG_DATA_HOME=", "DFS_CONFIG=", "DFS_UNSENT_DIR="}
	watchForCrash(t, m.NodeLog())
	t.Cleanup(func() {
		if _, err := os.Stat(m.NodeLog()); err == nil && tier.Unsuccessful(t) {
			t.Logf("the node's log on %s ends with:\n%s", name, Tail(m.NodeLog(), 25))
		}
		if m.IsOn() {
			_, _, _, _ = m.Run(scriptWait, nil, "nsenter", m.enter(endAll)...) // the holder's end is the last resort
			m.holder.Kill()
		}
	})
	m.PowerOn(t)
	return m
}

const (
	killNode = `[ ! -e /run/dfs.pid ] || kill -9 $(cat /run/dfs.pid)`
	// endAll leaves nothing that writes to the test's directory while that is removed.
	endAll = "umount -i -l /mnt/dfs; " + killNode + "; systemctl stop"
)

// NodeLog is the path of the service's log, which outlasts the power.
func (m *Machine) NodeLog() string { return filepath.Join(m.dir, "log", "node.log") }

// IsOn reports whether the machine has power.
func (m *Machine) IsOn() bool { return m.holder != nil && !m.holder.Exited() }

// Path returns the test's path to a file of a machine that is on.
func (m *Machine) Path(path string) string {
	return fmt.Sprintf("/proc/%d/root%s", m.holder.PID(), path)
}

// PowerOn boots the machine, mounts its disks, and starts the service if the machine has a node.
func (m *Machine) PowerOn(t *testing.T) {
	t.Helper()
	log, up := filepath.Join(m.dir, "boot.log"), filepath.Join(m.dir, "up")
	m.holder = m.Start(log, "unshare", "--mount", "--uts", "--pid", "--kill-child", "--mount-proc",
		filepath.Join(m.scripts, "boot.sh"), m.Name, m.dir, string(m.System))
	Eventually(t, scriptWait, "the start of "+m.Name, func() bool {
		if m.holder.Exited() {
			t.Fatalf("%s did not start:\n%s", m.Name, Tail(log, 10))
		}
		return os.Remove(up) == nil
	})
	for dir, image := range m.Disks {
		m.Plug(t, image, dir)
	}
	if _, err := os.Stat(m.Path("/etc/dfs/dfs.yaml")); err == nil {
		m.Try(t, "dfs adopt-disk; systemctl restart") // as with systemd, a boot goes on if the service fails
	}
}

// CutPower ends every process of a machine with a system disk. The disks lose all that was not synced, and the kernel
// forgets their keys.
func (m *Machine) CutPower(t *testing.T) {
	t.Helper()
	m.Try(t, killNode+" # the power is cut") // first, so that the node reports no failed disk
	images := map[string]Image{"/run/system": m.System}
	maps.Copy(images, m.Disks)
	for dir := range images {
		if err := shutDownExt4(m.Path(dir)); err != nil {
			t.Fatal(err)
		}
	}
	m.holder.Kill()
	for _, image := range images {
		image.waitDetached(t)
	}
}

// Plug mounts a disk at dir, now and after each PowerOn.
func (m *Machine) Plug(t *testing.T, image Image, dir string) {
	t.Helper()
	m.Disks[dir] = image
	m.Must(t, fmt.Sprintf("mkdir -p '%s' && mount -o loop,noinit_itable '%s' '%[1]s'", dir, image), "")
}

// Break makes the disk at dir fail all I/O.
func (m *Machine) Break(t *testing.T, dir string) {
	t.Helper()
	if err := shutDownExt4(m.Path(dir)); err != nil {
		t.Fatal(err)
	}
}

// Unplug unmounts the disk at dir, so that the kernel forgets its keys.
func (m *Machine) Unplug(t *testing.T, dir string) Image {
	t.Helper()
	image := m.Disks[dir]
	delete(m.Disks, dir)
	m.Await(t, "umount '"+dir+"' && echo unmounted", "^unmounted") // a node closes a forgotten disk at its next report
	image.waitDetached(t)
	return image
}

// enter returns the arguments with which nsenter runs a script on the machine.
func (m *Machine) enter(script string) []string {
	pid := m.holder.PID()
	return []string{fmt.Sprint("--target=", pid), "--mount", "--uts", fmt.Sprintf("--pid=/proc/%d/ns/pid_for_children", pid),
		"env", m.env[0], "sh", "-c", "cd && " + script}
}

// Output runs a shell script as root, and logs nothing.
func (m *Machine) Output(script string) (stdout, stderr string, code int, err error) {
	return m.Run(scriptWait, m.env, "nsenter", m.enter(script)...)
}

// Try runs a shell script as root. It returns the standard output, both outputs, and the exit code.
func (m *Machine) Try(t *testing.T, script string) (stdout, both string, code int) {
	t.Helper()
	stdout, stderr, code, err := m.Output(script)
	if err != nil {
		t.Fatalf("%s# %s: %v\n%s%s", m.Name, script, err, stdout, stderr)
	}
	t.Logf("%s# %s\n%s%s", m.Name, script, stdout, stderr)
	return stdout, stdout + stderr, code
}

// Begin starts a shell script as root, and does not wait for it.
func (m *Machine) Begin(t *testing.T, script string) *Process {
	t.Helper()
	t.Logf("%s# %s &", m.Name, script)
	return m.Start(filepath.Join(m.dir, "scripts.log"), "env", slices.Concat(m.env, []string{"nsenter"}, m.enter(script))...)
}

// Must returns the trimmed standard output of a script that must succeed and print something that matches pattern.
func (m *Machine) Must(t *testing.T, script, pattern string) string {
	t.Helper()
	stdout, both, code := m.Try(t, script)
	if code != 0 || !regexp.MustCompile(pattern).MatchString(both) {
		t.Fatalf("exit code %d; want 0 and output that matches %q", code, pattern)
	}
	return strings.TrimSpace(stdout)
}

// Await repeats a script until its output matches pattern.
func (m *Machine) Await(t *testing.T, script, pattern string) {
	t.Helper()
	Eventually(t, scriptWait, pattern+" from "+script, func() bool {
		_, both, _ := m.Try(t, script+"; sleep 0.1")
		return regexp.MustCompile(pattern).MatchString(both)
	})
}
