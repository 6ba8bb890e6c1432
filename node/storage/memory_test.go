package storage

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"

	"dfs/internal/base/errors"
	"dfs/tests/support/golden"
)

func TestMemoryGolden(t *testing.T) {
	m, err := loadMemory(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(m.dir, memoryName)
	saveErr := cmp.Or(m.remember(record{Path: "/old", ID: 7, Cluster: "c"}),
		m.remember(record{Path: "/new", ID: 7, Cluster: "c"}))
	b, err := os.ReadFile(path)
	if err := cmp.Or(saveErr, err, os.Truncate(path, int64(len(b)/2))); err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "disks-json-v1.hex", b)
	if _, err := Remembered(m.dir); !errors.Is(err, errors.KindCorrupt) {
		t.Errorf("a truncated file gives %v", err)
	}
}
