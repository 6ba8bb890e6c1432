package harness

import (
	"context"
	"os"
	"path/filepath"
	"time"
)

// Start runs a program on the host until the test ends. Its output is appended to log.
func (h *Host) Start(log, path string, args ...string) *Process {
	h.net.t.Helper()
	return startOn(h.net.t, h, log, path, args...)
}

// Run runs a program on the host, and kills it after limit. It returns what the program wrote, and its exit code.
func (h *Host) Run(limit time.Duration, env []string, path string, args ...string) (stdout, stderr string, code int, err error) {
	dir, err := os.MkdirTemp("", "dfs-test-run-")
	if err != nil {
		return "", "", 0, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	r := launchRequest{Path: path, Args: args, Env: env, Out: filepath.Join(dir, "out"), Err: filepath.Join(dir, "err")}
	p, err := h.net.launcher.start(h, r)
	if err != nil {
		return "", "", 0, err
	}
	if !p.Wait(limit) {
		p.Kill()
		err = context.DeadlineExceeded
	}
	out, _ := os.ReadFile(r.Out) // the launcher has created both
	errs, _ := os.ReadFile(r.Err)
	return string(out), string(errs), p.ExitCode(), err
}
