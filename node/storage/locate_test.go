package storage

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/expect"
)

func labelledDir(t *testing.T, id slot.DiskID) string {
	dir := t.TempDir()
	label, err := jsonfile.Encode("dfs-disk", 1, disk.Label{ID: id})
	expect.NoError(t, err)
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "label.json"), label, 0o600))
	return dir
}

// Disk 1 is at the old path of disk 2, disk 2 at a new path, and another node's disk at that of disk 3.
func TestLocate(t *testing.T) {
	data, first, second, foreign := t.TempDir(), labelledDir(t, 1), labelledDir(t, 2), labelledDir(t, 9)
	m, err := loadMemory(data)
	expect.NoError(t, err)
	expect.NoError(t, m.remember(record{ID: 3, Path: foreign}, record{ID: 1, Path: t.TempDir()}, record{ID: 2, Path: first}))

	_, err = Locate(data, []string{foreign})
	expect.Error(t, err, errors.KindForeign, "another disk")
	_, err = Locate(data, []string{t.TempDir()})
	expect.Error(t, err, errors.KindForeign, "no label.json")
	_, err = Locate(data, []string{labelledDir(t, 1)})
	expect.Error(t, err, errors.KindExist, "clone")

	want := []Location{{ID: 3, Path: foreign}, {ID: 1, Path: first, Found: true}, {ID: 2, Path: second, Found: true}}
	for _, given := range [][]string{{second, second}, nil} {
		got, err := Locate(data, given)
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("with %v: got %v (%v), want %v", given, got, err, want)
		}
		expect.NoError(t, Relocate(data, got))
	}
}
