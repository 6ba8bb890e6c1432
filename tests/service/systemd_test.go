package service

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	features "dfs/tests/support/machine"
)

// container runs a real systemd with the units of dfs. It shares the test's network.
type container struct {
	*testing.T
	init string // the PID of its systemd
}

// boot starts a container. etc has the contents of its files below /etc.
func boot(t *testing.T, etc map[string]string) container {
	features.Need(t, features.Containers, features.FUSE, features.Program("systemd-analyze"), features.Program("pgrep"))
	scratch := t.TempDir()
	for name, text := range etc {
		write(t, scratch+"/etc/"+name, text)
	}
	const script = `echo $$ >"$0/cgroup.procs" &&
		exec unshare --cgroup --mount --uts --ipc --pid --kill-child --mount-proc testdata/boot "$@"`
	cmd := exec.Command("sh", "-c", script, newCgroup(t), scratch, harness.Binary(t))
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var console strings.Builder
	cmd.Stdout = &console
	cmd.Stderr = &console
	must(t, cmd.Start())
	c := container{T: t}
	t.Cleanup(func() {
		journal, _ := c.try("journalctl --output short-monotonic --lines 200")
		must(t, cmd.Process.Kill())
		_ = cmd.Wait() // it reports the signal
		if t.Failed() {
			t.Log(console.String(), journal)
		}
	})
	harness.Eventually(t, time.Minute, "systemd runs", func() bool {
		c.init = strings.TrimSpace(read(fmt.Sprintf("/proc/%d/task/%[1]d/children", cmd.Process.Pid)))
		return c.init != "" && read("/proc/"+c.init+"/comm") == "systemd\n"
	})
	c.await("systemctl is-active systemd-journald")
	return c
}

// newCgroup makes a control group below the test's own.
func newCgroup(t *testing.T) string {
	root := t.TempDir()
	must(t, syscall.Mount("cgroup2", root, "cgroup2", 0, ""))
	t.Cleanup(func() { must(t, syscall.Unmount(root, syscall.MNT_DETACH)) })
	_, own, _ := strings.Cut(read("/proc/self/cgroup"), "0::")
	group := expect.Value(os.MkdirTemp(root+strings.TrimSpace(own), "dfs-test."))
	t.Cleanup(func() {
		harness.Eventually(t, time.Minute, "the container's processes end", func() bool {
			return strings.Contains(read(group+"/cgroup.events"), "populated 0")
		})
		var dirs []string
		must(t, filepath.WalkDir(group, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				dirs = append(dirs, path)
			}
			return err
		}))
		for _, dir := range slices.Backward(dirs) {
			must(t, os.Remove(dir))
		}
	})
	return group
}

func (c container) try(script string) (string, error) {
	out, err := exec.Command("nsenter", "--target", c.init, "--mount", "--pid", "--cgroup", "env", "-i",
		"PATH=/usr/sbin:/usr/bin", "timeout", "2m", "sh", "-ec", script).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (c container) run(script string) string {
	c.Helper()
	out, err := c.try(script)
	if err != nil {
		c.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// await repeats a script until it succeeds.
func (c container) await(script string) {
	c.Helper()
	harness.Eventually(c.T, time.Minute, script, func() bool {
		_, err := c.try(script)
		return err == nil
	})
}

// addDevices makes the device files that the node's unit needs for PrivateDevices=.
func (c container) addDevices() {
	c.run("cd /dev && mknod -m 666 full c 1 7 && mknod -m 666 tty c 5 0 && mknod -m 666 ptmx c 5 2")
}
