package workload

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

var errNotInstalled = errors.New("not installed")

// command prepares a program that runs in the trial's directory. The user's settings for git, tar and grep do not
// apply: they would change the figures, and GIT_DIR would direct a commit to the user's own repository.
func (t *Trial) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context, name, args...)
	cmd.Dir = t.Dir
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "GIT_") || strings.HasPrefix(v, "TAR_") || strings.HasPrefix(v, "GREP_")
	})
	cmd.Env = append(cmd.Env, "LC_ALL=C", "HOME="+os.DevNull, "XDG_CONFIG_HOME="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1")
	// An interrupt ends the program's children too, so that none of them writes while the directory is removed.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// Output runs a program in the trial's directory and returns its standard output.
func (t *Trial) Output(name string, args ...string) ([]byte, error) {
	return output(t.command(name, args...))
}

func output(cmd *exec.Cmd) ([]byte, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return out, commandError(cmd, err, stderr.Bytes())
	}
	return out, nil
}

// commandError names the cause of a program's failure: its absence, or one line of its error output.
func commandError(cmd *exec.Cmd, err error, stderr []byte) error {
	name := filepath.Base(cmd.Args[0])
	if errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("%s is %w", name, errNotInstalled)
	}
	lines := strings.Split(strings.TrimSpace(string(stderr)), "\n")
	// On a full disk, tar first reports a short write without its cause.
	full := slices.IndexFunc(lines, func(line string) bool { return strings.HasSuffix(line, "No space left on device") })
	if line := lines[max(full, 0)]; line != "" {
		return fmt.Errorf("%s: %s", name, strings.TrimPrefix(line, name+": "))
	}
	return fmt.Errorf("%s: %w", name, err)
}

// ExpectLines runs a program and checks the number of lines that it prints.
func (t *Trial) ExpectLines(want int, name string, args ...string) error {
	out, err := t.Output(name, args...)
	if got := bytes.Count(out, []byte("\n")); err == nil && got != want {
		return fmt.Errorf("%s printed %d lines, want %d", name, got, want)
	}
	return err
}
