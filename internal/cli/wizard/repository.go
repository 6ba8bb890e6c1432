package wizard

import (
	"context"
	"os"
	"slices"

	"filippo.io/age"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
	"dfs/internal/ops/backup/archive"
	"dfs/internal/ops/backup/repo"
	"dfs/internal/ops/backup/repo/format"
	"dfs/internal/ops/backup/target"
)

// prepareRepository reaches the target before it makes a key, so that the owner stores no key in vain.
func (w *wizard) prepareRepository(ctx context.Context, a target.Address) (hasBackups bool, _ error) {
	credentials, err := target.FindCredentials(a, os.Getenv)
	if err != nil {
		return false, err
	}
	r, err := repo.Dial(ctx, a, target.Options{Credentials: credentials})
	if errors.Is(err, errors.KindNotExist) {
		return false, w.createRepository(ctx, a)
	} else if err != nil {
		return false, err
	}
	defer r.Target.Close()
	if err := w.checkRecipients(r); err != nil {
		return false, err
	}
	inventory, err := r.List(ctx, format.KindRoot)
	if err != nil {
		return false, err
	}
	return len(inventory.Names(format.KindRoot)) > 0, nil
}

func (w *wizard) createRepository(ctx context.Context, a target.Address) error {
	if !w.encryptsBackups(a) {
		return w.run(ctx, dfs("backup", "init", w.Backup))
	}
	recipient, err := w.backupRecipient(ctx)
	if err != nil {
		return err
	}
	return w.run(ctx, dfs("backup", "init", "--recipient", recipient, w.Backup))
}

// checkRecipients refuses an existing repository that is not encrypted as the plan has promised.
func (w *wizard) checkRecipients(r *repo.Repository) error {
	const advice = "give a new directory, or add the job with dfs backup job add"
	recipients := r.Recipients.Texts()
	own, err := recipientIn(w.BackupKeyFile)
	switch hasKey := err == nil; {
	case len(recipients) == 0 && w.encryptsBackups(r.Address):
		return refusal("%s has a repository that is not encrypted: %s", r.Address, advice)
	case hasKey && !slices.Contains(recipients, own):
		return refusal("%s has a repository that the key in %s does not open: %s", r.Address, escape.ShellWord(w.BackupKeyFile), advice)
	case !hasKey && len(recipients) > 0 && !slices.Contains(recipients, w.recipient):
		w.keyChores = append(w.keyChores, "The repository for the backups was there already, so setup has made no key. "+
			"Make sure that you have the private key of:\n  "+recipients[0])
	}
	return nil
}

// backupRecipient uses a key file that exists, and the key of an earlier attempt.
func (w *wizard) backupRecipient(ctx context.Context) (string, error) {
	if hostfile.Exists(w.BackupKeyFile) {
		return recipientIn(w.BackupKeyFile)
	}
	if w.recipient == "" {
		key, err := age.GenerateX25519Identity()
		if err == nil {
			err = w.handOverKey(ctx, backupKey, key.String(), w.BackupKeyFile)
		}
		if err != nil {
			return "", err
		}
		w.recipient = key.Recipient().String()
	}
	return w.recipient, nil
}

func recipientIn(keyFile string) (string, error) {
	keys, err := archive.ReadIdentities([]string{keyFile})
	if err != nil {
		return "", err
	}
	if key, isPlain := keys[0].(*age.X25519Identity); isPlain && len(keys) == 1 {
		return key.Recipient().String(), nil
	}
	return "", refusal("%s is not one key as from dfs backup keygen: give --backup-key-file a new name", escape.ShellWord(keyFile))
}
