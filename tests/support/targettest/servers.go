// Package targettest starts real servers for backup targets on loopback, and has a target in memory that can fail at
// any call.
package targettest

import (
	"crypto/ed25519"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"dfs/backup/target"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

// Server holds targets below a local directory.
type Server struct {
	// Env has the variables that a client needs. They override all that the user may have configured.
	Env map[string]string
	// Dir is where the target URL(name) is stored, as Dir/name.
	Dir string
	url string
	t   testing.TB
	*front
}

// URL returns the address of a target.
func (s *Server) URL(name string) string { return s.url + "/" + name }

// Environ returns Env in the form of os.Environ.
func (s *Server) Environ() (list []string) {
	for name, value := range s.Env {
		list = append(list, name+"="+value)
	}
	return list
}

// Options returns what target.Open needs to create URL(name).
func (s *Server) Options(name string) (target.Address, target.Options) {
	a, err := target.Parse(s.URL(name))
	must(s.t, err)
	c, err := target.FindCredentials(a, func(name string) string { return s.Env[name] })
	must(s.t, err)
	return a, target.Options{Credentials: c, Create: true}
}

var must = expect.NoError

// Directory presents a directory like the servers. It has no connections to cut.
func Directory(t testing.TB, dir string) *Server { return &Server{Dir: dir, url: dir, t: t} }

// Program finds a program that make test-long installs. Those that come from no package are in the user's cache
// directory.
func Program(t testing.TB, name string) string {
	t.Helper()
	places := []string{name, "/usr/sbin/" + name}
	if cache, err := os.UserCacheDir(); err == nil {
		places = append(places, filepath.Join(cache, "dfs-tools", name))
	}
	for _, place := range places {
		if path, err := exec.LookPath(place); err == nil {
			return path
		}
	}
	t.Fatalf("%s is missing: run make test-long once, which installs it", name)
	return ""
}

// NewSSHKey writes a new private key.
func NewSSHKey(t testing.TB, path string) ssh.PublicKey {
	public, private, err := ed25519.GenerateKey(nil)
	must(t, err)
	block, err := ssh.MarshalPrivateKey(private, "")
	must(t, err)
	must(t, os.WriteFile(path, pem.EncodeToMemory(block), 0o600))
	key, err := ssh.NewPublicKey(public)
	must(t, err)
	return key
}

// SFTP serves dir with OpenSSH, which it starts for each connection as inetd would. flags are those of sftp-server.
func SFTP(t testing.TB, dir, flags string) *Server {
	sshd, home := Program(t, "sshd"), t.TempDir()
	me, err := user.Current()
	must(t, err)
	_ = os.Mkdir("/run/sshd", 0o755) // only root's sshd needs it
	hostKey := NewSSHKey(t, home+"/host")
	must(t, os.WriteFile(home+"/authorized", ssh.MarshalAuthorizedKey(NewSSHKey(t, home+"/key")), 0o600))
	must(t, os.WriteFile(home+"/config", fmt.Appendf(nil, "HostKey %q\nAuthorizedKeysFile %q\nStrictModes no\n"+
		"AuthenticationMethods publickey\nUsePAM no\nSubsystem sftp internal-sftp %s\n",
		home+"/host", home+"/authorized", flags), 0o600))
	f := newFront(t, func(c *net.TCPConn) {
		socket, err := c.File()
		if err != nil {
			return
		}
		defer socket.Close()
		cmd := exec.Command(sshd, "-i", "-e", "-f", home+"/config")
		cmd.Stdin, cmd.Stdout = socket, socket
		_ = cmd.Run() // a closed connection counts as a failure
	})
	must(t, os.WriteFile(home+"/known", []byte(knownhosts.Line([]string{f.address}, hostKey)+"\n"), 0o600))
	return &Server{Dir: dir, url: "sftp://" + me.Username + "@" + f.address + dir, t: t, front: f,
		Env: map[string]string{"DFS_SSH_KEY": home + "/key", "DFS_SSH_KNOWN_HOSTS": home + "/known"}}
}

// S3 serves dir with versitygw. The bucket does not exist yet.
func S3(t testing.TB, dir string) *Server {
	const access, secret = "test-access", "test-Psst"
	home := t.TempDir()
	free, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	inner := free.Addr().String()
	must(t, free.Close())
	cmd := exec.Command(Program(t, "versitygw"), "--port", inner, "--quiet", "--keep-alive",
		"posix", "--sidecar", home, dir)
	cmd.Env = []string{"ROOT_ACCESS_KEY=" + access, "ROOT_SECRET_KEY=" + secret, "AWS_EC2_METADATA_DISABLED=true"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started, ended := make(chan error), make(chan struct{})
	go func() {
		defer close(ended)
		runtime.LockOSThread() // Pdeathsig comes when the starting thread ends, and other goroutines end their threads
		defer runtime.UnlockOSThread()
		started <- cmd.Start()
		_ = cmd.Wait()
	}()
	must(t, <-started)
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-ended
	})
	for start := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		if c, err := net.Dial("tcp", inner); err == nil {
			must(t, c.Close())
			break
		} else if time.Since(start) > time.Minute {
			tier.Inconclusive(t, time.Minute, "versitygw has not started: %v", err)
		}
	}
	f := newFront(t, func(c *net.TCPConn) { forward(c, inner) })
	return &Server{Dir: dir + "/bucket", url: "s3://bucket", t: t, front: f, Env: map[string]string{
		"AWS_ENDPOINT_URL": "http://" + f.address, "AWS_ENDPOINT_URL_S3": "", "AWS_REGION": "us-east-1",
		"AWS_ACCESS_KEY_ID": access, "AWS_SECRET_ACCESS_KEY": secret, "AWS_SESSION_TOKEN": "", "AWS_CA_BUNDLE": "",
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
	}}
}
