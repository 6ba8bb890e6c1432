// Package sftpd serves SFTP version 3 with pkg/sftp. It offers no shell, command or forwarding.
//
// A session's requests take effect in their order; only reads overlap. A write is acknowledged when it is gathered.
// Several may then be in flight to the node, and a failure leaves a prefix of them (fileconn.Stream).
// The reply to a close or an fsync means that the file's writes are durable and visible everywhere.
package sftpd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sync/errgroup"

	"dfs/internal/cli/serve"
	"dfs/posixclient"
)

const sessionsMax = 10 // of one connection

// Options describes a share.
type Options struct {
	Files          *posixclient.Client
	ReadOnly       bool
	AuthorizedKeys string // a file, which is read at each login
	HostKey        string // a file, which is made with those of the other key types if it is missing
	Log            *slog.Logger
}

// Server is an SFTP share.
type Server struct {
	opt     Options
	config  ssh.ServerConfig
	buffers *serve.Buffers
	mover   serve.Mover
}

// New reads or makes the host keys.
func New(opt Options) (*Server, error) {
	s := &Server{opt: opt, buffers: serve.NewBuffers()}
	safe := ssh.SupportedAlgorithms()
	s.config.KeyExchanges, s.config.MACs, s.config.PublicKeyAuthAlgorithms = safe.KeyExchanges, safe.MACs, safe.PublicKeyAuths
	// OpenSSH prefers ChaCha20 if it is offered, for which x/crypto has no assembly on amd64.
	s.config.Ciphers = []string{ssh.CipherAES128GCM, ssh.CipherAES256GCM, ssh.CipherAES128CTR, ssh.CipherAES256CTR}
	s.config.PublicKeyCallback = s.checkKey
	if err := s.addHostKeys(); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Server) checkKey(_ ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
	known, err := ReadKeys(s.opt.AuthorizedKeys)
	if fingerprint := ssh.FingerprintSHA256(key); err == nil && !slices.Contains(known, fingerprint) {
		err = errors.New("unknown key " + fingerprint)
	}
	return nil, err
}

// Serve runs until ctx ends.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	return serve.Accept(ctx, l, func(conn net.Conn) { s.serveConn(ctx, conn) })
}

func (s *Server) serveConn(ctx context.Context, conn net.Conn) {
	_ = conn.SetDeadline(time.Now().Add(serve.GreetingWait))
	secure, channels, requests, err := ssh.NewServerConn(conn, &s.config)
	if err != nil {
		s.opt.Log.Warn("login failed", "from", conn.RemoteAddr().String(), "error", err)
		return
	}
	serve.LoggedIn(conn)
	_ = conn.SetDeadline(time.Time{})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go ssh.DiscardRequests(requests)
	go keepAlive(ctx, secure)
	var sessions errgroup.Group
	sessions.SetLimit(sessionsMax)
	for offer := range channels {
		if offer.ChannelType() != "session" {
			_ = offer.Reject(ssh.Prohibited, "this server offers only SFTP")
		} else if !sessions.TryGo(func() error { return s.serveChannel(ctx, offer) }) {
			_ = offer.Reject(ssh.ResourceShortage, "too many sessions")
		}
	}
	_ = sessions.Wait() // the errors are those of a closed connection
}

// keepAlive probes the client, and waits for each reply without a limit: a paused client reads nothing. TCP finds a
// machine that is gone. It resends a probe for about 15 minutes, while its own keep-alive would give up after 150 s.
func keepAlive(ctx context.Context, secure ssh.Conn) {
	const probeEvery = 30 * time.Second
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(probeEvery):
		}
		if _, _, err := secure.SendRequest("keepalive@openssh.com", true, nil); err != nil {
			return
		}
	}
}

func (s *Server) serveChannel(ctx context.Context, offer ssh.NewChannel) error {
	channel, requests, err := offer.Accept()
	if err != nil {
		return err
	}
	defer func() { _ = channel.Close() }()
	for r := range requests {
		name, _ := cutString(r.Payload)
		isSFTP, isCommand := r.Type == "subsystem" && name == "sftp", r.Type == "exec" || r.Type == "shell"
		if _ = r.Reply(isSFTP || isCommand, nil); !isSFTP && !isCommand {
			continue
		}
		go ssh.DiscardRequests(requests)
		var exit struct{ Status uint32 }
		if isSFTP {
			s.serveSession(ctx, channel)
		} else {
			exit.Status = 1
			_, _ = fmt.Fprintln(channel.Stderr(), "This dfs share offers only SFTP. Use sftp, sshfs or scp -s.")
		}
		_, err = channel.SendRequest("exit-status", false, ssh.Marshal(exit))
		break
	}
	return err
}
