package main

import (
	"cmp"
	"context"
	stderrors "errors"

	"github.com/spf13/cobra"

	"dfs/backup/archive"
	"dfs/backup/backupset"
	"dfs/backup/target"
	"dfs/fileserver/mounting"
	"dfs/fuse"
	"dfs/host/setup"
	"dfs/internal/client/config"
)

// The subcommands of dfs backup that only a repository has.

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
	c.Flags().BoolVar(&f.options.NoEncryption, "no-encryption", false, noEncryptionUsage)
	c.Flags().BoolVar(&f.options.Moved, "no-mount-check", false, noMountCheckUsage)
	return offline(c, 1, func(ctx context.Context, o *operator) error {
		a, err := f.checkInit(c, o.operands[0])
		if err := cmp.Or(usage(c, err), exclusiveFlags(c, "recipient", "no-encryption")); err != nil {
			return err
		}
		found, _ := config.Find(configDir(c)) // without a configuration, the first backup or job refuses
		if setup.IsEncrypted(found) && !f.choosesEncryption() {
			return errUnencrypted()
		}
		r, err := f.create(ctx, o, &targetFlags{command: c}, a)
		if err != nil {
			return err
		}
		defer r.Close()
		o.printf("created %s repository; make the first backup with: %s\n", f.repositoryKind(), r.Command("backup"))
		return nil
	})
}

func (f *backupFlags) checkInit(c *cobra.Command, text string) (a target.Address, err error) {
	switch a, err = target.Parse(text); {
	case err != nil:
	case text == backupset.Pipe:
		err = stderrors.New("a repository cannot be a pipe")
	default:
		f.options.Recipients, err = archive.ParseRecipients(f.recipients)
	}
	return a, cmp.Or(err, checkNewDirectory(c.Parent(), text))
}

func newBackupMountCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "mount TARGET DIR", Short: "browse the backups of a repository, without a cluster",
		Long: `Mount every backup of the repository TARGET below DIR, read-only and for you alone. The command runs
until you press Ctrl-C or unmount DIR.`,
		Example: "  dfs backup mount --identity backup.key sftp://me@vault/srv/dfs /mnt/backups",
	}
	newDecoder := addIdentityFlag(c)
	flags := addTargetFlags(c)
	return offline(c, 2, func(ctx context.Context, o *operator) error {
		r, err := flags.openRepository(ctx, o)
		if err != nil {
			return err
		}
		defer r.Close()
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
		return explainChain(o.operands[0], r.Browse(ctx, decoder, dir, log))
	})
}
