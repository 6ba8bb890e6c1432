package advice

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

const awkward = "-it's a $(disk) *"

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func paste(t *testing.T, command string) {
	t.Helper()
	shell := exec.Command("sh", "-c", command)
	shell.Dir = t.TempDir()
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

func wantFiles(t *testing.T, dir string, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, path))
		got[path] = string(content)
		return err
	})
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("the files are %v (%v), want %v", got, err, want)
	}
}

func TestMovingAFileAsideTwiceKeepsBoth(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, content := range []string{"first", "second"} {
		write(t, awkward, content)
		paste(t, MoveAside(awkward))
	}
	wantFiles(t, ".", map[string]string{awkward + ".old-1": "first", awkward + ".old-2": "second"})
}

func TestMovingContentsAsideTwiceKeepsBoth(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "disk/lost+found/#12", "found")
	if err := os.Symlink("disk", awkward); err != nil {
		t.Fatal(err)
	}
	for _, content := range []string{"first", "second"} {
		write(t, "disk/wraps/recovery", content)
		write(t, "disk/.hidden", content)
		paste(t, MoveContentsAside(awkward))
	}
	wantFiles(t, "disk", map[string]string{"lost+found/#12": "found",
		"aside-1/wraps/recovery": "first", "aside-1/.hidden": "first",
		"aside-2/wraps/recovery": "second", "aside-2/.hidden": "second"})
	if !IsAside("aside-2") || IsAside("aside-notes") {
		t.Error("IsAside does not match just the directories that the command makes")
	}
}
