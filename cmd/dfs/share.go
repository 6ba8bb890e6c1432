package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/ssh"

	"dfs/admin"
	"dfs/host/household"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/client/config"
	"dfs/share/davd"
)

// dfs share: the service for accounts. Package household does the work.

func newShareCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "share", Short: "run the service that gives each account its files, in a browser and over SFTP", Args: noArgs,
		Example: "  dfs share enable\n  dfs share disable",
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	addClusterFlag(c.PersistentFlags())
	c.AddCommand(newShareEnableCommand(), newShareDisableCommand())
	return c
}

func newShareEnableCommand() *cobra.Command {
	var flags shareFlags
	c := &cobra.Command{
		Use: "enable [TOKEN]", Short: "serve the accounts from this machine, now and after each boot",
		Long: `Start dfs-share@household.service, which serves the accounts of dfs user to browsers, and over WebDAV and SFTP.
The output has the addresses, and the fingerprints by which people recognise the share.

Run this as root on a node, or with an admin login. Any other machine needs a TOKEN from dfs token create --role share.
Give - as TOKEN to be asked for it, because other users of the machine may see an argument.

The command may be repeated. It applies the flags that are given, keeps the other settings and the keys, and replaces a
login that was revoked or has expired. An empty value undoes --tls-cert, --prefix or --trusted-proxy.

The service gets a copy of --tls-cert and --tls-key. Repeat the command after each renewal, which ends no connection.`,
		Example: `  dfs share enable
  dfs share enable --tls-cert fullchain.pem --tls-key privkey.pem
  dfs share enable --no-tls --webdav-listen 127.0.0.1:8080 --trusted-proxy 127.0.0.1    # behind a reverse proxy
  ssh box1 dfs token create --role share | dfs share enable -`,
		RunE: func(c *cobra.Command, args []string) error {
			if err := flags.parse(c); err != nil {
				return usage(c, err)
			}
			machine, err := household.Open(c.Context())
			if err != nil {
				return err
			}
			defer machine.Close()
			by, err := shareAuthority(c, args)
			if err != nil {
				return err
			}
			enabled, err := machine.Enable(c.Context(), by, func(s *household.Settings) { flags.apply(c, s) })
			if err != nil {
				return err
			}
			if enabled.StaleCopy != nil {
				c.PrintErrf("%sthe share keeps its copy of %s\n", warningPrefix, escape.Error(enabled.StaleCopy))
			}
			return say(c, enabledText(c, enabled, by))
		},
	}
	flags.define(c)
	return c
}

// shareAuthority returns the token in args, or else this machine's admin login if it has one.
func shareAuthority(c *cobra.Command, args []string) (by household.Authority, err error) {
	if len(args) == 0 {
		by.Admin, err = shareAdmin(c)
		return by, err
	}
	t, err := takeToken(c, args)
	if err != nil {
		return by, err
	}
	if t.Role != pki.RoleShare {
		return by, errors.New(errors.KindInvalid,
			"this token is for the role %s: make another with dfs token create --role share", t.Role)
	}
	by.Token = &t
	return by, nil
}

// shareAdmin returns nil if this machine has no admin login.
func shareAdmin(c *cobra.Command) (*config.Target, error) {
	if preset, _ := presetCluster(c); preset == "" && !hasConfig(c) {
		return nil, nil
	}
	target, _, err := takeTarget(c, nil, 0)
	switch {
	case err != nil:
		return nil, err
	case target.Credentials == nil:
		return nil, errors.New(errors.KindNotSupported, "this machine has no certificate for %s, and a plain cluster "+
			"cannot keep accounts apart: move it to TLS (see: dfs secure --help), or try accounts with dfs dev --shares",
			strings.Join(target.Addrs, ","))
	case target.Credentials.Identity().Role != pki.RoleAdmin:
		return nil, nil
	}
	return target, nil
}

