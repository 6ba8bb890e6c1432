package mounting

import (
	"os"
	"path/filepath"
	"testing"
)

// TestMountPoint: a mount point is named as the kernel's mount table has it, however it is reached.
func TestMountPoint(t *testing.T) {
	top, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(top+"/real/mnt", 0o755); err != nil {
		t.Fatal(err)
	}
	for name, to := range map[string]string{"link": "real", "real/here": "./mnt", "up": "real/../real", "abs": top + "/link/mnt", "loop": "loop"} {
		if err := os.Symlink(to, filepath.Join(top, name)); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(top + "/link") // which leaves the link's name in $PWD
	for dir, want := range map[string]string{
		"mnt": "/real/mnt", ".": "/real", top + "/link/here/": "/real/mnt", top + "/up/mnt": "/real/mnt", top + "/abs": "/real/mnt", "../abs": "/real/mnt",
		"new/one": "/real/new/one", top + "/loop": "/loop",
	} {
		if got, err := ResolvePoint(dir); got != top+want || err != nil {
			t.Errorf("%s: %s %v, want %s", dir, got, err, top+want)
		}
	}
	if got, err := ResolvePoint("/"); got != "/" || err != nil {
		t.Errorf("/: %s %v", got, err)
	}
}

func TestFailedMountHasAName(t *testing.T) {
	for source, want := range map[string]string{"none": "/mnt/dfs", "none:/a": "/mnt/dfs", ":/a": "/mnt/dfs", "none:1": "none:1"} {
		err := Config{Source: source, Dir: "/mnt/dfs"}.explain(t.Context(), os.ErrPermission)
		if err.Error() != "cannot mount "+want+": permission denied" {
			t.Errorf("%s: %v, want the name %s", source, err, want)
		}
	}
}
