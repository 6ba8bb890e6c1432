package main

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/fuse"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/fileserver/mounting"
	"dfs/internal/ops/backup"
	"dfs/internal/ops/backup/archive"
	"dfs/internal/ops/backup/repo"
	"dfs/internal/ops/backup/repo/browse"
	"dfs/internal/ops/backup/repo/format"
	"dfs/internal/ops/backup/repo/load"
	"dfs/internal/ops/backup/repo/prune"
	"dfs/internal/ops/backup/repo/save"
	"dfs/internal/ops/backup/repo/verify"
	"dfs/internal/ops/backup/target"
	"dfs/wal"
)

// What the backup commands do on a repository.

func newBackupInitCommand(f *backupFlags) *cobra.Command {
	c := &cobra.Command{
		Use: "init TARGET", Short: "create a backup repository",
		Long: `Create a repository in TARGET: an empty or new directory, sftp://user@host/path or s3://bucket/prefix.
Every backup in it is encrypted to the recipients given here.

SFTP uses your SSH keys and known_hosts, or the files in $DFS_SSH_KEY and $DFS_SSH_KNOWN_HOSTS. S3 uses
$AWS_ACCESS_KEY_ID, $AWS_SECRET_ACCESS_KEY and $AWS_ENDPOINT_URL, or the files in ~/.aws.`,
		Example: "  dfs backup init /backup/dfs\n  dfs backup init --recipient age1… sftp://me@vault/srv/dfs",
	}
	c.Flags().StringArrayVarP(&f.recipients, "recipient", "r", nil, "encrypt to this age public `KEY`; may be repeated")
	c.Flags().BoolVar(&f.options.NoEncryption, "no-encryption", false, "allow a remote TARGET without a recipient")
	return offline(c, 1, func(ctx context.Context, o *operator) error {
		a, recipients, err := f.checkInit(c, o.operands[0])
		if err := cmp.Or(usage(c, err), exclusiveFlags(c, "recipient", "no-encryption")); err != nil {
			return err
		}
		options, err := (&targetFlags{command: c}).options(a)
		if err != nil {
			return err
		}
		options.Create = true
		t, err := target.Open(ctx, a, options)
		if err != nil {
			return err
		}
		defer t.Close()
		r, err := repo.Init(ctx, t, a, recipients)
		if err != nil {
			return err
		}
		if !a.Remote() {
			if err := backup.MarkRepository(a.Path); err != nil {
				o.notice("warning: until the first backup, dfs cannot tell if this disk is not mounted: " + err.Error())
			}
		}
		kind := "an encrypted"
		if len(f.recipients) == 0 {
			kind = "an unencrypted"
		}
		o.printf("created %s repository; make the first backup with: %s\n", kind, r.Command("backup"))
		return nil
	})
}

func (f *backupFlags) checkInit(c *cobra.Command, text string) (a target.Address, to archive.Recipients, err error) {
	switch a, err = target.Parse(text); {
	case err != nil:
	case text == standardStream:
		err = stderrors.New("a repository cannot be a pipe")
	case a.Remote() && len(f.recipients) == 0 && !f.options.NoEncryption:
		err = stderrors.New("a remote target needs --recipient or --no-encryption; dfs backup keygen makes a key")
	default:
		to, err = archive.ParseRecipients(f.recipients)
	}
	return a, to, cmp.Or(err, checkNewDirectory(c.Parent(), text))
}

func newBackupMountCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "mount TARGET DIR", Short: "browse the backups of a repository, without a cluster",
		Long: `Mount every backup of the repository TARGET below DIR, read-only and for you alone. The command runs
until you press Ctrl-C or unmount DIR.`,
		Example: "  dfs backup mount --identity backup.key sftp://me@vault/srv/dfs /mnt/backups",
	}
	newDecoder := addIdentityFlag(c)
	return offline(c, 2, addTargetFlags(c).onRepository(func(ctx context.Context, o *operator, r *repo.Repository) error {
		decoder, err := newDecoder()
		if err != nil {
			return err
		}
		dir, err := mounting.ResolvePoint(o.operands[1])
		if err != nil {
			return err
		}
		log, err := newLogger("warn", "text")
		if err := cmp.Or(err, fuse.CheckMountPoint(dir)); err != nil {
			return err
		}
		return browse.Serve(ctx, r, decoder, dir, o.reporter("reading"), log)
	}))
}

func pathIn(r *repo.Repository, n format.Name) string {
	return strings.TrimSuffix(r.Address.String(), "/") + "/" + n.String()
}

func (f *backupFlags) toRepository(ctx context.Context, o *operator, r *repo.Repository) error {
	if (len(f.recipients) > 0 || f.options.NoEncryption) && f.options.Recipients.Digest() != r.Recipients.Digest() {
		return errors.New(errors.KindInvalid, "the recipients of %s are fixed (%s); leave the flag out, "+
			"or create another repository", r.Address, cmp.Or(strings.Join(r.Recipients.Texts(), ", "), "none"))
	}
	source, err := o.openSnapshots(ctx)
	if err != nil {
		return err
	}
	defer source.close()
	start := time.Now()
	saved, err := save.Run(ctx, source.Cluster, r, save.Options{Snapshot: f.options.Snapshot, Full: f.options.Full,
		AllowForeign: f.allowForeign, Reporter: o.reporter("backing up")})
	if err != nil {
		return err
	}
	err = f.print(o, backup.Result{Header: saved.Header, Number: int(saved.Root.Number), Path: pathIn(r, saved.Root),
		Resumed: saved.Resumed, Read: saved.Read, Written: saved.Written}, saved.Refreshed, time.Since(start))
	if err == nil && saved.Incomplete {
		return repo.ErrIncomplete(saved.Root)
	}
	return err
}

