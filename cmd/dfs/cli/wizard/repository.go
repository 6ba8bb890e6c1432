package wizard

import (
	"context"
	"os"
	"slices"

	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/backup/target"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/client/backupjob"
)

// repository is what setup finds at a target before it plans a job.
type repository struct {
	address            target.Address
	place              backupjob.Place
	exists, hasBackups bool
	recipients         []string
}

// reach changes nothing at the target.
func reach(ctx context.Context, a target.Address) (found repository, _ error) {
	credentials, err := target.FindCredentials(a, os.Getenv)
	if err != nil {
		return found, err
	}
	found = repository{address: a, place: target.Locate(ctx, a, credentials)}
	r, err := repo.Dial(ctx, a, target.Options{Credentials: credentials})
	if errors.Is(err, errors.KindNotExist) {
		return found, nil
	} else if err != nil {
		return found, err
	}
	defer r.Target.Close()
	inventory, err := r.List(ctx, format.KindRoot)
	if err != nil {
		return found, err
	}
	found.exists = true
	found.hasBackups = len(inventory.Names(format.KindRoot)) > 0
	found.recipients = r.Recipients.Texts()
	return found, nil
}

// checkBackupKey refuses a key that would not reach its owner, or that does not suit the repository which exists.
func (w *wizard) checkBackupKey(r repository) error {
	const advice = "give a new directory, or add the job with dfs backup job add"
	own, err := recipientIn(w.BackupKeyFile)
	switch hasKey := err == nil; {
	case !w.encryptsBackups(r):
		return nil
	case !r.exists && w.BackupKeyFile != "" && resolved(w.BackupKeyFile) == resolved(w.RecoveryKeyFile):
		return refusal("the backup key needs a file of its own: give --backup-key-file another name")
	case !r.exists:
		return w.checkKeyFile(backupKey, w.BackupKeyFile)
	case len(r.recipients) == 0:
		return refusal("%s has a repository that is not encrypted: %s", r.address, advice)
	case hasKey && !slices.Contains(r.recipients, own):
		return refusal("%s has a repository that the key in %s does not open: %s", r.address, escape.ShellWord(w.BackupKeyFile), advice)
	}
	return nil
}

// encryptsBackups spares a key to the owner whose backups are no more exposed than the files themselves.
func (w *wizard) encryptsBackups(r repository) bool {
	return r.address.IsExposed(r.place) || w.isEncrypted() || w.BackupKeyFile != ""
}
