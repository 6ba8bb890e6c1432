package main

import (
	"context"
	stderrors "errors"
	"fmt"
	"net"
	"path/filepath"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"dfs/host/household"
	"dfs/host/systemd"
	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/base/advice"
	"dfs/share"
	"dfs/share/davd"
	"dfs/share/sftpd"
)

func newServeAccountsCommand() *cobra.Command {
	s := &shareCommand{withAccounts: true}
	web := &webdavFlags{share: s}
	var sftpListen string
	var legacySSH bool
	check := func() (err error) {
		if s.listen, err = parseListen("--webdav-listen", s.listen); err != nil {
			return err
		}
		if sftpListen, err = parseListen("--sftp-listen", sftpListen); err != nil {
			return err
		}
		return web.check()
	}
	cmd := &cobra.Command{
		Use: "accounts", Short: "serve the accounts of dfs user over SFTP, WebDAV and in the browser", Args: noArgs,
		Long: `Give each account access to its home and to the shared folder. dfs share enable runs this command as a service.
The command needs a login of the role share. On a cluster without TLS, it works on loopback only.`,
		Example: "  dfs serve accounts\n  dfs serve accounts --webdav-listen 127.0.0.1:8080 --no-tls --trusted-proxy 127.0.0.1",
		RunE: func(c *cobra.Command, _ []string) error {
			return s.start(c, check, func(ctx context.Context) error { return serveBoth(ctx, web, sftpListen, legacySSH) })
		},
	}
	flags := cmd.Flags()
	s.addClusterFlags(flags)
	flags.StringVar(&sftpListen, "sftp-listen", household.DefaultSFTPListen,
		"the `ADDRESS` for SFTP: HOST:PORT, :PORT or unix:PATH")
	flags.StringVar(&s.listen, "webdav-listen", household.DefaultWebDAVListen, "the `ADDRESS` for WebDAV and the browser")
	addLegacyFlag(cmd, &legacySSH)
	web.addFlags(flags)
	return cmd
}

// serveBoth runs until ctx ends or a protocol fails. The share's own listener is that of WebDAV.
func serveBoth(ctx context.Context, web *webdavFlags, sftpListen string, legacySSH bool) error {
	s := web.share
	if err := s.checkAccountsAddress(sftpListen); err != nil {
		return err
	}
	sftpListener, err := share.Listen(sftpListen)
	if err != nil {
		return err
	}
	defer func() { _ = sftpListener.Close() }()
	hostKey, err := s.stateFile(household.HostKeyFile)
	if err != nil {
		return fmt.Errorf("%w; say where to keep the share's keys: --state DIR", err)
	}
	sftp, err := sftpd.New(sftpd.Options{Accounts: s.accounts, HostKey: hostKey, Legacy: legacySSH, Log: s.log})
	if err != nil {
		return err
	}
	webdav, err := web.server()
	if err != nil {
		return err
	}
	protocols, ctx := errgroup.WithContext(ctx)
	protocols.Go(func() error { return sftp.Serve(ctx, sftpListener) })
	protocols.Go(func() error { return webdav.Serve(ctx, s.listener) })
	for name, l := range map[string]net.Listener{"sftp": sftpListener, "webdav": s.listener} {
		s.log.Info("serving", "path", account.Root, "protocol", name, "address", l.Addr().String())
	}
	systemd.Ready(s.log)
	return protocols.Wait()
}

// checkAccountsAddress refuses what a cluster without TLS cannot protect.
func (s *shareCommand) checkAccountsAddress(listen string) error {
	if s.target.Credentials == nil && !isLocal(listen) {
		return usageError{fmt.Errorf("%w; or listen on 127.0.0.1 instead of %s", account.ErrPlain(), listen)}
	}
	return nil
}

// openAccounts sets s.accounts.
func (s *shareCommand) openAccounts(ctx context.Context) (closeAccounts func() error, err error) {
	if err := s.checkAccountsAddress(s.listen); err != nil {
		return nil, err
	}
	if creds := s.target.Credentials; creds != nil {
		switch id := creds.Identity(); id.Role {
		case pki.RoleShare:
		case pki.RoleAdmin, pki.RoleNode:
			s.log.Warn("this share's certificate may do everything; one of the role share would limit it to the accounts")
		default:
			return nil, fmt.Errorf("the certificate of %s cannot serve accounts: "+
				"run dfs share enable, or log in with a token from dfs token create --role share", id)
		}
	}
	if s.accounts, err = share.OpenAccounts(ctx, s.target, s.wait, s.allow, s.log); err != nil {
		return nil, err
	}
	s.accounts.Ended = s.end
	unfollow := s.target.Follow() // renews the certificate of all connections
	return func() error {
		s.accounts.Close()
		unfollow()
		return nil
	}, nil
}

// checkAccountsTLS keeps passwords off the network, and chooses the share's own certificate if none is given.
func (f *webdavFlags) checkAccountsTLS() (err error) {
	switch {
	case f.Htpasswd != "":
		return stderrors.New("give either --accounts or --htpasswd")
	case f.share.insecure:
		return stderrors.New("accounts need TLS; behind a reverse proxy, listen on 127.0.0.1 with --no-tls")
	case f.noTLS && f.CertFile != "":
		return stderrors.New("give either --no-tls or --tls-cert")
	case f.noTLS && !isLocal(f.share.listen):
		return stderrors.New("--no-tls is for a reverse proxy on this machine: listen on 127.0.0.1:PORT or unix:PATH")
	case f.noTLS || f.CertFile != "":
		return nil
	}
	if f.ownCertificate, err = f.share.stateFile(household.SelfSignedCertificate); err != nil {
		return fmt.Errorf("%w; say where to keep the share's certificate: --state DIR", err)
	}
	return nil
}

// useOwnCertificate makes the certificate at the first start.
func (f *webdavFlags) useOwnCertificate() error {
	f.CertFile, f.KeyFile = f.ownCertificate, f.ownCertificate
	if err := davd.KeepCertificate(f.ownCertificate); err != nil {
		return fmt.Errorf("making a certificate in %s: %w", filepath.Dir(f.ownCertificate), err)
	}
	cert, err := f.Certificate(nil)
	if err != nil {
		return fmt.Errorf("the certificate %s: %w; to get a new one, which each device must accept again, run: %s",
			f.ownCertificate, err, advice.MoveAside(f.ownCertificate))
	}
	f.share.log.Info("certificate", "file", f.ownCertificate, "sha256", davd.Fingerprint(cert.Certificate[0]))
	return nil
}
