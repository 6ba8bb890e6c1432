package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/tests/support/tier"
)

// User is an account of dfs user. Its gid is its uid.
type User struct {
	Name, Password string
	UID            int
}

// TryInput is TryBoth for a command that reads its standard input.
func (c *Cluster) TryInput(input string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	env := append(c.env(), "DFS_CLUSTER="+c.Addresses())
	if c.network != nil {
		pipeline := []string{"-c", `printf %s "$0" | "$@" 2>&1`, input, c.bin}
		out, _, err := c.network.launcher.run(ctx, c.admin, env, "/bin/sh", append(pipeline, args...)...)
		return string(out), err
	}
	cmd := exec.CommandContext(ctx, c.bin, args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// AddUser runs dfs user add with further flags.
func (c *Cluster) AddUser(t testing.TB, name, password string, flags ...string) User {
	t.Helper()
	u := User{Name: name, Password: password}
	out, err := c.TryInput(password+"\n", append([]string{"user", "add", name, "--password-stdin"}, flags...)...)
	if err == nil {
		_, uid, _ := strings.Cut(out, ", with uid ")
		_, err = fmt.Sscanf(uid, "%d", &u.UID)
	}
	if err != nil {
		t.Fatalf("dfs user add %s: %v\n%s", name, err, out)
	}
	return u
}

// Share is a process of dfs serve accounts on loopback.
type Share struct {
	SFTP, WebDAV string // addresses, which stay the same after a restart
	State, Log   string
	Config       string // has a certificate of the role share; empty for a plain cluster

	cluster *Cluster
	args    []string
	proc    *Process
}

// Share starts a share with further flags, and stops it at the end of t. The cluster must have had an account.
func (c *Cluster) Share(t testing.TB, flags ...string) *Share {
	t.Helper()
	dir, err := os.MkdirTemp(c.Dir, "share-")
	if err != nil {
		t.Fatal(err)
	}
	s := &Share{SFTP: FreeAddress(t), WebDAV: FreeAddress(t), State: dir, Log: dir + ".log", cluster: c}
	s.args = append([]string{"serve", "accounts", "--sftp-listen", s.SFTP, "--webdav-listen", s.WebDAV, "--state", dir},
		flags...)
	if c.Config == "" {
		s.args = append(s.args, "--cluster", c.Addresses())
	} else {
		s.Config = c.login(nil, "share", filepath.Base(dir))
		s.args = append(s.args, "--config", s.Config)
	}
	s.Start(t)
	t.Cleanup(func() {
		s.proc.Stop()
		if tier.Unsuccessful(t) {
			t.Logf("log of the share ends with:\n%s", Tail(s.Log, 30))
		}
	})
	return s
}

// Start starts the share's process, and waits until it serves both protocols.
func (s *Share) Start(t testing.TB) {
	t.Helper()
	serving := func() int {
		log, _ := os.ReadFile(s.Log) // it is missing before the first start
		return strings.Count(string(log), " protocol=")
	}
	before := serving()
	s.proc = StartProcess(t, s.Log, s.cluster.bin, s.args...)
	Eventually(t, startWait, "the share's start", func() bool {
		if s.proc.Exited() {
			t.Fatalf("dfs serve accounts ended:\n%s", Tail(s.Log, 20))
		}
		return serving() >= before+2
	})
}

// Process is the share's process.
func (s *Share) Process() *Process { return s.proc }
