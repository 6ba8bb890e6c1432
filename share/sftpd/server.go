// Package sftpd serves SFTP version 3 with pkg/sftp. It offers no shell, command or forwarding.
//
// A session's requests take effect in their order; only reads overlap. A write is acknowledged when it is gathered.
// Several may then be in flight to the node, and a failure leaves a prefix of them (fileconn.Stream).
// The reply to a close or an fsync means that the file's writes are durable and visible everywhere.
// With accounts, what is removed or replaced goes to the trash (overwrite.go).
package sftpd

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sync/errgroup"

	"dfs/internal/base/retry"
	"dfs/posixclient"
	"dfs/share"
	"dfs/share/trash"
)

const (
	sessionsMax = 10 // of one connection
	// accountTriesMax leaves room for a password after the keys of an agent.
	accountTriesMax = 12
	// passwordWait replaces share.GreetingWait where a person compares a fingerprint and types a password.
	passwordWait = 2 * time.Minute
)

// Options describes a share.
type Options struct {
	Accounts       *share.Accounts // replaces Files and AuthorizedKeys
	Files          *posixclient.Client
	ReadOnly       bool
	AuthorizedKeys string // a file, which is read at each login
	HostKey        string // a file, which is made with those of the other key types if it is missing
	Legacy         bool   // admits weak algorithms, for old devices
	Log            *slog.Logger
}

// Server is an SFTP share.
type Server struct {
	opt     Options
	config  ssh.ServerConfig
	buffers *share.Buffers
	only    *share.User // of a share without accounts

	chorePoll time.Duration
}

// New reads or makes the host keys.
func New(opt Options) (*Server, error) {
	s := &Server{opt: opt, buffers: share.NewBuffers(), only: share.OneIdentity(opt.Files), chorePoll: share.ChorePoll}
	s.chooseAlgorithms()
	if err := s.addHostKeys(); err != nil {
		return nil, err
	}
	return s, nil
}

// Serve runs until ctx ends.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	if s.opt.Accounts != nil && !s.opt.ReadOnly {
		defer s.opt.Accounts.StartChores(ctx, s.chorePoll, trash.Chores())()
	}
	return share.Accept(ctx, l, func(conn net.Conn) { s.serveConn(ctx, conn) })
}

func (s *Server) serveConn(ctx context.Context, conn net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(share.WhileOpen(conn), cancel)()
	wait := share.GreetingWait
	if s.opt.Accounts != nil {
		wait = passwordWait
	}
	_ = conn.SetDeadline(time.Now().Add(wait))
	var user *share.User
	secure, channels, requests, err := ssh.NewServerConn(conn, s.configFor(ctx, conn))
	if err == nil {
		user, err = userOf(secure)
	}
	if err != nil {
		s.opt.Log.Warn("login failed", "from", conn.RemoteAddr().String(), "error", s.adviseLegacy(err))
		return
	}
	share.LoggedInAs(conn, user.Account)
	_ = conn.SetDeadline(time.Time{})
	defer context.AfterFunc(user.WhileLoggedIn(), func() { _ = conn.Close() })()
	go ssh.DiscardRequests(requests)
	go keepAlive(ctx, secure)
	var sessions errgroup.Group
	sessions.SetLimit(sessionsMax)
	for offer := range channels {
		if offer.ChannelType() != "session" {
			_ = offer.Reject(ssh.Prohibited, "this server offers only SFTP")
		} else if !sessions.TryGo(func() error { return s.serveChannel(ctx, user, offer) }) {
			_ = offer.Reject(ssh.ResourceShortage, "too many sessions")
		}
	}
	_ = sessions.Wait() // the errors are those of a closed connection
}

// keepAlive probes the client, and waits for each reply without a limit: a paused client reads nothing. TCP finds a
// machine that is gone. It resends a probe for about 15 minutes, while its own keep-alive would give up after 150 s.
func keepAlive(ctx context.Context, secure ssh.Conn) {
	const probeEvery = 30 * time.Second
	for retry.Sleep(ctx, probeEvery) == nil {
		if _, _, err := secure.SendRequest("keepalive@openssh.com", true, nil); err != nil {
			return
		}
	}
}

func (s *Server) serveChannel(ctx context.Context, user *share.User, offer ssh.NewChannel) error {
	if user.IsAccount() {
		if !user.Sessions.TryAcquire(1) {
			return offer.Reject(ssh.ResourceShortage, "this account has too many sessions")
		}
		defer user.Sessions.Release(1)
	}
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
			s.serveSession(ctx, user, channel)
		} else {
			exit.Status = 1
			_, _ = fmt.Fprintln(channel.Stderr(), "This dfs share offers only SFTP. Use sftp, sshfs or scp -s.")
		}
		_, err = channel.SendRequest("exit-status", false, ssh.Marshal(exit))
		break
	}
	return err
}
