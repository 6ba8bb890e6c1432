package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/ops/setup"
	"dfs/internal/pool/disk"
)

func newAdoptCommand() *cobra.Command {
	var opt setup.AdoptOptions
	c := &cobra.Command{
		Use: "adopt [--data DIR]", Short: "take back the store and pool disks of a reinstalled lone box", Args: noArgs,
		Long: `Write a new configuration for the store of a cluster with one member, take its pool disks back, and start the
service. Mount the disks first. The command finds those at their old paths, and formats nothing.

The node keeps its name and all data. An encrypted store asks for its passphrase or recovery key, and keeps both.
The certificate authority is new, so other machines must log in again. The output lists what else to set up.

Repeat the command if it was interrupted, or a disk was missing. That keeps the keys, and restarts the service.
If the cluster has other members, use dfs join --replace instead.

The command refuses a store that is older than its pool disks, such as a mirror's stale half.`,
		Example: "  dfs node adopt --data /srv/dfs\n  dfs node adopt --data /srv/dfs --disk /mnt/new1 --disk /mnt/new2",
		RunE:    func(c *cobra.Command, _ []string) error { return runAdopt(c, opt) },
	}
	addPlaceFlags(c, &opt.NodeOptions)
	c.Flags().BoolVar(&opt.AcceptOldStore, "accept-old-store", false,
		"go on although the pool disks hold data that the store does not know")
	c.Flag("disk").Usage = "a pool disk's `DIR`, if that is not its old path (repeatable)"
	c.Flag("listen").Usage = "`HOST:PORT` to listen on (default: every interface, at the old port)"
	c.Flag("advertise").Usage = "`HOST:PORT` at which others reach this node (default: the old address if this machine " +
		"has it, else its main one)"
	return c
}

func runAdopt(c *cobra.Command, opt setup.AdoptOptions) error {
	if opt.Data != "" {
		opt.Data = outerDir(opt.Data).Path
	}
	a, err := setup.Adopt(c.Context(), opt, func(store vault.Dir) error {
		if err := runUnlock(c, store, nil, false); err != nil {
			return fmt.Errorf("the store needs its passphrase or recovery key: %w", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := say(c, adoptionText(a, configArgument(c))+setUpAgainText(a)); err != nil || !a.Started {
		return err
	}
	o := newOperator(c)
	defer o.progress.end()
	if err := a.Await(c.Context(), o.showEvent); err != nil {
		return errors.New(errors.KindOf(err), "%w\nthe node was started; see dfs status, or repeat this command", err)
	}
	o.printf("node %s runs (see: dfs status)\n", a.ID)
	return o.printErr
}

// adoptionText takes the result of configArgument.
func adoptionText(a *setup.Adoption, config string) string {
	text := "This machine has its store back.\n"
	if a.Resumed {
		text = "This machine keeps its keys and its configuration.\n"
	} else if !a.Written.IsZero() {
		text += "  last written   " + a.Written.Local().Format(time.DateTime) + "\n"
	}
	text += nodeText(a.Node)
	if !a.Started {
		text += "If its address is new, then run: dfs node move" + config + "\n"
	}
	for _, d := range a.Disks {
		if d.Found {
			text += fmt.Sprintf("The pool disk at %s is back.\n", escape.ShellWord(d.Path))
			continue
		}
		text += fmt.Sprintf("The pool disk that was at %s is MISSING. Mount it, and run: dfs node adopt --disk DIR%s\n"+
			"  If it is gone for good, run: dfs disk forget %v%[2]s\n", escape.ShellWord(d.Path), config, d.ID)
	}
	if a.NewerDisk != "" {
		text += "The store is older than its pool disks. They keep the newer data until you run: dfs pool resume" + config + "\n"
	}
	if a.NeedsUpgrade {
		text += "The store has the formats of an older release. Before you make a token, run: dfs upgrade finish" + config + "\n"
	}
	if setup.IsEncrypted(a.Config) {
		text += "The recovery key and any passphrase stay valid. " + loneMemberNote
	}
	return text
}

// setUpAgainText lists what was only on the system disk.
func setUpAgainText(a *setup.Adoption) string {
	text := `
Set up again what was only on the old system disk:
  /etc/fstab      the lines for the store, the pool disks and dfs mounts
  dfs.yaml        settings of your own, such as http
  shares          dfs share enable; the accounts are kept
  backup jobs     dfs backup job add, for each job that writes to a local disk
  other machines  dfs login --force TOKEN (from dfs token create --role mount), and mount again
`
	if slices.ContainsFunc(a.LostKeys, func(e roster.Entry) bool { return e.Role == pki.RoleStorage }) {
		text += "  storage nodes   stop each, and run dfs join --force --id ID --data DIR TOKEN (role storage)\n"
	}
	if len(a.LostKeys) > 0 {
		text += "The certificate authority is new, so these have lost their access:\n"
	}
	for _, e := range a.LostKeys {
		text += fmt.Sprintf("  %-24s role %s\n", e.Name, e.Role)
	}
	return text + "\n"
}

// usedDisksWarning is for dfs init, before its node labels the new disks.
func usedDisksWarning(dirs []string) (text string) {
	for _, dir := range dirs {
		if _, err := disk.PeekLabel(dir); err == nil {
			text += "warning: " + escape.ShellWord(dir) + " is a pool disk of an earlier cluster, so a new one cannot use it.\n"
		}
	}
	if text == "" {
		return ""
	}
	return text + setup.AdoptAdvice("DIR") + "\n"
}
