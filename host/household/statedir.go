package household

import (
	"context"
	stderrors "errors"
	"io/fs"
	"os"
	"path/filepath"

	"dfs/internal/base/errors"
)

// stateDir is the service's directory.
type stateDir struct {
	*os.Root
	uid, gid int
}

// openStateDir makes the directory if it is missing, and gives it to the share.
func openStateDir(ctx context.Context) (*stateDir, error) {
	uid, gid, err := Service.Owner(ctx)
	if err != nil {
		return nil, err
	}
	parentPath, name := filepath.Split(Service.StateDir())
	if err := makePublicDir(parentPath); err != nil {
		return nil, err
	}
	if err := letEnter(parentPath); err != nil {
		return nil, err
	}
	parentRoot, err := os.OpenRoot(parentPath)
	if err != nil {
		return nil, err
	}
	parent := &stateDir{parentRoot, uid, gid}
	defer parent.close()
	if err := parent.makeDir(name); err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot make %s: %w", Service.StateDir(), err)
	}
	root, err := parent.OpenRoot(name)
	if err != nil {
		return nil, err
	}
	dir := &stateDir{root, uid, gid}
	if err := dir.giveAll(); err != nil {
		dir.close()
		return nil, errors.New(errors.KindOf(err), "cannot give %s to the share's user: %w", Service.StateDir(), err)
	}
	return dir, nil
}

// letEnter repairs a directory that an earlier command has made under a strict umask.
func letEnter(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	return os.Chmod(dir, info.Mode()|0o011)
}

// giveAll makes the share the owner of what root has put there, such as restored keys.
func (d *stateDir) giveAll() error {
	return fs.WalkDir(d.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			err = d.Lchown(path, d.uid, d.gid)
		}
		if os.IsNotExist(err) { // a temporary file of the running share
			return nil
		}
		return err
	})
}

func (d *stateDir) close() { _ = d.Close() } // it buffers nothing

func (d *stateDir) makeDir(name string) error {
	if err := d.MkdirAll(name, 0o700); err != nil {
		return err
	}
	return stderrors.Join(d.Lchown(name, d.uid, d.gid), d.sync("."))
}

// put replaces a file atomically and durably. Only the share can read it.
func (d *stateDir) put(name string, content []byte) error {
	temporary := name + ".tmp"
	if err := d.RemoveAll(temporary); err != nil {
		return err
	}
	f, err := d.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err := stderrors.Join(err, f.Chown(d.uid, d.gid), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := d.Rename(temporary, name); err != nil {
		return err
	}
	return d.sync(filepath.Dir(name))
}

func (d *stateDir) sync(dir string) error {
	f, err := d.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// makePublicDir makes dir and its parents, if they are missing, so that services can enter them whatever the umask.
func makePublicDir(dir string) error {
	dir = filepath.Clean(dir)
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		return err
	}
	if err := makePublicDir(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	return os.Chmod(dir, 0o755)
}