func (o *operator) listRepository(ctx context.Context, r *repo.Repository, asJSON bool) error {
	inventory, err := r.Inventory(ctx)
	if err != nil {
		return err
	}
	backups, err := inventory.Backups(ctx)
	if err != nil {
		return err
	}
	rows, lines := []backupRow{}, []string{"NUMBER\tTAKEN\tSTATE\tADDED\tRESTORES\tSNAPSHOT"}
	for _, b := range backups {
		state := "whole"
		if b.Err != nil {
			state = "damaged"
		} else if b.Incomplete {
			state = "incomplete"
			b.Err = repo.ErrIncomplete(b.Name)
		}
		rows = append(rows, rowOf(&backup.Entry{
			Number: int(b.Name.Number), Path: pathIn(r, b.Name), Size: int64(b.Added), Header: b.Header, Err: b.Err}))
		if b.Header.Encrypted() {
			state += ", encrypted"
		}
		lines = append(lines, fmt.Sprintf("%d\t%s\t%s\t%s\t%s\t%s", b.Name.Number, b.Name.Time().Format(timeLayout),
			state, parse.SizeText(b.Added), parse.SizeText(b.Header.UsedBlocks*wal.BlockSize), escape.Name(b.Header.Name)))
	}
	if asJSON {
		return o.printJSON(rows)
	}
	o.printTable(lines)
	var size int64
	for _, n := range inventory.Sizes {
		size += n
	}
	o.notice("the repository takes " + parse.SizeText(uint64(size)))
	if len(inventory.Names(format.KindNote)) > 0 {
		o.notice("a backup is unfinished; the next run continues it")
	}
	return o.noteSeries(ctx, inventory)
}

// noteSeries says which backups belong together, if there are those of several file systems.
func (o *operator) noteSeries(ctx context.Context, v *repo.Inventory) error {
	if err := v.Enrol(ctx); err != nil {
		return err
	}
	series := v.Manifest.Series()
	delete(series, "")
	if len(series) < 2 {
		return nil
	}
	o.notice("the repository holds several file systems; retention applies to each alone, and --at chooses a backup:")
	for _, cluster := range slices.Sorted(maps.Keys(series)) {
		var numbers []string
		for _, b := range series[cluster] {
			numbers = append(numbers, fmt.Sprint(b.Name.Number))
		}
		o.notice("  cluster " + escape.Name(cluster) + ": " + strings.Join(numbers, ","))
	}
	return nil
}

// verifyRepository also tries the key, if d has one.
func (o *operator) verifyRepository(ctx context.Context, r *repo.Repository, d *archive.Decoder, share float64) error {
	result, err := verify.Run(ctx, r, verify.Options{Share: share, Reporter: o.reporter("verifying")})
	if err != nil {
		return err
	} else if len(result.Backups) == 0 {
		return r.NoBackups()
	}
	for _, n := range result.Damaged {
		o.printf("%s is damaged or missing\n", n)
	}
	reader, bad := load.NewReader(r, d), 0
	for _, b := range result.Backups {
		note := " (key not tried: no --identity)"
		if b.Err != nil {
			bad++
			o.printf("%v\n", b.Err)
			continue
		} else if d.CanDecode(b.Header) {
			root, err := r.Root(ctx, b.Name)
			if note = ""; err == nil {
				err = reader.CheckKey(ctx, root)
			}
			if err != nil {
				return err
			}
		}
		state := "intact"
		if b.Incomplete {
			state = "undamaged, but incomplete"
		}
		o.printf("backup %d of snapshot %s is %s%s\n", b.Name.Number, escape.Name(b.Header.Name), state, note)
	}
	switch all := len(result.Backups); {
	case result.Backups[all-1].Incomplete:
		return repo.ErrIncomplete(result.Backups[all-1].Name)
	case bad > 0 && result.Backups[all-1].Err == nil:
		return errors.New(errors.KindCorrupt, "%d of %d backups are damaged. The newest is whole, "+
			"and dfs backup prune removes the others when they expire", bad, all)
	case bad > 0:
		return errors.New(errors.KindCorrupt, "%d of %d backups are damaged; this makes a whole one again: %s",
			bad, all, r.Command("backup"))
	case len(result.Damaged) > 0:
		return errors.New(errors.KindCorrupt, "nothing is lost, because each damaged object has an intact copy; "+
			"this repairs them: %s", r.Command("backup"))
	}
	return nil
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

func (o *operator) pruneRepository(ctx context.Context, r *repo.Repository, options prune.Options) error {
	options.Reporter = o.reporter("verifying")
	result, err := prune.Run(ctx, r, options)
	removed, freed := "removed", "freed"
	if options.DryRun {
		removed, freed = "would remove", "would free"
	}
	for _, n := range result.Removed {
		o.printf("%s backup %d of %s\n", removed, n.Number, n.Time().Format(timeLayout))
	}
	if err == nil {
		o.printf("%s %s; backups kept: %d\n", freed, parse.SizeText(result.Freed), result.Kept)
	}
	if err == nil && result.Doubt != "" {
		o.notice("warning: " + result.Doubt)
	}
	return err
}

// openBackup finds a backup, and checks that the key opens it.
func openBackup(ctx context.Context, r *repo.Repository, at string, newDecoder func() (*archive.Decoder, error),
) (*load.Reader, *format.Root, error) {
	decoder, err := newDecoder()
	if err != nil {
		return nil, nil, err
	}
	root, err := r.Find(ctx, at)
	if err != nil {
		return nil, nil, err
	}
	reader := load.NewReader(r, decoder)
	if err := reader.CheckKey(ctx, root); err != nil && !errors.Is(err, errors.KindCorrupt) {
		return nil, nil, err
	}
	return reader, root, nil
}
