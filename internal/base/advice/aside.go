package advice

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"dfs/internal/base/escape"
)

// ForDamagedFiles follows the mention of files that have lost some of their data.
const ForDamagedFiles = "restore them from a backup, or copy out what is still readable before you remove them"

var asideName = regexp.MustCompile(`^aside-[0-9]+$`)

// IsAside reports whether name is that of a directory that MoveContentsAside makes. A data directory or a pool disk
// that holds nothing else counts as empty.
func IsAside(name string) bool { return asideName.MatchString(name) }

// MoveAside returns a shell command that gives a file of this machine an unused name, such as FILE.old-1.
func MoveAside(file string) string {
	file = absolute(file)
	return "mv -n " + escape.ShellWord(file) + " " + escape.ShellWord(unused(file+".old-"))
}

// MoveContentsAside returns a shell command that moves all that is in a directory of this machine into a new
// subdirectory, such as DIR/aside-1.
//
// The directory itself stays, because it may be a mount point, and has its owner. Nothing leaves the file system, so
// nothing is copied, and an encrypted directory stays encrypted and beside its keys. The move frees no space.
func MoveContentsAside(dir string) string {
	dir = absolute(dir)
	return fmt.Sprintf("mkdir %[2]s && find %[1]s -mindepth 1 -maxdepth 1 ! -name 'aside-*' ! -name lost+found -exec mv -t %[2]s {} +",
		escape.ShellWord(dir+"/"), escape.ShellWord(UnusedAside(dir)))
}

// UnusedAside returns the first of DIR/aside-1, DIR/aside-2 and so on that does not exist.
func UnusedAside(dir string) string { return unused(filepath.Join(dir, "aside-")) }

// absolute makes a path independent of the working directory, and keeps it from looking like a flag.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// unused appends the lowest number with which the path does not exist.
func unused(prefix string) string {
	for n := 1; ; n++ {
		path := fmt.Sprint(prefix, n)
		if _, err := os.Lstat(path); err != nil {
			return path
		}
	}
}
