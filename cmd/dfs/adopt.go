package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/host/setup"
	"dfs/host/systemd"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/pool/disk"
)

func newAdoptCommand() *cobra.Command {
	var opt setup.AdoptOptions
	c := &cobra.Command{
		Use: "adopt [--data DIR] [--disk DIR]...", Short: "bring a lone box back after it has lost its system or its SSD", Args: noArgs,
		Long: `Write a new configuration for the store of a cluster with one member, take its pool disks back, and start the
service. Mount the disks first. The command finds those at their old paths, and formats nothing.

If the store's disk is dead, give an empty --data on a new one, and each pool disk with --disk. The command copies the
newest standby from there, and runs dfs fsck. It has all synced changes, unless dfs status had said
otherwise. If the store is damaged or was rolled back, and a standby is newer, the command moves the store into a
subdirectory, and copies that standby.

The node keeps its name and its data. An encrypted box asks for its passphrase or recovery key, and keeps both.
If the configuration is lost, the certificate authority is new, so other machines must log in again. The output lists
what else to set up.

Repeat the command if it was interrupted, or a disk was missing. That keeps the keys, and restarts the service.
If the cluster has other members, use dfs join --replace instead.

The command refuses a store that is older than its pool disks, such as a mirror's stale half, and a standby that had
stopped, has lost part of its log, or lists other members. --accept-old-store takes those. It also keeps a store
that opens, although a standby is newer.`,
		Example: "  dfs node adopt --data /srv/dfs\n  dfs node adopt --data /srv/dfs --disk /mnt/disk1 --disk /mnt/disk2",
		RunE:    func(c *cobra.Command, _ []string) error { return runAdopt(c, opt) },
	}
	addPlaceFlags(c, &opt.NodeOptions)
	addAdmitFlag(c, &opt.AllowUnencrypted)
	c.Flags().BoolVar(&opt.AcceptOldStore, "accept-old-store", false,
		"go on although the pool disks hold data that the store does not know, or a missing disk may")
	c.Flag("disk").Usage = "a pool disk's `DIR`, if that is not its old path or the store is lost (repeatable)"
	c.Flag("listen").Usage = "`HOST:PORT` to listen on (default: every interface, at the old port)"
	c.Flag("advertise").Usage = "`HOST:PORT` at which others reach this node (default: the old address if this machine " +
		"has it, else its main one)"
	return c
}

