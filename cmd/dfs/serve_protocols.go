package main

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"dfs/fileserver/mounting"
	"dfs/fs/filerpc"
	"dfs/host/household"
	"dfs/internal/net/localuser"
	"dfs/share/p9d"
	"dfs/share/sftpd"
)

func newServeSFTPCommand() *cobra.Command {
	var s shareCommand
	var opt sftpd.Options
	check := func() (err error) {
		switch {
		case s.withAccounts && opt.AuthorizedKeys != "":
			err = stderrors.New("give either --accounts or --authorized-keys")
		case s.withAccounts:
		case opt.AuthorizedKeys == "":
			err = stderrors.New("name the file with the users' public keys: --authorized-keys FILE")
		default:
			_, err = sftpd.ReadKeys(opt.AuthorizedKeys)
		}
		if err != nil || opt.HostKey != "" {
			return err
		}
		if opt.HostKey, err = s.stateFile(household.HostKeyFile); err != nil {
			return fmt.Errorf("%w; say where to keep the server's key: --host-key FILE", err)
		}
		return nil
	}
	run := func(ctx context.Context) error {
		opt.Accounts, opt.Files, opt.ReadOnly, opt.Log = s.accounts, s.files, s.readOnly, s.log
		server, err := sftpd.New(opt)
		if err != nil {
			return err
		}
		return server.Serve(ctx, s.ready())
	}
	cmd := s.command("sftp", "share a directory with sftp, scp and sshfs",
		"--listen :2022 --authorized-keys ~/.ssh/authorized_keys /photos", check, run)
	cmd.Flags().StringVar(&opt.AuthorizedKeys, "authorized-keys", "", "the `FILE` with the users' public keys")
	cmd.Flags().BoolVar(&s.withAccounts, "accounts", false, "serve the accounts of dfs user instead of --authorized-keys")
	addLegacyFlag(cmd, &opt.Legacy)
	cmd.Flags().StringVar(&opt.HostKey, "host-key", "",
		"the `FILE` with the server's key, made if missing (default sftp_host_key in $STATE_DIRECTORY or ~/.local/state/dfs)")
	return cmd
}

func addLegacyFlag(c *cobra.Command, target *bool) {
	c.Flags().BoolVar(target, sftpd.LegacyFlag, false,
		"admit the weak SSH algorithms of old scanners: ssh-rsa, SHA-1 key exchanges and CBC")
}

// stateFile returns the path of a key that the share makes itself.
func (s *shareCommand) stateFile(name string) (string, error) {
	dir := cmp.Or(s.stateDir, os.Getenv("STATE_DIRECTORY"))
	if dir == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", err
		}
		dir = filepath.Join(cmp.Or(os.Getenv("XDG_STATE_HOME"), filepath.Join(home, ".local", "state")), "dfs")
	}
	return filepath.Join(dir, name), nil
}

func newServe9PCommand() *cobra.Command {
	var s shareCommand
	check := func() error {
		if s.exposed() {
			return stderrors.New("9P has no authentication: listen on 127.0.0.1 or unix:PATH, or add --insecure-listen")
		}
		return nil
	}
	run := func(ctx context.Context) (err error) {
		remote, err := filerpc.Dial(ctx, s.target.Addrs, s.wait, s.target.Dial, s.connOptions())
		if err != nil {
			return err
		}
		defer closing(&err, func() error { return remote.Close(context.WithoutCancel(ctx)) })
		tree, caller, err := mounting.ThinTree(ctx, remote, s.dir)
		if err != nil {
			return err
		}
		listener := s.ready()
		if !s.insecure && listener.Addr().Network() == "tcp" { // a Unix socket has its mode
			listener = localuser.Guard(listener, s.log, func(net.Conn) {})
		}
		return (&p9d.Server{Files: tree, Caller: caller, ReadOnly: s.readOnly}).Serve(ctx, listener)
	}
	cmd := s.command("9p", "share a directory with virtual machines and containers", "--listen unix:/run/dfs.sock /vm", check, run)
	cmd.Flags().BoolVar(&s.insecure, "insecure-listen", false, "admit other users, and allow --listen beyond loopback: anyone who connects has access")
	return cmd
}
