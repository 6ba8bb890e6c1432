package main

import (
	"context"
	stderrors "errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/backupset"
	"dfs/backup/repo/prune"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/vocab/leaveout"
)

// The subcommands of dfs backup that verify, prune and extract, and make keys. None needs a cluster.

func newBackupVerifyCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "verify TARGET", Short: "check every byte of the backups",
		Long: `Check the backups in TARGET, which may also be a file or - for standard input. The exit code is 1 if
anything is damaged. A repository records the damage, and the next backup repairs it. No key is
needed; with --identity, the command also decrypts all that it reads.`,
		Example: "  dfs backup verify /backup/dfs\n  dfs backup verify --identity backup.key /backup/encrypted",
	}
	newDecoder := addIdentityFlag(c)
	percent := c.Flags().Uint("percent", 100, "read new objects, and only `N` percent of the others, in turn")
	return offline(c, 1, addTargetFlags(c).withChainFlag().open(func(ctx context.Context, o *operator, in backups) error {
		if *percent > 100 {
			return usage(c, stderrors.New("--percent must be from 0 to 100"))
		}
		decoder, err := newDecoder()
		if err != nil {
			return err
		}
		return in.Verify(ctx, backupset.VerifyOptions{
			Decoder:  decoder,
			Fraction: float64(*percent) / 100,
			Intact:   func(v backupset.Verified) { o.printVerified(v, in.inRepository) },
			Damaged:  func(err error) { o.printf("%v\n", err) },
		})
	}))
}

func (o *operator) printVerified(v backupset.Verified, inRepository bool) {
	subject := fmt.Sprintf("%s: the %s backup", v.Path, backupKind(v.Header))
	withoutKey := " (not decrypted: no --identity)"
	if inRepository {
		subject = fmt.Sprintf("backup %d", v.Number)
		withoutKey = " (key not tried: no --identity)"
	}
	state := "intact"
	if v.Incomplete {
		state = "undamaged, but incomplete"
	}
	if v.Verdict == backup.Failed {
		state = "undamaged, but holds a damaged file system"
	}
	if !v.Decoded {
		state += withoutKey
	}
	o.printf("%s of snapshot %s is %s\n", subject, escape.Name(v.Header.Name), state)
}

func addRetentionFlags(c *cobra.Command) *prune.Retention {
	var r prune.Retention
	c.Flags().IntVar(&r.Last, "keep", 0, "keep the newest `N` backups")
	c.Flags().IntVar(&r.Daily, "keep-daily", 0, "keep the last backup of each of `N` days")
	c.Flags().IntVar(&r.Weekly, "keep-weekly", 0, "keep the last backup of each of `N` weeks")
	c.Flags().IntVar(&r.Monthly, "keep-monthly", 0, "keep the last backup of each of `N` months")
	c.Flags().IntVar(&r.Yearly, "keep-yearly", 0, "keep the last backup of each of `N` years")
	return &r
}

func newBackupPruneCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "prune --keep N TARGET", Short: "remove old backups",
		Long: `Remove the backups that no --keep flag selects. Only days, weeks, months and years that have a backup
count. Each flag but --keep also selects the backups of the 24 hours before the newest one.
Nothing is removed from a repository unless its newest backup is whole. No key is needed.
The last backup whose snapshot has passed fsck always stays.
If a repository holds several file systems, the flags apply to each alone. If it has lost its manifest,
nothing is removed until you confirm the list of backups with --leftovers. A chain is never pruned.`,
		Example: "  dfs backup prune --keep-daily 7 --keep-weekly 4 --keep-monthly 12 /backup/dfs",
	}
	keep := addRetentionFlags(c)
	dryRun := c.Flags().BoolP("dry-run", "n", false, "only print what would be removed")
	newDecoder := addIdentityFlag(c)
	var options prune.Options
	c.Flags().UintSliceVar(&options.Forget, "forget", nil, "remove the backups with these `NUMBERS`, such as 3,4")
	c.Flags().BoolVar(&options.Leftovers, "leftovers", false, "confirm that every backup is listed; remove what none needs")
	c.Flags().BoolVar(&options.NoReadBack, "no-read-back", false, "check only the sizes of the newest backup's packs")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		options.Keep, options.DryRun = *keep, *dryRun
		return usage(c, options.Validate())
	}
	return offline(c, 1, addTargetFlags(c).open(func(ctx context.Context, o *operator, in backups) error {
		decoder, err := newDecoder()
		if err != nil {
			return err
		}
		needsRepository := len(options.Forget) > 0 || options.Leftovers || options.NoReadBack
		if needsRepository && !in.inRepository {
			return usage(c, stderrors.New("--forget, --leftovers and --no-read-back need a repository"))
		}
		pruned, err := in.Prune(ctx,
			backupset.PruneOptions{Options: options, Decoder: decoder, CheckKey: c.Flags().Changed("identity")})
		o.printRemoved(pruned.Removed, options.DryRun)
		if pruned.Doubt != "" {
			o.notice("warning: " + pruned.Doubt)
		}
		if err == nil {
			o.printFreed(pruned, options.DryRun)
		}
		return err
	}))
}

