package main

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/hugelgupf/p9/p9"
)

func (f *shareFarm) serve(protocol string, flags ...string) (addr string, pid int, err error) {
	args := []string{"serve", protocol, "/", "--as-root", "--listen", "ADDRESS", "--config", f.configOf("desk")}
	return f.listen(protocol, f.c.dfs, append(args, flags...)...)
}

// sshKey serves as the user's key and as the host key.
func (f *shareFarm) sshKey() string { return filepath.Join(f.dir, "key") }

func (f *shareFarm) makeSSHKey() error {
	return execute("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f.sshKey())
}

func (f *shareFarm) startSFTP() (route, error) {
	if err := f.makeSSHKey(); err != nil {
		return route{}, err
	}
	addr, pid, err := f.serve("sftp", "--authorized-keys", f.sshKey()+".pub", "--host-key", f.sshKey())
	return f.sftpRoute("SFTP", pid, addr, ""), err
}

func (f *shareFarm) startOpenSSH() (route, error) {
	if err := os.MkdirAll("/run/sshd", 0o755); err != nil {
		return route{}, err
	}
	addr, pid, err := f.listen("sshd", "/usr/sbin/sshd", "-D", "-e", "-f", os.DevNull, "-h", f.sshKey(),
		"-oListenAddress=ADDRESS", "-oAuthorizedKeysFile="+f.sshKey()+".pub", "-oAuthenticationMethods=publickey",
		"-oStrictModes=no", "-oPidFile=none", "-oSubsystem=sftp internal-sftp", "-oForceCommand=internal-sftp")
	return f.sftpRoute("OpenSSH on a mount", pid, addr, f.mounts[0].dir), err
}

// sftpRoute uses the same key exchange and cipher with both servers. addr may begin with USER@.
func (f *shareFarm) sftpRoute(name string, pid int, addr, root string) route {
	sftp := func(command, from, to string) error {
		cmd := exec.Command("sftp", "-b-", "-F", os.DevNull, "-i", f.sshKey(), "-oIdentitiesOnly=yes",
			"-c", "aes128-gcm@openssh.com", "-oKexAlgorithms=curve25519-sha256",
			"-oStrictHostKeyChecking=no", "-oUserKnownHostsFile="+os.DevNull, "sftp://"+addr)
		cmd.Stdin = strings.NewReader(fmt.Sprintf("%s %q %q", command, from, to))
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("sftp: %w\n%s", err, out)
		}
		return nil
	}
	return route{name: name, pid: pid,
		list: func() error { return sftp("ls", "-1f", root+"/") },
		up:   func(local, name string) error { return sftp("put -fR", local, root+"/"+name) },
		down: func(local, name string) error { return sftp("get -R", root+"/"+name, local) }}
}

func (f *shareFarm) startCp() (route, error) {
	cp := func(from, to string) error { return execute(f.c.dfs, "cp", "--config", f.configOf("desk"), from, to) }
	return route{name: "dfs cp",
		up:   func(local, name string) error { return cp(local, "dfs:/"+name) },
		down: func(local, name string) error { return cp("dfs:/"+name, local) }}, nil
}

// withLocal makes one direction of a route from a function on the open local file.
func withLocal(open func(string) (*os.File, error), move func(*os.File, string) error) func(local, name string) error {
	return func(local, name string) error {
		file, err := open(local)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		return move(file, name)
	}
}

func copyInPieces(to io.Writer, from io.Reader) error {
	_, err := io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, 1<<20))
	return err
}

func (f *shareFarm) start9P() (route, error) {
	addr, pid, err := f.serve("9p")
	up := func(file *os.File, name string) error {
		return with9P(addr, "", func(fid p9.File) error {
			if _, _, _, err := fid.Create(name, p9.WriteOnly, 0o644, p9.NoUID, p9.NoGID); err != nil {
				return err
			}
			return copyInPieces(io.NewOffsetWriter(fid, 0), file)
		})
	}
	down := func(file *os.File, name string) error {
		return with9P(addr, name, func(fid p9.File) error {
			if _, _, err := fid.Open(p9.ReadOnly); err != nil {
				return err
			}
			return copyInPieces(file, io.NewSectionReader(fid, 0, math.MaxInt64))
		})
	}
	return route{name: "9P", pid: pid, up: withLocal(os.Open, up), down: withLocal(os.Create, down)}, err
}

// with9P attaches to a path over a new connection.
func with9P(addr, path string, use func(p9.File) error) error {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	client, err := p9.NewClient(conn, p9.WithMessageSize(512<<10))
	if err != nil {
		return err
	}
	fid, err := client.Attach(path)
	if err != nil {
		return err
	}
	return cmp.Or(use(fid), fid.Close())
}