func enabledText(c *cobra.Command, e *household.Enabled, by household.Authority) string {
	var text strings.Builder
	if by.Token != nil && !e.NewLogin {
		text.WriteString("The share has a valid login, so the token was not used.\n")
	}
	fmt.Fprintf(&text, "The share runs as %s, and starts at boot.\n", household.Service.Unit())
	text.WriteString(addressesText(&e.Description, "NAME"))
	if e.Certificate != nil {
		fmt.Fprintf(&text, "  certificate      SHA-256 %s\n", davd.Fingerprint(e.Certificate.Raw))
	}
	fmt.Fprintf(&text, "  SSH host key     %s\n\n", ssh.FingerprintSHA256(e.HostKey))
	dfs := "dfs"
	if os.Getenv("SUDO_USER") != "" {
		dfs = "sudo dfs"
	}
	switch {
	case e.NoTLS:
		text.WriteString("The HTTP port is for a reverse proxy, which must add TLS.\n")
	case e.CertFile != "":
		text.WriteString("The share has a copy of the certificate. After each renewal, run: " + dfs + " share enable\n")
	default:
		text.WriteString("The certificate is self-signed, so each browser warns. Compare the fingerprint, and go on.\n")
	}
	if by.Admin == nil {
		text.WriteString("On a node, give each person an account: " + dfs + " user add NAME --quota 200G\n")
		return text.String() + scheduleOffer(e.Schedule, dfs, "")
	}
	text.WriteString("Give each person an account: " + dfs + " user add NAME --quota 200G" + configArgument(c) + "\n")
	return text.String() + scheduleOffer(e.Schedule, dfs, configArgument(c))
}

// scheduleOffer is empty if the cluster has a schedule of snapshots. schedule is nil if that is unknown.
func scheduleOffer(schedule *admin.SnapshotSchedule, dfs, config string) string {
	const risk = "\nA mount has no trash. What it deletes can come back only from a snapshot.\n"
	command := dfs + " snapshot schedule --hourly 24 --daily 7 --weekly 4" + config + "\n"
	switch {
	case schedule == nil:
		return risk + "Unless the cluster has a schedule, run on a node: " + command
	case *schedule == admin.SnapshotSchedule{}:
		return risk + "The cluster has no schedule. To keep a month of snapshots, run: " + command
	}
	return ""
}

// addressesText lists where an account finds its files. An app cannot write to the root, so its address has the home.
func addressesText(d *household.Description, name string) string {
	return escape.Sprintf("  browser          %s\n  WebDAV apps      %[1]s%s/\n  SFTP             sftp -P %s %[2]s@%[4]s\n",
		d.URL, name, d.SFTPPort, sftpHost(d.SFTPHost))
}

// sftpHost puts an IPv6 address in brackets.
func sftpHost(host string) string {
	if strings.Contains(host, ":") {
		return "[" + host + "]"
	}
	return host
}

func newShareDisableCommand() *cobra.Command {
	return &cobra.Command{
		Use: "disable", Short: "stop serving the accounts from this machine", Args: noArgs,
		Long: `Stop and disable dfs-share@household.service. On a node, or with an admin login, also revoke its certificate.
The accounts, their files, the settings and the share's fingerprints stay for the next dfs share enable.`,
		Example: "  dfs share disable",
		RunE: func(c *cobra.Command, _ []string) error {
			machine, err := household.Open(c.Context())
			if err != nil {
				return err
			}
			defer machine.Close()
			admin, adminErr := shareAdmin(c) // a broken configuration must not keep the share running
			disabled, err := machine.Disable(c.Context(), admin)
			if err != nil {
				return err
			}
			text := "The share is stopped and disabled. Accounts, files and the share's fingerprints stay.\n"
			switch {
			case disabled.NotRevoked != nil:
				text += fmt.Sprintf("Its certificate is not revoked: %s\nOn a node, run: dfs cert revoke %s\n",
					escape.Error(cmp.Or(adminErr, disabled.NotRevoked)), escape.ShellWord(disabled.Login))
			case disabled.Login != "":
				text += escape.Sprintf("Its certificate, %s, is revoked.\n", disabled.Login)
			}
			return say(c, text)
		},
	}
}
