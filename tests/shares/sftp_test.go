package shares

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"dfs/internal/base/parse"
	"dfs/tests/harness"
)

// sshArgs makes all shares one known host, so a changed host key fails the test.
func (s *share) sshArgs(more ...string) []string {
	host, port := parse.HostPort(s.addr)
	return append([]string{"-F", "/dev/null", "-oHostName=" + host, "-oPort=" + port, "-oIdentityFile=" + s.key,
		"-oIdentitiesOnly=yes", "-oBatchMode=yes", "-oLogLevel=ERROR", "-oHostKeyAlias=share",
		"-oStrictHostKeyChecking=accept-new", "-oUserKnownHostsFile=" + s.Dir + "/known_hosts"}, more...)
}

func (s *share) trySFTP(t *testing.T, commands ...string) (string, error) {
	return try(t, strings.Join(commands, "\n"), "sftp", s.sshArgs("-b-", "localhost")...)
}

func (s *share) sftp(t *testing.T, commands ...string) string {
	t.Helper()
	out, err := s.trySFTP(t, commands...)
	must(t, err)
	return out
}

func (s *site) testSFTP(t *testing.T) {
	sh := s.serve(t, "sftp", "/sftp")
	t.Run("openssh", sh.testOpenSSH)
	t.Run("two handles", sh.testTwoHandles)
	t.Run("requests follow writes", sh.testRequestsFollowWrites)
	t.Run("confined", func(t *testing.T) {
		for _, name := range waysOut {
			out, err := sh.trySFTP(t, "get "+name)
			fails(t, out, err, "")
		}
		sh.sftp(t, "-ln up/secret stolen", "-rename up/secret stolen", "put "+s.htpasswd+" absolute", "rename secret up/moved")
		equal(t, read(t, s.mount.Path("secret")), "outside")
		equal(t, read(t, sh.path("moved")), read(t, s.htpasswd))
		out, err := try(t, "", "ssh", sh.sshArgs("localhost", "true")...)
		fails(t, out, err, "only SFTP")
		out, err = try(t, "", "ssh", sh.sshArgs("-W", sh.addr, "localhost")...)
		fails(t, out, err, "forwarding failed")
	})
	t.Run("read-only, then revoked", func(t *testing.T) {
		keys := t.TempDir() + "/keys"
		write(t, keys, "restrict "+read(t, s.key+".pub"))
		sh := s.serve(t, "sftp", "/sftp", "--read-only", "--authorized-keys", keys)
		out := sh.sftp(t, "get history", "-put history", "-rm history", "-rename history x", "-chmod 0 history", "-mkdir x")
		equal(t, strings.Count(out, "Permission denied"), 5)
		write(t, keys, run(t, "ssh-keygen", "-y", "-f", s.Dir+"/state/host_key"))
		out, err := sh.trySFTP(t, "ls")
		fails(t, out, err, "Permission denied (publickey)")
	})
}

func (s *site) testOtherSFTPClients(t *testing.T) {
	sh := s.serve(t, "sftp", "/sftp")
	t.Run("sshfs", sh.testSSHFS)
	t.Run("rclone", func(t *testing.T) {
		host, port := parse.HostPort(sh.addr)
		sh.testRclone(t, ":sftp,user=user,shell_type=none,host="+host+",port="+port+",key_file='"+s.key+"':")
	})
}

func (s *share) testOpenSSH(t *testing.T) {
	source, local := large(t), t.TempDir()+"/copy"
	s.readsAtOnce(t, func(name string) string {
		s.sftp(t, "get "+name+" "+local)
		return read(t, local)
	})
	run(t, "touch", "-d", "@1000000000", source)
	must(t, os.Chmod(source, 0o440))
	run(t, "scp", s.sshArgs("-s", "-p", source, "localhost:large")...)
	equal(t, run(t, "stat", "-c", "%Y %a %u", s.path("large")), "1000000000 440 1000\n")
	run(t, "scp", s.sshArgs("-s", "localhost:large", local)...)
	write(t, s.path("resumed"), read(t, source)[:12345])
	has(t, s.sftp(t, "reput -f "+source+" resumed", "ln large linked", "rename linked fresh", "df", "ls -l"), "-r--r-----")
	for _, path := range []string{local, s.path("resumed"), s.path("fresh")} {
		run(t, "cmp", source, path)
	}
	out, err := s.trySFTP(t, "rm fresh", "rm "+inSnapshot)
	fails(t, out, err, "Permission denied")
}

func (s *share) testSSHFS(t *testing.T) {
	dir := t.TempDir()
	p := harness.StartProcess(t, t.TempDir()+"/log", "/usr/bin/sshfs",
		s.sshArgs("-f", "-odirect_io,dir_cache=no,attr_timeout=0,no_readahead", "localhost:/", dir)...)
	defer p.Kill()
	defer func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }()
	harness.Eventually(t, patience, "sshfs", func() bool { return p.Exited() || syscall.Access(dir+"/history", 0) == nil })
	s.readsAtOnce(t, func(name string) string { return read(t, dir+"/"+name) })
	must(t, os.Mkdir(dir+"/private", 0o700))
	equal(t, run(t, "stat", "-c", "%a", s.path("private")), "700\n")

	f, err := os.Create(dir + "/open")
	must(t, err)
	defer func() { _ = f.Close() }()
	_, err = f.WriteString("synced")
	must(t, err)
	must(t, f.Sync())
	equal(t, read(t, s.path("open")), "synced")
	must(t, os.Rename(dir+"/open", dir+"/renamed"))
	write(t, s.path("open"), "another file")
	must(t, f.Truncate(4))
	equal(t, read(t, s.path("renamed")), "sync")
	equal(t, read(t, s.path("open")), "another file")
}

// rcloneArgs turns off the retries that would hide a failed request.
func rcloneArgs(more ...string) []string {
	return append([]string{"--config=", "-q", "--retries=1", "--low-level-retries=1"}, more...)
}

func (s *share) testRclone(t *testing.T, remote string) {
	s.readsAtOnce(t, func(name string) string { return run(t, "rclone", rcloneArgs("cat", remote+name)...) })
	source := large(t)
	run(t, "rclone", rcloneArgs("copy", source, remote+"rclone")...)
	run(t, "cmp", source, s.path("rclone/large"))
	equal(t, run(t, "rclone", rcloneArgs("cat", "--offset=77", remote+"rclone/large")...), read(t, source)[77:])
}
