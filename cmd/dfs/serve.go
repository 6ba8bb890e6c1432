package main

import (
	"context"
	stderrors "errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dfs/cmd/dfs/cli/gcpace"
	"dfs/host/systemd"
	"dfs/internal/auth/account"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/internal/client/fileconn"
	"dfs/internal/net/history"
	"dfs/posixclient"
	"dfs/share"
)

func newServeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "serve", Short: "share a directory over SFTP, WebDAV or 9P", Args: noArgs,
		Example: "  dfs serve sftp --listen :2022 --authorized-keys ~/.ssh/authorized_keys /photos",
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	cmd.AddCommand(newServeAccountsCommand(), newServeSFTPCommand(), newServeWebDAVCommand(), newServe9PCommand())
	return cmd
}

// shareCommand is what the subcommands of dfs serve have in common.
type shareCommand struct {
	listen             string
	readOnly, insecure bool
	asRoot             bool
	allow              fileconn.Privileges
	wait               time.Duration
	withAccounts       bool
	stateDir           string

	// These are set before a protocol starts.
	dir      string
	target   *config.Target
	files    *posixclient.Client // confined to dir; nil with accounts
	accounts *share.Accounts
	listener net.Listener
	log      *slog.Logger
	end      context.CancelCauseFunc // stops the protocol, after history.ErrOther
}

// command makes a subcommand. check runs before anything is opened, and run serves until its context ends.
func (s *shareCommand) command(name, short, example string, check func() error, run func(context.Context) error) *cobra.Command {
	cmd := &cobra.Command{
		Use: name + " PATH", Short: short, Example: "  dfs serve " + name + " " + example, Args: rangeArgs(0, 1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := s.parse(args); err != nil {
				return usage(c, err)
			}
			return s.start(c, check, run)
		},
	}
	flags := cmd.Flags()
	s.addClusterFlags(flags)
	flags.StringVar(&s.listen, "listen", "", "the `ADDRESS` to listen on: HOST:PORT, :PORT or unix:PATH (required)")
	flags.BoolVar(&s.readOnly, "read-only", false, "refuse all changes")
	flags.BoolVar(&s.asRoot, "as-root", false, "let everybody who logs in act as root, whom no permission stops")
	flags.BoolVar(&s.allow.SetID, "allow-suid", false, "let users make set-user-id and set-group-id programs")
	flags.BoolVar(&s.allow.Devices, "allow-dev", false, "let users make device nodes, and change who may use them")
	return cmd
}

func (s *shareCommand) addClusterFlags(flags *pflag.FlagSet) {
	addClusterFlag(flags)
	durationVar(flags, &s.wait, "wait", 30*time.Second, "how long to wait for a node to reply")
}

func (s *shareCommand) start(c *cobra.Command, check func() error, run func(context.Context) error) (err error) {
	if err := check(); err != nil {
		return usageError{err}
	}
	if s.log, err = newLogger("info", "text"); err != nil {
		return err
	}
	slog.SetDefault(s.log) // the renewal of the certificate logs there
	if s.target, _, err = takeTarget(c, nil, 0); err != nil {
		return err
	}
	if err := s.checkReach(); err != nil {
		return usageError{err}
	}
	if !s.withAccounts {
		s.dir = pathInCluster(c, s.target, s.dir)
	}
	s.dir = path.Clean("/" + s.dir)
	return s.open(c.Context(), run)
}

func (s *shareCommand) parse(args []string) (err error) {
	if s.withAccounts {
		if len(args) > 0 {
			return stderrors.New("--accounts takes no PATH, because the root is " + account.Root)
		}
		s.dir = account.Root
	}
	if len(args) > 0 {
		if args[0] == "" { // an unset variable must not share everything
			return stderrors.New("PATH is empty; write / to share all files")
		}
		if s.dir, err = parse.Path(args[0]); err != nil {
			return err
		}
	}
	s.listen, err = parseListen("--listen", s.listen)
	return err
}

func parseListen(flag, address string) (string, error) {
	if strings.HasPrefix(address, share.UnixPrefix) {
		return address, nil
	}
	if _, port, _ := net.SplitHostPort(address); port == "" { // the default port is the node's
		return "", stderrors.New(flag + " needs HOST:PORT, :PORT or unix:PATH")
	}
	return parse.ListenAddress(address)
}

// isLocal reports whether only this machine can connect to a listener's address.
func isLocal(listen string) bool {
	return strings.HasPrefix(listen, share.UnixPrefix) || parse.IsLoopback(parse.Host(listen))
}

// exposed reports whether other machines could connect, although --insecure-listen is not given.
func (s *shareCommand) exposed() bool { return !s.insecure && !isLocal(s.listen) }

func (s *shareCommand) open(ctx context.Context, run func(context.Context) error) (err error) {
	ctx, s.end = context.WithCancelCause(ctx)
	defer s.end(nil)
	connect := s.openFiles
	if s.withAccounts {
		connect = s.openAccounts
	}
	disconnect, err := connect(ctx)
	if err != nil {
		return err
	}
	defer closing(&err, disconnect)
	if s.listener, err = share.Listen(s.listen); err != nil {
		return err
	}
	defer func() { _ = s.listener.Close() }()
	gcpace.ForShare()
	err = run(ctx)
	if stderrors.Is(context.Cause(ctx), history.ErrOther) {
		return fmt.Errorf("the share has ended, because %w; start it again", history.ErrOther)
	}
	return err
}

// connOptions are those of a share without accounts.
func (s *shareCommand) connOptions() fileconn.Options {
	return fileconn.Options{Ticket: fileconn.NoTicket, Allow: s.allow, Ended: s.end}
}

// openFiles sets s.files, which also renews the certificate of s.target.
func (s *shareCommand) openFiles(ctx context.Context) (closeFiles func() error, _ error) {
	client, err := dialFiles(ctx, s.target, s.wait, false, s.connOptions())
	if err != nil {
		return nil, err
	}
	// Gathered writes are still sent after a signal.
	if err := s.enterRoot(client.WithContext(context.WithoutCancel(ctx))); err != nil {
		_ = client.Close()
		return nil, err
	}
	return client.Close, nil
}

// ready announces the share, and returns its listener.
func (s *shareCommand) ready() net.Listener {
	if _, isClient := s.clientIdentity(); s.target.Credentials != nil && !isClient && !s.withAccounts {
		s.log.Warn("the share's users act as this process's user; a certificate of the role client would limit them",
			"uid", os.Geteuid())
	}
	s.log.Info("serving", "path", s.dir, "address", s.listener.Addr().String(), "read_only", s.readOnly)
	systemd.Ready(s.log)
	return s.listener
}
