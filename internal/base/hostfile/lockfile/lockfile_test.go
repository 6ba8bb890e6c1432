package lockfile

import (
	"os"
	"path/filepath"
	"testing"

	"dfs/internal/base/errors"
)

func TestLockExcludesUntilClosed(t *testing.T) {
	dir := t.TempDir()
	for name, lock := range map[string]func() (*os.File, error){
		"file":      func() (*os.File, error) { return Lock(filepath.Join(dir, "lock"), 0o600) },
		"directory": func() (*os.File, error) { return LockDir(dir) },
	} {
		for range 2 {
			held, err := lock()
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if _, err := lock(); !errors.Is(err, errors.KindBusy) {
				t.Errorf("%s: the second lock gives %v, want KindBusy", name, err)
			}
			if err := held.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestOpenErrorKeepsItsKind(t *testing.T) {
	if _, err := Lock(filepath.Join(t.TempDir(), "none", "lock"), 0o600); !errors.Is(err, errors.KindNotExist) {
		t.Errorf("%v, want KindNotExist", err)
	}
}

func TestShareExcludesOnlyExclusiveLocks(t *testing.T) {
	dir := t.TempDir()
	var shared []*os.File
	for range 2 {
		f, err := Share(dir)
		if err != nil {
			t.Fatal(err)
		}
		shared = append(shared, f)
	}
	for _, f := range shared {
		if _, err := LockDir(dir); !errors.Is(err, errors.KindBusy) {
			t.Errorf("a lock beside a shared one gives %v, want KindBusy", err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
