package shares

import (
	"net"
	"os"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
)

// testPathsAsOpenSSH gives the same commands to a share and to OpenSSH's server.
func (s *site) testPathsAsOpenSSH(t *testing.T) {
	local := t.TempDir()
	mkdir(t, s.mount.Path("paths"))
	mkdir(t, s.mount.Path("paths/top"))
	sh := s.serve(t, "sftp", "/paths", "--as-root", "--config", s.Config)
	for _, dir := range []string{local, sh.path("top")} {
		run(t, "sh", "-ec", `cd "$0"; mkdir -p a/b a/empty empty; ln -s a/b link; ln -s loop loop; ln -s gone broken
			for f in x y z a/x a/y a/z; do echo $f >$f; done`, dir)
	}
	long := strings.Repeat("./", 400)
	var commands []string
	for _, command := range []string{
		"rm link/../x", "rm missing/../y", "rm y/../z", "rm y/", "rm loop/x", "chmod 600 link/../y",
		"rename link/../y link/../renamed", "rename -l link/../z link/../legacy", "ln link/../legacy link/../hard",
		"ln -s ../link/../x link/../soft", "mkdir link/../new", "mkdir slash/", "rmdir link/../empty", "rmdir empty/.",
		"get link/../hard fetched", "put fetched link/../sent", "ls -1 link/..", "df missing/..",
		"rename " + long + "z " + long + "far", "cd loop", "cd broken", "cd missing/..", "cd link", "pwd", "cd ..", "pwd",
	} {
		commands = append(commands, "-"+command)
	}
	script := strings.Join(commands, "\n")
	want, err := try(t, script, "sftp", "-b-", "-D", "/usr/lib/openssh/sftp-server -d "+local)
	must(t, err)
	// OpenSSH has "Bad message" for EINVAL, which is no fault of the message.
	want = strings.NewReplacer(local, "/top", "Bad message", "Failure").Replace(want)
	if got := sh.sftp(t, "@cd top", script); !strings.EqualFold(got, want) {
		t.Errorf("the share:\n%s\nOpenSSH:\n%s", strings.ReplaceAll(got, long, ""), strings.ReplaceAll(want, long, ""))
	}
	describe := func(dir string) string {
		return run(t, "sh", "-c", `cd "$0"; { find . -mindepth 1 -printf '%P %y %m %l\n'; grep -r .; } | sort`, dir)
	}
	equal(t, describe(sh.path("top")), describe(local))
}

// dialAsJSch offers the algorithms of JSch 0.1.55 that x/crypto has.
func (s *share) dialAsJSch(t *testing.T, key ssh.Signer) error {
	config := &ssh.ClientConfig{
		KeyExchanges:      strings.Fields("ecdh-sha2-nistp256 ecdh-sha2-nistp384 ecdh-sha2-nistp521 diffie-hellman-group14-sha1"),
		Ciphers:           strings.Fields("aes128-ctr aes128-cbc 3des-cbc aes192-ctr aes256-ctr"),
		MACs:              strings.Fields("hmac-sha1 hmac-sha2-256 hmac-sha1-96"),
		HostKeyAlgorithms: strings.Fields("ssh-rsa ssh-dss ecdsa-sha2-nistp256 ecdsa-sha2-nistp384 ecdsa-sha2-nistp521"),
		HostKeyCallback: func(_ string, _ net.Addr, host ssh.PublicKey) error {
			equal(t, host.Type(), ssh.KeyAlgoECDSA256)
			return nil
		},
		Auth: []ssh.AuthMethod{ssh.PublicKeys(key)},
	}
	_, _, _, err := ssh.NewClientConn(s.dial(t), s.addr, config)
	return err
}

func (s *site) testHostKeys(t *testing.T) {
	dir := t.TempDir()
	run(t, "ssh-keygen", "-q", "-t", "ecdsa", "-N", "", "-f", dir+"/user")
	key, err := ssh.ParsePrivateKey([]byte(read(t, dir+"/user")))
	must(t, err)
	flags := []string{"--authorized-keys", dir + "/user.pub"}
	must(t, s.serve(t, "sftp", "/sftp", flags...).dialAsJSch(t, key))

	// A share of an earlier release has only this key, and clients that know no other.
	must(t, os.Link(s.key, dir+"/host key"))
	flags = append(flags, "--host-key", dir+"/host key")
	sh := s.serve(t, "sftp", "/sftp", flags...)
	known, err := ssh.ParsePrivateKey([]byte(read(t, s.key)))
	must(t, err)
	_, _, _, err = ssh.NewClientConn(sh.dial(t), sh.addr,
		&ssh.ClientConfig{HostKeyCallback: ssh.FixedHostKey(known.PublicKey()), Auth: []ssh.AuthMethod{ssh.PublicKeys(key)}})
	must(t, err)
	run(t, "sh", "-c", regexp.MustCompile(`ssh-keygen [^"]*`).FindString(read(t, sh.log)))
	must(t, s.serve(t, "sftp", "/sftp", flags...).dialAsJSch(t, key))
}
