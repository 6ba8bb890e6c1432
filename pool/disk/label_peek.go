package disk

import (
	"path/filepath"

	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/jsonfile"
)

// PeekLabel reads the label of a directory that may be locked, or in use by a node.
func PeekLabel(dir string) (label Label, _ error) {
	content, err := hostfile.ReadSmall(filepath.Join(dir, labelName))
	if err != nil {
		return label, err
	}
	if outer := decodeSentinel(content); outer.ID != 0 {
		return outer, nil
	}
	err = jsonfile.Decode(content, labelMagic, formatVersion, &label)
	return label, err
}

// Subdir is the directory that dfs setup makes for the pool on a disk that has other files.
const Subdir = "pool"

// Within returns the subdirectory of dir if only that is a pool disk, and else dir.
func Within(dir string) string {
	inner := filepath.Join(dir, Subdir)
	if !hostfile.Exists(filepath.Join(dir, labelName)) && hostfile.Exists(filepath.Join(inner, labelName)) {
		return inner
	}
	return dir
}
