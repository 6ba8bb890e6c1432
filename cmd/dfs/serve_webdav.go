package main

import (
	"context"
	stderrors "errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dfs/share/davd"
)

// loginsDirName is where a share's state directory has the logins of browsers.
const loginsDirName = "browser_logins"

// webdavFlags describes the WebDAV side of a share.
type webdavFlags struct {
	davd.Options
	share          *shareCommand
	proxies        []string
	noTLS          bool
	ownCertificate string // its file, if a share with accounts has no other
}

func newServeWebDAVCommand() *cobra.Command {
	var s shareCommand
	web := &webdavFlags{share: &s}
	run := func(ctx context.Context) error {
		server, err := web.server()
		if err != nil {
			return err
		}
		return server.Serve(ctx, s.ready())
	}
	cmd := s.command("webdav", "share a directory with file managers and browsers",
		"--listen :8443 --htpasswd users --tls-cert cert.pem --tls-key key.pem /photos", web.check, run)
	flags := cmd.Flags()
	flags.StringVar(&web.Htpasswd, "htpasswd", "", "the `FILE` with the users and their bcrypt hashes")
	flags.BoolVar(&s.withAccounts, "accounts", false, "serve the accounts of dfs user instead of those of --htpasswd")
	flags.BoolVar(&s.insecure, "insecure-listen", false, "allow plain HTTP beyond loopback")
	web.addFlags(flags)
	return cmd
}

func (f *webdavFlags) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&f.CertFile, "tls-cert", "", "the `FILE` with the certificate chain for HTTPS")
	flags.StringVar(&f.KeyFile, "tls-key", "", "the `FILE` with that certificate's key")
	flags.BoolVar(&f.noTLS, "no-tls", false, "serve accounts over plain HTTP, for a reverse proxy on this machine")
	flags.StringVar(&f.share.stateDir, "state", "",
		"the `DIR` for the keys and logins of a share with accounts (default $STATE_DIRECTORY or ~/.local/state/dfs)")
	flags.StringVar(&f.Prefix, "prefix", "", "the `PATH` in the share's URL, such as /dav")
	flags.StringSliceVar(&f.proxies, "trusted-proxy", nil,
		"the `ADDRESSES` or networks of reverse proxies, which must set X-Forwarded-For")
}

func (f *webdavFlags) check() error {
	if err := f.parseProxyFlags(); err != nil {
		return err
	}
	switch {
	case f.Htpasswd == "" && !f.share.withAccounts:
		return stderrors.New("name the password file with --htpasswd FILE; make it with: htpasswd -cB FILE USER")
	case (f.CertFile == "") != (f.KeyFile == ""):
		return stderrors.New("give both --tls-cert and --tls-key")
	case f.CertFile != "":
		if _, err := f.Certificate(nil); err != nil {
			return fmt.Errorf("--tls-cert and --tls-key: %w", err)
		}
	}
	switch {
	case f.share.withAccounts:
		return f.checkAccountsTLS()
	case f.noTLS || f.share.stateDir != "":
		return stderrors.New("--no-tls and --state need --accounts")
	case f.CertFile == "" && f.share.exposed():
		return stderrors.New("passwords would cross the network in the clear: add --tls-cert and --tls-key, or --insecure-listen")
	}
	_, err := davd.ReadPasswords(f.Htpasswd)
	return err
}

func (f *webdavFlags) parseProxyFlags() (err error) {
	if f.Prefix, err = davd.ParsePrefix(f.Prefix); err != nil {
		return fmt.Errorf("--prefix: %w", err)
	}
	for _, text := range f.proxies {
		network, err := davd.ParseProxy(text)
		if err != nil {
			return fmt.Errorf("--trusted-proxy: %w", err)
		}
		f.TrustedProxies = append(f.TrustedProxies, network)
	}
	return nil
}

// server needs an open share.
func (f *webdavFlags) server() (*davd.Server, error) {
	if f.ownCertificate != "" {
		if err := f.useOwnCertificate(); err != nil {
			return nil, err
		}
	}
	s := f.share
	f.Accounts, f.Files, f.ReadOnly, f.Log = s.accounts, s.files, s.readOnly, s.log
	if s.withAccounts {
		var err error
		if f.LoginsDir, err = s.stateFile(loginsDirName); err != nil {
			s.log.Warn("browsers must log in again after a restart; say where to keep their logins: --state DIR", "error", err)
		}
	}
	return davd.New(f.Options), nil
}
