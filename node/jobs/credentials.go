package jobs

import (
	"os"
	"path/filepath"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/client/backupjob"
)

const (
	credentialsMagic    = "dfs-backup-credentials"
	credentialsVersion  = 1
	credentialsBytesMax = 1 << 20
)

// credentialsFile is named after its job's id.
type credentialsFile struct {
	Credentials []byte `json:"credentials"`
}

// DirName is the directory in a store that has a file of credentials for each job, named by its ID.
const DirName = "backup-jobs"

func (r *Runner) saveCredentials(id string, credentials []byte) error {
	b, err := jsonfile.Encode(credentialsMagic, credentialsVersion, credentialsFile{credentials})
	if err != nil {
		return err
	}
	if err := os.MkdirAll(r.Dir, 0o700); err != nil {
		return err
	}
	if err := durable.SyncDir(filepath.Dir(r.Dir)); err != nil {
		return err
	}
	return durable.Replace(filepath.Join(r.Dir, id), b, 0o600)
}

func (r *Runner) loadCredentials(id string) ([]byte, error) {
	var file credentialsFile
	b, err := os.ReadFile(filepath.Join(r.Dir, id))
	if err == nil {
		err = jsonfile.Decode(b, credentialsMagic, credentialsVersion, &file)
	}
	if err != nil {
		return nil, errors.New(errors.KindAccess,
			"node %s %s, so repeat dfs backup job add: %w", r.Node, backupjob.LostCredentials, err)
	}
	return file.Credentials, nil
}

func (r *Runner) credentialIDs() (ids []string) {
	entries, _ := os.ReadDir(r.Dir) // a node that never had a job has no directory
	for _, e := range entries {
		ids = append(ids, e.Name())
	}
	return ids
}

func (r *Runner) removeCredentials(id string) {
	if err := os.Remove(filepath.Join(r.Dir, id)); err != nil {
		r.Log.Warn("cannot remove the credentials of a former backup job", "error", err)
	}
}
