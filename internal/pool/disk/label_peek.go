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
