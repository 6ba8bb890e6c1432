// Package sftpd serves SFTP version 3 with pkg/sftp. It offers no shell, command or forwarding.
//
// A session's requests take effect in their order; only reads overlap. A write is acknowledged when it is gathered.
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
	HostKey        string // a file, which is made if it is missing
	Log            *slog.Logger
}

// Server is an SFTP share.
type Server struct {
	opt     Options
	config  ssh.ServerConfig
	buffers *serve.Buffers
}

// New reads or makes the host key.
func New(opt Options) (*Server, error) {
	key, err := hostKey(opt.HostKey)
	if err != nil {
		return nil, fmt.Errorf("the host key %s: %w; name another file with --host-key", opt.HostKey, err)
	}
	opt.Log.Info("host key", "file", opt.HostKey, "fingerprint", ssh.FingerprintSHA256(key.PublicKey()))
	s := &Server{opt: opt, buffers: serve.NewBuffers()}
	safe := ssh.SupportedAlgorithms()
	s.config.KeyExchanges, s.config.MACs, s.config.PublicKeyAuthAlgorithms = safe.KeyExchanges, safe.MACs, safe.PublicKeyAuths
	// OpenSSH prefers ChaCha20 if it is offered, for which x/crypto has no assembly on amd64.
	s.config.Ciphers = []string{ssh.CipherAES128GCM, ssh.CipherAES256GCM, ssh.CipherAES128CTR, ssh.CipherAES256CTR}
	s.config.PublicKeyCallback = s.checkKey
	s.config.AddHostKey(key)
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
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go ssh.DiscardRequests(requests)
	go keepAlive(ctx, conn, secure)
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

// keepAlive extends the deadline while the client replies to probes, so that an idle sshfs mount stays.
func keepAlive(ctx context.Context, conn net.Conn, secure ssh.Conn) {
	const probeEvery = 30 * time.Second
	for conn.SetDeadline(time.Now().Add(probeEvery+serve.SilenceMax)) == nil {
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
