package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/tests/support/jsonfuzz"
)

func FuzzMemory(f *testing.F) {
	dir := f.TempDir()
	sample := memoryFile{Disks: []record{{Path: "/a", ID: 7, Cluster: "c"}, {Path: "/b"}}}
	jsonfuzz.Run(f, func(t *testing.T, document []byte) {
		if err := os.WriteFile(filepath.Join(dir, memoryName), document, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Remembered(dir); err != nil && !strings.Contains(err.Error(), memoryName) {
			t.Errorf("the error does not name the file: %v", err)
		}
	}, jsonfuzz.Sample(f, memoryMagic, sample))
}
