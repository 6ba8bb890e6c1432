package repo

import (
	"os"
	"path/filepath"
	"testing"

	"dfs/internal/base/errors"
)

func TestCheckAlone(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"config", "config.2", fillerName, "packs", "locks", "lost+found", ".Trash", "photos"} {
		if err := CheckAlone(dir); err != nil {
			t.Fatal(err)
		}
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := CheckAlone(dir); !errors.Is(err, errors.KindNotEmpty) {
		t.Fatalf("a directory with photos: %v", err)
	}
}
