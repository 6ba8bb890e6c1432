package setup

import (
	stderrors "errors"
	"fmt"
	"os"
	"path/filepath"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/client/config"
)

// stagedSuffix ends the names of the credentials and the settings until both are complete.
const stagedSuffix = ".new"

// staging is a locked configuration directory whose content is about to be written.
type staging struct {
	config.Config // the new content
	lock          *os.File
	// resumed is set if an earlier command was interrupted after it had the keys, and before it staged its settings.
	resumed bool
}

// openStaging creates and locks dir, and completes a change that was interrupted after its settings were staged.
func openStaging(dir string) (*staging, error) {
	_, missing := os.Stat(dir)
	err := os.MkdirAll(dir, 0o755)
	if err == nil && missing != nil {
		err = os.Chmod(dir, 0o755) // the service must get in, whatever the umask
	}
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot make the configuration directory: %w", err)
	}
	lock, err := lockfile.LockDir(dir)
	if errors.Is(err, errors.KindBusy) {
		return nil, errors.New(errors.KindBusy, "another dfs command is setting up %s: wait for it to end", dir)
	} else if err != nil {
		return nil, err
	}
	s := &staging{Dir: dir, lock: lock}
	if exists(s.File() + stagedSuffix) {
		if err := s.publish(); err != nil {
			s.close()
			return nil, err
		}
	}
	s.resumed = exists(filepath.Join(s.keysDir(), pki.CredentialsFile))
	return s, nil
}

func (s *staging) close() {
	_ = os.Remove(s.keysDir()) // succeeds only if nothing was staged
	_ = s.lock.Close()         // it was never written
}

// keysDir returns the directory in which the new credentials are collected.
func (s *staging) keysDir() string { return s.CredentialsDir() + stagedSuffix }

// current returns the configuration that is in place, or nil. Credentials without settings are an error, since they
// may hold the only copy of a CA's key.
func (s *staging) current() (*config.Config, error) {
	switch {
	case exists(s.File()):
		return config.Load(s.Dir)
	case exists(s.CredentialsDir()):
		return nil, errors.New(errors.KindExist, "%s exists, but %s does not, and nothing was changed: "+
			"restore the file, or move the directory away", s.CredentialsDir(), s.File())
	}
	return nil, nil
}

// makeKeysDir creates keysDir. With fresh, keys that an interrupted command left there are discarded.
func (s *staging) makeKeysDir(fresh bool) error {
	if err := os.MkdirAll(s.keysDir(), 0o700); err != nil {
		return errors.New(errors.KindOf(err), "cannot write the configuration: %w", err)
	}
	if !fresh {
		return durable.SyncDir(s.Dir)
	}
	entries, err := os.ReadDir(s.keysDir())
	for _, entry := range entries {
		err = stderrors.Join(err, os.RemoveAll(filepath.Join(s.keysDir(), entry.Name())))
	}
	return stderrors.Join(err, durable.SyncDir(s.Dir))
}

// commit stages the settings, and puts them and the credentials in place.
func (s *staging) commit() error {
	text, err := s.Encode()
	if err != nil {
		return err
	}
	if err := durable.WriteFile(s.Dir, config.FileName+stagedSuffix, text); err != nil {
		return errors.New(errors.KindOf(err), "cannot write the configuration: %w", err)
	}
	return s.publish()
}

// publish renames what is staged. It may be repeated after a crash at any point.
func (s *staging) publish() error {
	err := os.Chmod(s.File()+stagedSuffix, 0o644)
	for _, path := range []string{s.CredentialsDir(), s.File()} {
		if err == nil && exists(path+stagedSuffix) {
			err = replace(path)
		}
	}
	if err != nil {
		return errors.New(errors.KindOf(err), "cannot put the new configuration in place: %w", err)
	}
	return nil
}

// replace renames path's staged version to path. What was there is kept as path.old-N.
func replace(path string) error {
	for n := 1; exists(path); n++ {
		if old := fmt.Sprintf("%s.old-%d", path, n); !exists(old) {
			if err := os.Rename(path, old); err != nil {
				return err
			}
		}
	}
	if err := os.Rename(path+stagedSuffix, path); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
