package accounts

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"dfs/internal/base/parse"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
)

// session is an SFTP client that records what it receives.
type session struct {
	*sftp.Client
	mu       sync.Mutex
	received strings.Builder
}

func (c *session) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.received.Write(p)
}

// takeReceived returns the bytes of all replies since its last call.
func (c *session) takeReceived() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.received.Reset()
	return c.received.String()
}

// dialSSH accepts only the host key in the share's state directory.
func dialSSH(t *testing.T, share *harness.Share, name string, auth ssh.AuthMethod) (*ssh.Client, error) {
	t.Helper()
	hostKey := signerOf(t, filepath.Join(share.State, "sftp_host_key")).PublicKey()
	conn, err := newDevice().Dial("tcp", share.SFTP)
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	secure, channels, requests, err := ssh.NewClientConn(conn, share.SFTP, &ssh.ClientConfig{User: name,
		Auth: []ssh.AuthMethod{auth}, HostKeyCallback: ssh.FixedHostKey(hostKey),
		HostKeyAlgorithms: []string{hostKey.Type()}})
	if err != nil {
		return nil, err
	}
	return ssh.NewClient(secure, channels, requests), nil
}

func openSession(conn *ssh.Client) (*session, error) {
	channel, requests, err := conn.OpenChannel("session", nil)
	if err != nil {
		return nil, err
	}
	go ssh.DiscardRequests(requests)
	if _, err := channel.SendRequest("subsystem", true, ssh.Marshal(struct{ Name string }{"sftp"})); err != nil {
		return nil, err
	}
	c := &session{}
	c.Client, err = sftp.NewClientPipe(io.TeeReader(channel, c), channel)
	return c, err
}

func (s *site) sftp(t *testing.T, u harness.User) *session {
	t.Helper()
	return s.sftpWith(t, u.Name, ssh.Password(u.Password))
}

func (s *site) sftpWith(t *testing.T, name string, auth ssh.AuthMethod) *session {
	t.Helper()
	conn, err := dialSSH(t, s.share, name, auth)
	must(t, err)
	c, err := openSession(conn)
	must(t, err)
	return c
}

func (c *session) put(name, text string, flags int) error {
	f, err := c.OpenFile(name, os.O_WRONLY|flags)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(text))
	return cmp.Or(err, f.Close())
}

func (c *session) get(name string) (string, error) {
	f, err := c.Open(name)
	if err != nil {
		return "", err
	}
	data, err := io.ReadAll(f)
	return string(data), cmp.Or(err, f.Close())
}

// newKey returns the file of a new private key. The public one has .pub added.
func newKey(t *testing.T, kind, comment string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key")
	run(t, "ssh-keygen", "-q", "-t", kind, "-N", "", "-C", comment, "-f", file)
	return file
}

func signerOf(t *testing.T, file string) ssh.Signer {
	t.Helper()
	signer, err := ssh.ParsePrivateKey([]byte(read(t, file)))
	must(t, err)
	return signer
}

// openSSH runs commands of OpenSSH's sftp, which must all succeed.
func (s *site) openSSH(t *testing.T, name, key string, commands ...string) string {
	t.Helper()
	host, port := parse.HostPort(s.share.SFTP)
	out, err := testcluster.TryProgram(t, strings.Join(commands, "\n"), "sftp", "-F", os.DevNull, "-oPort="+port,
		"-oIdentityFile="+key, "-oIdentitiesOnly=yes", "-oIdentityAgent=none", "-oLogLevel=ERROR",
		"-oStrictHostKeyChecking=accept-new", "-oUserKnownHostsFile="+s.Dir+"/known_hosts", "-b-", name+"@"+host)
	must(t, err)
	return out
}