func (o *operator) printRemoved(removed []backupset.Backup, dryRun bool) {
	verb := "removed"
	if dryRun {
		verb = "would remove"
	}
	for _, b := range removed {
		o.printf("%s backup %d of %s\n", verb, b.Number, b.Taken.Format(timeLayout))
	}
}

func (o *operator) printFreed(pruned backupset.Pruned, dryRun bool) {
	verb := "freed"
	if dryRun {
		verb = "would free"
	}
	o.printf("%s %s; backups kept: %d\n", verb, parse.SizeText(pruned.Freed), pruned.Kept)
}

// extractReport is the output of dfs backup extract --json.
type extractReport struct {
	Path    string          `json:"path"`
	Files   uint64          `json:"files"`
	Bytes   uint64          `json:"bytes"`
	LeftOut leaveout.Totals `json:"left_out,omitzero"`
}

func newBackupExtractCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "extract TARGET PATH DEST", Short: "copy a file or tree out of a backup, without a cluster",
		Long: `Copy PATH, which starts at the root of the file system, from a backup to the local path DEST, or
into DEST if that is a directory. Modes, times, links, holes and extended attributes are kept, and
owners if root runs the command. Nothing is overwritten. TARGET may be the file of a full backup.
A name that DEST does not take, such as why?.txt on exFAT, is changed and listed.`,
		Example: "  dfs backup extract /backup/dfs /papers/thesis.tex .\n" +
			"  dfs backup extract --at 3 /backup/dfs /photos /tmp/photos",
	}
	newDecoder, at := addIdentityFlag(c), addAtFlag(c)
	asJSON := c.Flags().Bool("json", false, "print the result as JSON")
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if args[0] == backupset.Pipe || args[2] == backupset.Pipe || slices.Contains(args, "") {
			return usage(c, stderrors.New("TARGET, PATH and DEST must be paths; extract reads no pipe and writes none"))
		}
		return nil
	}
	return offline(c, 3, addTargetFlags(c).withChainFlag().open(func(ctx context.Context, o *operator, from backups) error {
		decoder, err := newDecoder()
		if err != nil {
			return err
		}
		source := pathWithoutCluster(o.operands[1])
		result, err := from.Extract(ctx, backupset.Choice{At: *at, Decoder: decoder}, source, o.operands[2])
		if err != nil {
			return err
		}
		if *asJSON {
			return o.printJSON(extractReport{result.Path, result.Files, result.Bytes, result.LeftOut})
		}
		o.printf("%s: %s; files and directories: %d\n", result.Path, parse.SizeText(result.Bytes), result.Files)
		o.printLeftOut("extracted", result.LeftOut)
		return nil
	}))
}

func newBackupKeygenCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "keygen FILE", Short: "make a key for encrypted backups",
		Long: `Write a new age private key to FILE, and print its public key, which --recipient takes. Keys of
age-keygen work too. Keep FILE away from the cluster: without it, nobody can read the backups.`,
		Example: "  dfs backup keygen backup.key",
	}
	return offline(c, 1, func(_ context.Context, o *operator) error {
		recipient, err := archive.CreateKeyFile(o.operands[0])
		return o.printSuccess(err, "%s\n", recipient)
	})
}
