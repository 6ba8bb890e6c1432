package disk

import (
	"path/filepath"

	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/base/hostfile/subdir"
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

// Within returns the pool disk that dir is or has as a subdirectory, and else dir.
func Within(dir string) string {
	for _, path := range subdir.Pool.Places(subdir.Pool.Follow(dir)) {
		if hostfile.Exists(filepath.Join(path, labelName)) {
			return path
		}
	}
	return dir
}