func runAdopt(c *cobra.Command, opt setup.AdoptOptions) error {
	if opt.Data != "" {
		opt.Data = outerDir(opt.Data).Path
	}
	o := newOperator(c)
	defer o.progress.end()
	opt.AskForKey = func() (string, error) {
		typed, err := readTyped(c, unlockPrompt)
		if err != nil {
			return "", fmt.Errorf("the pool disks need their passphrase or recovery key: %w", err)
		}
		return typed, nil
	}
	opt.Copying = func(standby string, bytes uint64) {
		o.printf("copying %s from the standby %s\n", parse.SizeText(bytes), escape.ShellWord(standby))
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
	if err := a.Await(c.Context(), o.showEvent); err != nil {
		return errors.New(errors.KindOf(err), "%w\nthe node was started; see dfs status, or repeat this command", err)
	}
	// A store from a standby has a new cluster id, which a running share refuses.
	if err := systemd.RestartShares(c.Context()); err != nil {
		o.notice("warning: restart this box's shares yourself: " + escape.Error(err))
	}
	o.printf("node %s runs (see: dfs status)\nfor this box's mount and its backup jobs, run: dfs setup\n", a.ID)
	if isCheckDue(a) {
		if err := o.checkAdopted(c.Context(), a); err != nil {
			return errors.New(errors.KindOf(err), "%w\nthe node runs, but has not passed its check; see: dfs fsck", err)
		}
	}
	return o.printErr
}

// isCheckDue is false beside newer data, which a clean check would free before the owner could salvage it.
func isCheckDue(a *setup.Adoption) bool {
	return a.Started && a.Standby != "" && a.IsRecovered && !a.IsOutdated
}

// checkAdopted does what dfs fsck does.
func (o *operator) checkAdopted(ctx context.Context, a *setup.Adoption) (err error) {
	if o.target, err = a.Config.Target(nil); err != nil {
		return err
	}
	if o.client, err = admin.Dial(ctx, o.target.Addrs, admin.Options{Dial: o.target.Dial}); err != nil {
		return err
	}
	defer o.client.Close()
	report, err := o.client.Fsck(ctx, "", func(p admin.FsckProgress) { o.progress.show("checking %s: %d so far", p.Step, p.Done) })
	if err != nil {
		return err
	}
	o.client.NoteFsck(ctx, report)
	o.printFsckReport(report)
	o.showLosses(report, false)
	if err := report.Err(); err != nil {
		return err
	}
	return o.resumeCheckedPool(ctx, report)
}

// adoptionText takes the result of configArgument.
func adoptionText(a *setup.Adoption, config string) string {
	text := "This machine has its store back.\n"
	if a.Standby != "" {
		text = "This machine has its store back, from a standby.\n" +
			"  standby        " + escape.Line(a.Standby) + "\n"
	} else if a.Resumed {
		text = "This machine keeps its keys and its configuration.\n"
	}
	if !a.Written.IsZero() {
		text += "  last written   " + a.Written.Local().Format(time.DateTime) + "\n"
	}
	if a.Aside != "" {
		text += "  older store    " + escape.Line(a.Aside) + " (keep it until your files are in order)\n"
	}
	text += nodeText(a.Node)
	if !a.Started {
		text += "If its address is new, then run: dfs node move" + config + "\n"
	}
	if a.IsRecovered && !isCheckDue(a) {
		text += "The pool frees no space until the running node has passed: dfs fsck" + config + "\n"
	}
	if a.Cut.Obstacle != nil {
		text += "The standby's log was damaged. " + setup.CutCost(a.Cut) + "\n  Before you write files, run: dfs fsck --repair" + config + "\n"
	} else if a.Flaw != nil {
		text += "The standby did not open on its disk, but its copy lacks nothing. Check that disk: " + escape.Error(a.Flaw) + "\n"
	}
	for _, cause := range a.Skipped {
		text += "warning: a newer standby may have been left out, because " + escape.Error(cause) + "\n"
	}
	for _, d := range a.Disks {
		if d.Found {
			text += fmt.Sprintf("The pool disk at %s is back.\n", escape.ShellWord(d.Path))
			continue
		}
		text += fmt.Sprintf("The pool disk that was at %s is MISSING. Mount it, and run: dfs node adopt --disk DIR%s\n"+
			"  If it is gone for good, run: dfs disk forget %v%[2]s\n", escape.ShellWord(d.Path), config, d.ID)
	}
	if a.IsOutdated && a.IsRecovered {
		text += "The pool disks may have newer files, which a clean dfs fsck frees. To keep them, first see: dfs salvage --help\n"
	} else if a.NewerDisk != "" {
		text += "The store is older than its pool disks, so it takes no changes. The disks keep the newer data until " +
			"you run: dfs pool resume --accept-old-store" + config + "\n"
	}
	if setup.IsEncrypted(a.Config) {
		text += "The recovery key and any passphrase stay valid. " + loneMemberNote
	}
	return text
}

// setUpAgainText lists what was only on the system disk.
func setUpAgainText(a *setup.Adoption) string {
	if a.Standby != "" && a.Resumed {
		return `
This machine keeps its keys and its configuration. Still to do:
  mounts          those of dfs setup start again by themselves; mount any others again
  backup jobs     dfs setup, or dfs backup job add for each job
  shares          restart each that runs on another machine
  storage nodes   restart each, if there are any

`
	}
	jobs := "each job that writes to a local disk"
	if a.Standby != "" { // it lacks their credentials
		jobs = "each job"
	}
	var text strings.Builder
	text.WriteString(`
Set up again what was only on the old system disk:
  /etc/fstab      the lines for the store, the pool disks and dfs mounts
  dfs.yaml        settings of your own, such as http
  shares          dfs share enable; the accounts are kept
  backup jobs     dfs backup job add, for ` + jobs + `
  other machines  dfs login --force (with a token from dfs token create --role mount), and mount again
`)
	if slices.ContainsFunc(a.LostKeys, func(e roster.Entry) bool { return e.Role == pki.RoleStorage }) {
		text.WriteString("  storage nodes   stop each, and run dfs join --force --id ID --data DIR (with a token of the role storage)\n")
	}
	if len(a.LostKeys) > 0 {
		text.WriteString("The certificate authority is new, so these have lost their access:\n")
	}
	for _, e := range a.LostKeys {
		fmt.Fprintf(&text, "  %-24s role %s\n", e.Name, e.Role)
	}
	return text.String() + "\n"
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
