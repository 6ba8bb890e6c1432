package systemd

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"dfs/internal/auth/vault"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/subdir"
)

// The node's unit, its user and its directories.
const (
	Unit           = "dfs.service"
	User           = "dfs"
	ConfigDir      = "/etc/dfs"
	CredentialsDir = ConfigDir + "/credentials" // the only part of ConfigDir that the node may write
	// DataDir is the default data directory. Its parent is root's, because mounts keep their session files there.
	DataDir = "/var/lib/dfs/node"
)

// dataDropIn lets a data directory other than DataDir through the unit's sandbox.
const dataDropIn = "/etc/systemd/system/" + Unit + ".d/data.conf"

// Installed reports whether systemd runs this machine and has the node's unit.
func Installed() bool { return HasUnit(context.Background(), Unit) }

// HasUnit reports whether systemd runs this machine and has a unit.
func HasUnit(ctx context.Context, name string) bool {
	return booted() && run(ctx, "systemctl", "cat", name) == nil
}

// IsActive reports whether a unit has started.
func IsActive(ctx context.Context, name string) bool {
	return run(ctx, "systemctl", "is-active", name) == nil
}

// IsEnabled reports whether a unit starts at boot.
func IsEnabled(ctx context.Context, name string) bool {
	return run(ctx, "systemctl", "is-enabled", name) == nil
}

func booted() bool { return hostfile.Exists("/run/systemd/system") }

// CheckDataDir reports whether the service can use dir, an absolute path, as its data directory. AdoptNode changes the
// owner of all that is in dir, so dir must be missing, empty or a node's.
func CheckDataDir(dir string) error {
	if !fitsUnitFile(dir) {
		return errors.New(errors.KindInvalid, "systemd cannot use the data directory %q: give an absolute path without "+
			"quotes, colons or backslashes, such as /srv/dfs", dir)
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !os.IsNotExist(err) {
		return errors.New(errors.KindOf(err), "the data directory: %w", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "node.json")); err == nil {
		return nil
	}
	for _, entry := range entries {
		if entry.Name() != "lost+found" && !vault.IsOwn(entry.Name()) && !advice.IsAside(entry.Name()) {
			return errors.New(errors.KindExist, "the data directory %s holds other files, such as %q: give the node a "+
				"directory of its own, such as %s", dir, entry.Name(), subdir.Store.In(dir))
		}
	}
	return nil
}

// fitsUnitFile reports whether a unit file can express dir in both RequiresMountsFor and BindPaths.
func fitsUnitFile(dir string) bool {
	unusable := func(r rune) bool { return unicode.IsControl(r) || strings.ContainsRune(`"'\:`, r) }
	return filepath.IsAbs(dir) && utf8.ValidString(dir) && !strings.ContainsFunc(dir, unusable)
}

// AdoptNode prepares the machine to run the node in ConfigDir as a service. It creates the user if necessary, gives
// that user the credentials and the data, and lets dataDir through the sandbox. It needs root, and may be repeated.
func AdoptNode(ctx context.Context, dataDir string) error {
	if err := CheckDataDir(dataDir); err != nil {
		return err
	}
	uid, gid, err := serviceUser(ctx, User)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(dataDir), 0o755); err != nil {
		return errors.New(errors.KindOf(err), "the data directory: %w", err)
	}
	// A mount that came first has made this directory private.
	if err := os.Chmod(filepath.Dir(DataDir), 0o755); err != nil && !os.IsNotExist(err) {
		return errors.New(errors.KindOf(err), "the data directory: %w", err)
	}
	for _, dir := range []string{CredentialsDir, dataDir} {
		if err := giveTree(dir, uid, gid); err != nil {
			return errors.New(errors.KindOf(err), "cannot give %s to the user %s: %w", dir, User, err)
		}
	}
	if err := writeDataDropIn(dataDropIn, dataDir); err != nil {
		return errors.New(errors.KindOf(err), "cannot write %s: %w", dataDropIn, err)
	}
	return run(ctx, "systemctl", "daemon-reload")
}

// GiveDataDir makes the node's user the owner of dir and of all that is in it.
func GiveDataDir(ctx context.Context, dir string) error {
	uid, gid, err := serviceUser(ctx, User)
	if err != nil {
		return err
	}
	return giveTree(dir, uid, gid)
}

// StartNode enables the node's unit and starts or restarts it. It returns when the node is ready.
func StartNode(ctx context.Context) error {
	if err := run(ctx, "systemctl", "enable", Unit); err != nil {
		return err
	}
	if run(ctx, "systemctl", "restart", Unit) == nil {
		return nil
	}
	return startFailure(ctx, Unit)
}

// StopNode returns when the node's unit has stopped.
func StopNode(ctx context.Context) error { return run(ctx, "systemctl", "stop", Unit) }

func startFailure(ctx context.Context, unit string) error {
	// Without a journal the advice below still stands.
	tail, _ := exec.CommandContext(ctx, "journalctl", "--unit", unit, "--lines", "8", "--output", "cat").Output()
	return errors.New(errors.KindIO, "%s did not start; see `systemctl status %[1]s`. Its log ends with:\n%s",
		unit, strings.TrimSpace(string(tail)))
}

func run(ctx context.Context, words ...string) error {
	out, err := exec.CommandContext(ctx, words[0], words[1:]...).CombinedOutput()
	if err != nil {
		return errors.New(errors.KindIO, "%s: %w: %s", strings.Join(words, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// serviceUser returns the ids of a unit's user. The package creates the user, but `make install` does not.
func serviceUser(ctx context.Context, name string) (uid, gid int, err error) {
	account, err := user.Lookup(name)
	if err != nil {
		if err := run(ctx, "systemd-sysusers", "dfs.conf"); err != nil {
			return 0, 0, err
		}
		account, err = user.Lookup(name)
	}
	if err == nil {
		uid, err = strconv.Atoi(account.Uid)
	}
	if err == nil {
		gid, err = strconv.Atoi(account.Gid)
	}
	if err != nil {
		return 0, 0, errors.New(errors.KindNotExist, "the service needs the local user %s: %w", name, err)
	}
	return uid, gid, nil
}

// giveTree makes dir if it is missing, closes it to other users, and changes the owner of all that is in it. No
// symbolic link inside dir can lead it outside.
func giveTree(dir string, uid, gid int) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	if err := root.Chmod(".", 0o700); err != nil {
		return err
	}
	if err := fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(path, uid, gid)
	}); err != nil {
		return err
	}
	return syncFileSystem(root)
}

// syncFileSystem makes new owners durable. After a power cut, the service would otherwise start without its directories.
func syncFileSystem(root *os.Root) error {
	dir, err := root.Open(".")
	if err != nil {
		return err
	}
	return cmp.Or(os.NewSyscallError("syncfs", unix.Syncfs(int(dir.Fd()))), dir.Close())
}

// writeDataDropIn writes the drop-in for dataDir to file, or removes file if dataDir needs none.
func writeDataDropIn(file, dataDir string) error {
	if filepath.Clean(dataDir) == DataDir {
		if err := os.Remove(file); !os.IsNotExist(err) {
			return err
		}
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	quoted := `"` + strings.ReplaceAll(dataDir, "%", "%%") + `"`
	text := "# Written by dfs: the node's data directory.\n" +
		"[Unit]\nRequiresMountsFor=" + quoted + "\n\n[Service]\nBindPaths=" + quoted + "\n"
	if err := durable.WriteFile(filepath.Dir(file), filepath.Base(file), []byte(text)); err != nil {
		return err
	}
	return os.Chmod(file, 0o644)
}
