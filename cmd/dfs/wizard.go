package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"dfs/cmd/dfs/cli/wizard"
	"dfs/pool"
)

func newSetupCommand() *cobra.Command {
	var opt wizard.Options
	c := &cobra.Command{
		Use: "setup [TOKEN]", Short: "go from spare disks to protected, mounted files",
		Long: `Look at this machine, propose a plan, ask for a yes, and carry it out. The plan
has the node, parity across the disks, scheduled snapshots and a mount at boot.
Setup also asks about encryption, backups and messages. It never formats,
partitions or deletes.

With a token from dfs token create, this machine becomes a further box (role
node) or a desktop that mounts (role mount). Give - to be asked for the token,
because other users of the machine may see an argument.

On a machine that runs dfs already, setup proposes only what is missing. So
repeat it after an interruption, after dfs node adopt, or with a new disk.

Each answer has a flag. With --yes, setup asks nothing, and takes only the disks
that the flags name.`,
		Example: "  sudo dfs setup\n  sudo dfs setup -\n  sudo dfs setup --dry-run\n" +
			"  sudo dfs setup --yes --data /srv/dfs --disk /srv/disk1 --disk /srv/disk2",
	}
	complete := addSetupFlags(c, &opt)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := complete(); err != nil {
			return usage(c, err)
		}
		if len(args) > 0 {
			t, err := takeToken(c, args)
			if err != nil {
				return err
			}
			opt.Token = &t
		}
		_, opt.IsTerminal = terminalOf(c)
		opt.In, opt.Out, opt.Err = c.InOrStdin(), c.OutOrStdout(), c.ErrOrStderr()
		status, err := wizard.Run(c.Context(), opt)
		if errors.Is(err, wizard.ErrUnconfirmed) {
			return usageError{err}
		}
		o := newOperator(c)
		if status != nil {
			o.printf("\n")
			o.printProtection(status)
		}
		return cmp.Or(err, o.printErr)
	}
	return c
}

// addSetupFlags returns the function that completes opt once the flags are parsed.
func addSetupFlags(c *cobra.Command, opt *wizard.Options) (complete func() error) {
	f := c.Flags()
	f.SortFlags = false
	f.BoolVarP(&opt.Yes, "yes", "y", false, "ask nothing")
	f.BoolVar(&opt.DryRun, "dry-run", false, "print the plan as commands; change nothing")
	f.StringVar(&opt.Node.Data, "data", "", "the disk or `DIR` for the store")
	f.StringArrayVar(&opt.Node.Disks, "disk", nil, "a disk or `DIR` for the pool (repeatable)")
	f.StringVar(&opt.Mount, "mount", "", "the mount point `DIR`, or none (/mnt/dfs)")
	f.StringVar(&opt.Owner, "owner", "", "the `USER` who owns a new file system (you)")
	f.StringSliceVar(&opt.Ties, "tie", nil, "tie a `SERVICE` to the mount: docker, samba")
	encrypts := f.Bool("encrypt", false, "encrypt the store and the pool disks")
	f.StringVar(&opt.RecoveryKeyFile, "recovery-key-file", "", "write the new recovery key to `FILE`")
	f.StringVar(&opt.PassphraseFile, "passphrase-file", "", "read the passphrase for dfs unlock from `FILE`")
	f.BoolVar(&opt.Node.AllowUnencrypted, "allow-unencrypted", false, "accept disks that dfs cannot encrypt")
	f.StringVar(&opt.Backup, "backup", "", "the `TARGET` of nightly backups, or none")
	f.StringVar(&opt.BackupKeyFile, "backup-key-file", "", "the backup key's `FILE`; a missing one is made")
	f.StringVar(&opt.Notify, "notify", "", "a `URL` as for dfs notify add, or none")
	across := f.String("across", "", "on a further box, `WHAT` may fail: boxes, disks")
	f.StringVar(&opt.Node.ID, "id", "", "the node's `NAME` (the host name)")
	f.StringVar(&opt.Node.Listen, "listen", "", "the `HOST:PORT` to listen on (port 7470)")
	f.StringVar(&opt.Node.Advertise, "advertise", "", "the `HOST:PORT` at which others reach the node")
	return func() error {
		for _, name := range []string{"data", "mount", "owner", "recovery-key-file", "passphrase-file", "backup",
			"backup-key-file", "notify"} {
			if f.Changed(name) && f.Lookup(name).Value.String() == "" { // an unset variable must not skip a topic
				return fmt.Errorf("--%s is empty", name)
			}
		}
		if slices.Contains(opt.Node.Disks, "") {
			return errors.New("--disk is empty")
		}
		if opt.Owner == "" {
			opt.Owner = userBehindRoot(c.Context())
		}
		if f.Changed("encrypt") {
			opt.Encrypt = encrypts
		}
		switch what := pool.Across(*across); {
		case what == pool.AcrossBoxes || what == pool.AcrossDisks:
			opt.Spread = new(what == pool.AcrossBoxes)
		case f.Changed("across"):
			return fmt.Errorf("--across %q: give boxes or disks", what)
		}
		return nil
	}
}

// userBehindRoot returns the user who has become root, as by sudo, doas or su. It returns "" if there is none.
func userBehindRoot(ctx context.Context) string {
	login, _ := exec.CommandContext(ctx, "logname").Output() // nothing outside a login session
	for _, name := range []string{os.Getenv("SUDO_USER"), os.Getenv("DOAS_USER"), strings.TrimSpace(string(login))} {
		if name != "" && name != "root" {
			return name
		}
	}
	return ""
}
