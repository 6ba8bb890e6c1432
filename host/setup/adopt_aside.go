package setup

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"dfs/internal/base/advice"
	"dfs/internal/base/hostfile/durable"
	"dfs/node/storage"
)

// asideDraft is the directory that takes an old store, until it has all of it. No node starts beside it.
const asideDraft = "aside.tmp"

func isMovingAside(data string) bool { return exists(filepath.Join(data, asideDraft)) }

// moveStoreAside moves the contents of a data directory, or their rest, into a new subdirectory, and returns that. It
// leaves the adoptingMark, so that no node starts in between.
func moveStoreAside(data string, disks []storage.Location) (aside string, _ error) {
	draft := filepath.Join(data, asideDraft)
	if err := cmp.Or(os.MkdirAll(draft, 0o700), durable.SyncDir(data)); err != nil {
		return "", err
	}
	entries, err := os.ReadDir(data)
	if err != nil {
		return "", err
	}
	for _, entry := range entries {
		name := entry.Name()
		path := filepath.Join(data, name)
		liesBelow := func(d storage.Location) bool {
			return strings.HasPrefix(existingPart(d.Path)+"/", existingPart(path)+"/")
		}
		stays := name == asideDraft || name == adoptingMark || name == "lost+found" || advice.IsAside(name)
		if stays || slices.ContainsFunc(disks, liesBelow) {
			continue
		}
		if err := os.Rename(path, filepath.Join(draft, name)); err != nil {
			return "", err
		}
	}
	if err := cmp.Or(durable.SyncDir(draft), durable.SyncDir(data)); err != nil {
		return "", err
	}
	if err := markAdopting(data); err != nil {
		return "", err
	}
	aside = advice.UnusedAside(data)
	return aside, cmp.Or(os.Rename(draft, aside), durable.SyncDir(data))
}

func markAdopting(data string) error {
	return cmp.Or(os.WriteFile(filepath.Join(data, adoptingMark), nil, 0o600), durable.SyncDir(data))
}
