package target

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
	"golang.org/x/crypto/ssh/knownhosts"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
)

// session is one SSH connection with its SFTP client.
type session struct {
	*sftp.Client
	conn net.Conn
}

// close also ends the calls that wait for the server.
func (s *session) close() {
	_ = s.conn.Close()
	_ = s.Close()
}

// sshCommand completes a command that ends in its port flag.
func sshCommand(command string, a Address) string {
	host, port := parse.HostPort(a.Host)
	return fmt.Sprint(command, " ", port, " ", escape.ShellWord(a.User+"@"+host))
}

func dialSSH(ctx context.Context, a Address, c Credentials, l *link) (*session, error) {
	var signers []ssh.Signer
	for _, key := range c.SSHKeys {
		signer, err := ssh.ParsePrivateKey(key)
		if err != nil {
			return nil, errors.New(errors.KindAccess, "an SSH key cannot be used: %w", err)
		}
		signers = append(signers, signer)
	}
	if c.Agent != "" {
		if conn, err := l.dial(ctx, "unix", c.Agent); err == nil {
			defer conn.Close()
			more, _ := agent.NewClient(conn).Signers() // the key files may be enough
			signers = append(signers, more...)
		}
	}
	conn, err := l.dial(ctx, "tcp", a.Host)
	if err != nil {
		return nil, errors.New(errors.KindUnavailable, "%w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	secured, channels, requests, err := ssh.NewClientConn(conn, a.Host, &ssh.ClientConfig{
		User: a.User, Auth: []ssh.AuthMethod{ssh.PublicKeys(signers...)},
		HostKeyCallback: c.checkHostKey, HostKeyAlgorithms: c.hostKeyAlgorithms(),
	})
	s := &session{conn: conn}
	if err == nil {
		s.Client, err = sftp.NewClient(ssh.NewClient(secured, channels, requests), sftp.UseConcurrentWrites(true))
	}
	if err == nil {
		return s, nil
	}
	_ = conn.Close()
	switch {
	case errors.Is(err, errors.KindAccess):
		return nil, err
	case strings.Contains(err.Error(), "unable to authenticate"): // the library has no type for this error
		return nil, errors.New(errors.KindAccess, "the server refuses the SSH key; install it with: %s",
			sshCommand("ssh-copy-id -s -p", a))
	}
	return nil, errors.New(errors.KindUnavailable, "%w", err)
}

func (c Credentials) checkHostKey(host string, _ net.Addr, key ssh.PublicKey) error {
	if slices.ContainsFunc(c.HostKeys, func(known []byte) bool { return bytes.Equal(known, key.Marshal()) }) {
		return nil
	}
	return errors.New(errors.KindAccess, "the host key has changed to %s, so this may be another machine. "+
		"If the change is intended, run ssh-keygen -R %s, and connect once with sftp",
		ssh.FingerprintSHA256(key), escape.ShellWord(knownhosts.Normalize(host)))
}

// hostKeyAlgorithms puts the types of the known keys first, because a server has keys of several types.
func (c Credentials) hostKeyAlgorithms() (algorithms []string) {
	for _, known := range c.HostKeys {
		if key, err := ssh.ParsePublicKey(known); err == nil && key.Type() == ssh.KeyAlgoRSA {
			algorithms = append(algorithms, ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256)
		} else if err == nil {
			algorithms = append(algorithms, key.Type())
		}
	}
	return append(algorithms, ssh.SupportedAlgorithms().HostKeys...)
}
