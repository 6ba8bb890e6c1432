package main

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"dfs/fs/filerpc"
	"dfs/internal/cli/serve/davd"
	"dfs/internal/cli/serve/p9d"
	"dfs/internal/cli/serve/sftpd"
	"dfs/internal/fileserver/mounting"
)

func newServeSFTPCommand() *cobra.Command {
	var s share
	var opt sftpd.Options
	check := func() (err error) {
		if opt.AuthorizedKeys == "" {
			return stderrors.New("name the file with the users' public keys: --authorized-keys FILE")
		}
		if _, err = sftpd.ReadKeys(opt.AuthorizedKeys); err == nil && opt.HostKey == "" {
			opt.HostKey, err = defaultHostKey()
		}
		return err
	}
	run := func(ctx context.Context) error {
		opt.Files, opt.ReadOnly, opt.Log = s.files, s.readOnly, s.log
		server, err := sftpd.New(opt)
		if err != nil {
			return err
		}
		return server.Serve(ctx, s.ready())
	}
	cmd := s.command("sftp", "share a directory with sftp, scp and sshfs",
		"--listen :2022 --authorized-keys ~/.ssh/authorized_keys /photos", check, run)
	cmd.Flags().StringVar(&opt.AuthorizedKeys, "authorized-keys", "", "the `FILE` with the users' public keys (required)")
	cmd.Flags().StringVar(&opt.HostKey, "host-key", "",
		"the `FILE` with the server's key, made if missing (default sftp_host_key in $STATE_DIRECTORY or ~/.local/state/dfs)")
	return cmd
}

func defaultHostKey() (string, error) {
	dir := os.Getenv("STATE_DIRECTORY")
	if dir == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("%w; say where to keep the server's key: --host-key FILE", err)
		}
		dir = filepath.Join(cmp.Or(os.Getenv("XDG_STATE_HOME"), filepath.Join(home, ".local", "state")), "dfs")
	}
	return filepath.Join(dir, "sftp_host_key"), nil
}

func newServeWebDAVCommand() *cobra.Command {
	var s share
	var opt davd.Options
	var proxies []string
	check := func() error {
		if err := parseProxyFlags(&opt, proxies); err != nil {
			return err
		}
		switch {
		case opt.Htpasswd == "":
			return stderrors.New("name the password file with --htpasswd FILE; make it with: htpasswd -cB FILE USER")
		case (opt.CertFile == "") != (opt.KeyFile == ""):
			return stderrors.New("give both --tls-cert and --tls-key")
		case opt.CertFile != "":
			if _, err := opt.Certificate(nil); err != nil {
				return fmt.Errorf("--tls-cert and --tls-key: %w", err)
			}
		case s.exposed():
			return stderrors.New("passwords would cross the network in the clear: add --tls-cert and --tls-key, or --insecure-listen")
		}
		_, err := davd.ReadPasswords(opt.Htpasswd)
		return err
	}
	run := func(ctx context.Context) error {
		opt.Files, opt.ReadOnly, opt.Log = s.files, s.readOnly, s.log
		return davd.New(opt).Serve(ctx, s.ready())
	}
	cmd := s.command("webdav", "share a directory with file managers and browsers",
		"--listen :8443 --htpasswd users --tls-cert cert.pem --tls-key key.pem /photos", check, run)
	cmd.Flags().StringVar(&opt.Htpasswd, "htpasswd", "", "the `FILE` with the users and their bcrypt hashes (required)")
	cmd.Flags().StringVar(&opt.CertFile, "tls-cert", "", "the `FILE` with the certificate chain for HTTPS")
	cmd.Flags().StringVar(&opt.KeyFile, "tls-key", "", "the `FILE` with that certificate's key")
	cmd.Flags().BoolVar(&s.insecure, "insecure-listen", false, "allow plain HTTP beyond loopback")
	cmd.Flags().StringVar(&opt.Prefix, "prefix", "", "the `PATH` in the share's URL, such as /dav")
	cmd.Flags().StringSliceVar(&proxies, "trusted-proxy", nil,
		"the `ADDRESSES` or networks of reverse proxies, which must set X-Forwarded-For")
	return cmd
}

func parseProxyFlags(opt *davd.Options, proxies []string) (err error) {
	if opt.Prefix, err = davd.ParsePrefix(opt.Prefix); err != nil {
		return fmt.Errorf("--prefix: %w", err)
	}
	for _, text := range proxies {
		network, err := davd.ParseProxy(text)
		if err != nil {
			return fmt.Errorf("--trusted-proxy: %w", err)
		}
		opt.TrustedProxies = append(opt.TrustedProxies, network)
	}
	return nil
}

func newServe9PCommand() *cobra.Command {
	var s share
	check := func() error {
		if s.exposed() {
			return stderrors.New("9P has no authentication: listen on 127.0.0.1 or unix:PATH, or add --insecure-listen")
		}
		return nil
	}
	run := func(ctx context.Context) (err error) {
		remote, err := filerpc.DialRemoteWith(ctx, s.target.Addrs, s.wait, s.target.Dial)
		if err != nil {
			return err
		}
		defer closing(&err, func() error { return remote.Close(context.WithoutCancel(ctx)) })
		defer s.target.Follow()() // renews the certificate of this connection
		tree, caller, err := mounting.ThinTree(ctx, remote, s.dir)
		if err != nil {
			return err
		}
		return (&p9d.Server{Files: tree, Caller: caller, ReadOnly: s.readOnly}).Serve(ctx, s.ready())
	}
	cmd := s.command("9p", "share a directory with virtual machines and containers", "--listen unix:/run/dfs.sock /vm", check, run)
	cmd.Flags().BoolVar(&s.insecure, "insecure-listen", false, "listen beyond loopback, where anyone who connects has access")
	return cmd
}
