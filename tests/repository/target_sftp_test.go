package repository

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"dfs/backup/target"
	"dfs/internal/base/errors"
	"dfs/tests/support/targettest"
	"dfs/tests/support/tier"
)

// Three uploads that outlast the test must all be under way, and must not keep a lock from being renewed.
func TestSFTPConnectionLimit(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	together(t, map[string]int{"one": 1, "two": 2}, func(t *testing.T, limit int) {
		s, d := targettest.SFTP(t, t.TempDir(), ""), desk{T: t}
		s.LimitConnections(limit)
		to := open(t, s, func(o *target.Options) { o.BytesPerSecond = 512 << 10 })
		ctx, cancel := context.WithCancel(t.Context())
		var uploads sync.WaitGroup
		defer uploads.Wait()
		defer cancel()
		data := make([]byte, 64<<20)
		for i := range 3 {
			uploads.Go(func() {
				if err := to.Put(ctx, fmt.Sprint("pack", i), data); !errors.Is(err, errors.KindInterrupted) {
					t.Errorf("upload %d has ended by itself: %v", i, err)
				}
			})
		}
		d.await("three uploads at once", func() bool { return len(d.glob(s.Dir+"/a b/c/pack*")) == 3 })
		must(t, to.Put(ctx, "locks/a", []byte("a")))
		if s.Refused() > 1 {
			t.Errorf("the client has asked for %d connections too many", s.Refused())
		}
		cancel()
		wantList(t, to, "locks", "locks/a:1")
	})
}

func TestKnownHostsAsOpenSSH(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := targettest.SFTP(t, t.TempDir(), "")
	a, _ := s.Options("x")
	file := s.Env["DFS_SSH_KNOWN_HOSTS"]
	line, err := os.ReadFile(file)
	must(t, err)
	withPort, key, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
	host, port, err := net.SplitHostPort(a.Host)
	must(t, err)
	other := ssh.MarshalAuthorizedKey(targettest.NewSSHKey(t, t.TempDir()+"/other"))
	words := strings.NewReplacer("FULL", withPort, "BARE", host, "KEY", key, "OTHER", strings.TrimSpace(string(other)),
		"HASHEDFULL", knownhosts.HashHostname(withPort), "HASHEDBARE", knownhosts.HashHostname(host))
	for text, want := range map[string]bool{
		"broken\nx ssh-rsa AAAA\n|1|x KEY\n[x KEY\n@odd x KEY\nx 1024 35 1\nFULL KEY": true,

		"BARE KEY": true, "HASHEDBARE KEY": true, "HASHEDFULL KEY": true, "x,127.?.* KEY a long comment here\r": true,
		"BARE OTHER\nFULL KEY": true, "@cert-authority * OTHER\nBARE KEY": true,

		"FULL OTHER\nBARE KEY": false, "BARE OTHER": false, "[BARE]:1 KEY": false, "127.*,!BARE KEY": false,
		"BARE KEY\n@revoked * KEY": false, "@cert-authority FULL KEY": false, "# FULL KEY": false,
	} {
		must(t, os.WriteFile(file, []byte(words.Replace(text)+"\n"), 0o600))
		out, err := exec.Command("sftp", "-F", os.DevNull, "-b", os.DevNull, "-P", port, "-i", s.Env["DFS_SSH_KEY"],
			"-oIdentityAgent=none", "-oStrictHostKeyChecking=yes", "-oKexAlgorithms=curve25519-sha256",
			"-oUserKnownHostsFile="+file, "-oGlobalKnownHostsFile="+os.DevNull, a.User+"@"+host).CombinedOutput()
		if accepted := err == nil; accepted != want {
			t.Errorf("OpenSSH with %q: %v: %s", text, err, out)
		}
		if err := connect(t, s, a); want && err != nil || !want && !errors.Is(err, errors.KindAccess) {
			t.Errorf("dfs with %q: %v", text, err)
		}
	}
}

func connect(t *testing.T, s *targettest.Server, a target.Address) error {
	c, err := target.FindCredentials(a, func(name string) string { return s.Env[name] })
	if err != nil {
		return err
	}
	to, err := target.Open(t.Context(), a, target.Options{Credentials: c, Create: true})
	if err == nil {
		to.Close()
	}
	return err
}
