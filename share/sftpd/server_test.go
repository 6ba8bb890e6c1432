package sftpd

import (
	"crypto/ed25519"
	"encoding/pem"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"
	"google.golang.org/grpc/test/bufconn"

	"dfs/tests/support/expect"
)

var must = expect.NoError

// silentClient logs in to a share without files, and replies to no probe.
func silentClient(t *testing.T) *ssh.Client {
	_, private, err := ed25519.GenerateKey(nil)
	must(t, err)
	key, err := ssh.NewSignerFromKey(private)
	must(t, err)
	block, err := ssh.MarshalPrivateKey(private, "")
	must(t, err)
	dir := t.TempDir()
	opt := Options{AuthorizedKeys: dir + "/keys", HostKey: dir + "/host", Log: slog.New(slog.DiscardHandler)}
	must(t, os.WriteFile(opt.AuthorizedKeys, ssh.MarshalAuthorizedKey(key.PublicKey()), 0o600))
	must(t, os.WriteFile(opt.HostKey, append([]byte("\ufeff"), pem.EncodeToMemory(block)...), 0o600)) // as Notepad saves it
	server, err := New(opt)
	must(t, err)
	listener := bufconn.Listen(1 << 20)
	go func() { _ = server.Serve(t.Context(), listener) }()
	conn, err := listener.Dial()
	must(t, err)
	config := &ssh.ClientConfig{Auth: []ssh.AuthMethod{ssh.PublicKeys(key)}, HostKeyCallback: ssh.FixedHostKey(key.PublicKey())}
	secure, channels, _, err := ssh.NewClientConn(conn, "share", config)
	must(t, err)
	noRequests := make(chan *ssh.Request)
	close(noRequests)
	return ssh.NewClient(secure, channels, noRequests)
}

func TestPausedClientStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := silentClient(t)
		for _, pause := range []time.Duration{160 * time.Second, 24 * time.Hour} {
			time.Sleep(pause)
			_, err := sftp.NewClient(client)
			must(t, err)
		}
	})
}

func TestOverlongPathsAreRefused(t *testing.T) {
	client, err := sftp.NewClient(silentClient(t))
	must(t, err)
	long := strings.Repeat("x/", 5000)
	for _, err := range []error{client.Mkdir(long), client.Rename("x", long), client.PosixRename(long, "x")} {
		if err == nil || !strings.Contains(err.Error(), "too long") {
			t.Errorf("got %.100v", err)
		}
	}
}

func FuzzCutPaths(f *testing.F) {
	f.Add(byte(typeExtended), ssh.Marshal(struct{ Name, From, To string }{"hardlink@openssh.com", "a/../b", "c"}))
	f.Fuzz(func(t *testing.T, kind byte, args []byte) {
		paths, _ := cutPaths(kind, args)
		for _, path := range []string{paths.first, paths.second} {
			if path != "/" && !strings.Contains(string(args), path) {
				t.Errorf("the request lacks the path %q", path)
			}
		}
	})
}
