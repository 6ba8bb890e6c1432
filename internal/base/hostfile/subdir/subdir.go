// Package subdir names the directories that dfs keeps on a disk beside other files. The names are hidden, so that
// rm -r DISK/* spares the data of dfs.
//
// Settings, backup jobs and a node's list of disks may have a visible name, such as DISK/pool. Hide renames such a
// directory, and leaves a symbolic link:
//
//	DISK/.dfs-pool/
//	DISK/pool -> .dfs-pool
//
// No stored path changes. Follow finds the directory without the link, which the star removes.
package subdir

import (
	"os"
	"path/filepath"
	"slices"
)

// Kind is what a directory holds.
type Kind struct {
	Name    string
	visible []string
}

// VisibleBackup is the repository on a disk that has nothing else.
const VisibleBackup = "dfs-backup"

// The kinds.
var (
	Pool   = Kind{".dfs-pool", []string{"pool", "dfs-pool"}}
	Store  = Kind{".dfs-store", []string{"dfs", "node"}}
	Backup = Kind{".dfs-backup", []string{VisibleBackup}}
)

// In returns the hidden directory on a disk.
func (k Kind) In(disk string) string { return filepath.Join(disk, k.Name) }

// Names returns the hidden name, and then the visible ones.
func (k Kind) Names() []string { return append([]string{k.Name}, k.visible...) }

// Places returns the paths at which a disk may have the directory, beginning with the disk itself.
func (k Kind) Places(disk string) []string {
	paths := []string{disk}
	for _, name := range k.Names() {
		paths = append(paths, filepath.Join(disk, name))
	}
	return paths
}

// hiddenFor returns "" unless path has a visible name.
func (k Kind) hiddenFor(path string) string {
	if path = filepath.Clean(path); slices.Contains(k.visible, filepath.Base(path)) {
		return k.In(filepath.Dir(path))
	}
	return ""
}

// Follow returns the hidden directory if that has taken the place of path, and else path. It may wait for the disk.
func (k Kind) Follow(path string) string {
	hidden := k.hiddenFor(path)
	if hidden == "" {
		return path
	}
	target, err := os.Readlink(filepath.Clean(path))
	if target == k.Name || os.IsNotExist(err) && isDir(hidden) {
		return hidden
	}
	return path
}

func isDir(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}
