package durable

import (
	"os"
	"path/filepath"
	"testing"
)

// TestWriteFile: what a crash left half written is no hindrance, and a file that cannot be written leaves the old one.
func TestWriteFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "x")
	if err := os.WriteFile(path+".tmp", []byte("half of something long"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"old", "new"} {
		if err := WriteFile(dir, "x", []byte(text)); err != nil {
			t.Fatal(err)
		}
		if b, err := os.ReadFile(path); err != nil || string(b) != text {
			t.Fatalf("%q, %v, want %q", b, err, text)
		}
	}
	if err := os.Mkdir(path+".tmp", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := WriteFile(dir, "x", []byte("never")); err == nil {
		t.Error("it was written through a directory")
	}
	if b, _ := os.ReadFile(path); string(b) != "new" {
		t.Errorf("a write that failed left %q", b)
	}
	if err := SyncDir(filepath.Join(dir, "missing")); !os.IsNotExist(err) {
		t.Errorf("a missing directory: %v", err)
	}
}
