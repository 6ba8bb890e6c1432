package setup

import (
	"cmp"
	stderrors "errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/host/systemd"
	"dfs/internal/auth/vault"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/base/hostfile/subdir"
	"dfs/internal/client/config"
	"dfs/node"
)

const (
	// founderMark is an empty file in the data directory of the node that founds its cluster.
	founderMark = "founder"
	// identityFile is the file that raftstore.Incarnation creates.
	identityFile = "node.json"
	// lockFile is the file that a running node holds locked.
	lockFile = "node.lock"
)

// defaultDataDir returns the data directory that goes with a configuration directory.
func defaultDataDir(configDir string) string {
	home, err := os.UserHomeDir()
	switch {
	case configDir == config.SystemDir:
		return systemd.DataDir
	case configDir == config.UserDir() && err == nil:
		return filepath.Join(cmp.Or(os.Getenv("XDG_DATA_HOME"), filepath.Join(home, ".local", "share")), "dfs", "node")
	}
	return filepath.Join(configDir, "data")
}

// hasRun reports whether a node has ever been started on the data directory.
func hasRun(data string) bool {
	return isVault(data) || exists(filepath.Join(data, "blocks")) || node.IsStorageDir(data)
}

// checkUnused refuses a data directory that holds anything. With resumed, it accepts what claimData leaves.
func checkUnused(data string, resumed bool) error {
	entries, err := os.ReadDir(data)
	if err != nil && !os.IsNotExist(err) {
		return errors.New(errors.KindOf(err), "the data directory: %w", err)
	}
	if _, err := vault.At(data).State(); stderrors.Is(err, vault.ErrInnerMissing) {
		return err
	}
	allowed := []string{"lost+found"}
	if resumed {
		allowed = append(allowed, founderMark, founderMark+".tmp", identityFile, identityFile+".tmp")
	}
	isOther := func(e os.DirEntry) bool {
		return !slices.Contains(allowed, e.Name()) && !isLeftOfVault(e.Name()) && !advice.IsAside(e.Name())
	}
	i := slices.IndexFunc(entries, isOther)
	if i < 0 {
		return nil
	}
	if isVault(data) {
		return errors.New(errors.KindExist, "the data directory %s has an encrypted store, and nothing was changed: give "+
			"another with --data.\n%s", data, reuseAdvice(data))
	}
	if node, _, err := raftstore.Identity(data); err == nil {
		return errors.New(errors.KindExist, "the data directory %s is in use by node %s, and nothing was changed: give another "+
			"with --data; to move a plain cluster to TLS, see dfs secure --help.\n%s", data, node, reuseAdvice(data))
	}
	return errors.New(errors.KindExist, "the data directory %s holds other files, such as %q, and nothing was changed: "+
		"give the node a directory of its own, such as --data %s", data, entries[i].Name(), subdir.Store.In(data))
}

// reuseAdvice says how to take a data directory back, or free it for a new node.
// The old node's cluster may not be the one that is joined.
func reuseAdvice(data string) string {
	return AdoptAdvice(data) + "\n" +
		"This may be the last copy of the data. A new node can replace it only if dfs status shows that another node " +
		"leads. To use the directory anyway, stop its node, and move the contents aside, where they still take their " +
		"space: " + advice.MoveContentsAside(data)
}

// TmpfsFlag is the flag of NodeOptions.AllowTmpfs and NewDisk.AllowTmpfs.
const TmpfsFlag = "--allow-tmpfs"

// isInMemory reports whether a directory is on tmpfs or ramfs. It need not exist yet.
func isInMemory(dir string) bool {
	var stat unix.Statfs_t
	for unix.Statfs(dir, &stat) != nil && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return uint32(stat.Type) == unix.TMPFS_MAGIC || uint32(stat.Type) == unix.RAMFS_MAGIC
}

// checkNotInMemory refuses a new data directory in memory.
func checkNotInMemory(data string) error {
	if !isInMemory(data) || hasRun(data) {
		return nil
	}
	return errors.New(errors.KindInvalid, "the data directory %s is in memory, so its files would not survive a reboot: "+
		"give one on a disk with --data; for a trial, dfs init and dfs join take %s", data, TmpfsFlag)
}

// makeDataDir creates the data directory, so that a path that cannot be written is found before a token is used.
func makeDataDir(data string) error {
	err := os.MkdirAll(filepath.Dir(data), 0o755)
	if err == nil {
		err = os.MkdirAll(data, 0o700)
	}
	if err == nil {
		err = unix.Access(data, unix.W_OK)
	}
	if err != nil {
		return errors.New(errors.KindOf(err), "cannot use the data directory %s: %w; give another with --data", data, err)
	}
	return nil
}

// claimData binds a directory that checkUnused has accepted to a node, so that no other setup takes it.
func claimData(data, id string, founder bool) error {
	for _, name := range []string{founderMark, identityFile} {
		if err := os.Remove(filepath.Join(data, name)); err != nil && !os.IsNotExist(err) {
			return err
		}
	}
	if _, err := raftstore.Incarnation(data, blockstore.NodeID(id)); err != nil {
		return err
	}
	if founder {
		if err := durable.WriteFile(data, founderMark, nil); err != nil {
			return err
		}
	}
	return durable.SyncDir(filepath.Dir(data))
}

// holdsNode reports whether data is the directory of node id, and that node has run.
func holdsNode(data, id string) bool {
	node, _, err := raftstore.Identity(data)
	return err == nil && string(node) == id && hasRun(data)
}

func holdsStorageNode(data, id string) bool { return holdsNode(data, id) && node.IsStorageDir(data) }

// isFounder reports whether the data directory is that of the node that dfs init made.
func isFounder(data string) bool { return exists(filepath.Join(data, founderMark)) }

// checkStopped fails if a process has the data directory open.
func checkStopped(data, id string) error {
	lock, err := lockfile.Lock(filepath.Join(data, lockFile), 0o600)
	if errors.Is(err, errors.KindBusy) {
		return errors.New(errors.KindBusy, "node %s is still running on %s, and nothing was changed: stop every node first", id, data)
	} else if err != nil {
		return err
	}
	return lock.Close()
}

// ReturnToOwner gives the files that root has written in a data directory to the directory's owner, so that a node
// without privileges can still open them. It does nothing for other users.
func ReturnToOwner(data string) error {
	var owner unix.Stat_t
	if os.Geteuid() != 0 || !exists(filepath.Join(data, identityFile)) || unix.Stat(data, &owner) != nil || owner.Uid == 0 {
		return nil
	}
	root, err := os.OpenRoot(data)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // it was only read
	return fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := root.Lstat(path)
		if err != nil {
			return err
		}
		// A file with a second link may be one that the owner has linked here from elsewhere.
		if stat, ok := info.Sys().(*syscall.Stat_t); !ok || stat.Uid != 0 || !info.IsDir() && stat.Nlink > 1 {
			return nil
		}
		return root.Lchown(path, int(owner.Uid), int(owner.Gid))
	})
}
