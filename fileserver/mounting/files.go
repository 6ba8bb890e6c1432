package mounting

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

const systemStateDir = "/var/lib/dfs"

// DefaultLog returns the log file of a background mount at dir.
func DefaultLog(dir string) string {
	name := FileName(dir, ".log")
	if parent := LogDir(); parent != "" {
		return filepath.Join(parent, name)
	}
	return filepath.Join(os.TempDir(), "dfs-"+name)
}

// LogDir returns the directory of the logs of this user's background mounts, or "" if there is none.
func LogDir() string { return stateDir("/var/log/dfs") }

// sessionFile returns the file in which a mount at dir remembers its session across a crash, or "" if it has none.
func sessionFile(dir string) string {
	if parent := stateDir(systemStateDir); parent != "" {
		return filepath.Join(parent, FileName(dir, ".json"))
	}
	return ""
}

// stateDir returns systemDir for root, a directory below the home directory for users, or "" if neither is writable. The
// root of a user namespace cannot write systemDir, and so counts as a user.
func stateDir(systemDir string) string {
	if os.Geteuid() == 0 && canWrite(systemDir) {
		return systemDir
	}
	if dir := userStateDir(); dir != "" && canWrite(dir) {
		return dir
	}
	return ""
}

// userStateDir returns "" for a user without a home directory.
func userStateDir() string {
	home, err := os.UserHomeDir()
	if err != nil { // mount(8) clears HOME when a user calls it
		account, err := user.Current()
		if err != nil {
			return ""
		}
		home = account.HomeDir
	}
	if _, err := os.Stat(home); err != nil {
		return ""
	}
	return filepath.Join(home, ".local", "state", "dfs")
}

// canWrite reports whether files can be made in dir, after making dir if it is missing.
func canWrite(dir string) bool {
	err := unix.Faccessat(unix.AT_FDCWD, dir, unix.W_OK|unix.X_OK, unix.AT_EACCESS)
	if parent := filepath.Dir(dir); err == unix.ENOENT && parent != dir {
		return canWrite(parent)
	}
	return err == nil
}

// FileName names a file after a mount point, which is an absolute path. No two mount points get the same name.
func FileName(dir, suffix string) string { return "mount" + EscapePath(dir) + suffix }

// escapedMax is the length to which an escaped path is shortened. A file name has at most 255 bytes.
const escapedMax = 200

// EscapePath turns a path into part of a file name, as systemd does: "/" becomes "-", and "-" is escaped. The end of a
// long path is replaced by a hash of the path.
func EscapePath(path string) string {
	name := strings.NewReplacer(`\`, `\x5c`, "-", `\x2d`, "/", "-").Replace(path)
	if len(name) > escapedMax {
		sum := sha256.Sum256([]byte(path))
		name = fmt.Sprintf("%s\\%x", name[:escapedMax-33], sum[:16]) // no clash with an escape, whose second byte is x
	}
	return name
}
