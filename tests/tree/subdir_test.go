package tree

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestSubdirectory(t *testing.T) {
	c := startCluster(t)
	whole := c.Mount()
	for kind, flags := range kinds {
		must(t, os.MkdirAll(whole.Path(kind, "sub"), 0o755))
		sub := c.Mount(append(flags, "--subdir", "/"+kind+"/sub")...)

		// Each step first fills the kernel's caches of the mount's root, then changes that directory elsewhere.
		for i := range 3 {
			name, mode := fmt.Sprint("f", i), os.FileMode(0o750+i)
			_, err := os.Stat(sub.Path(name))
			wantError(t, kind+": a missing name", err, os.ErrNotExist)
			write(t, whole.Path(kind, "sub", name), name)
			wantContent(t, sub.Path(name), name)
			must(t, os.Remove(whole.Path(kind, "sub", name)))
			wantNames(t, sub.Dir)
			_, err = os.Stat(sub.Dir)
			must(t, err)
			must(t, os.Chmod(whole.Path(kind, "sub"), mode))
			if info, err := os.Stat(sub.Dir); err != nil || info.Mode().Perm() != mode {
				t.Errorf("%s: after a chmod to %v the root is %v, %v", kind, mode, info, err)
			}
		}

		must(t, os.Mkdir(sub.Path("d"), 0o755))
		write(t, sub.Path("d", "g"), "made here")
		must(t, os.Rename(sub.Path("d", "g"), sub.Path("g")))
		must(t, os.Rename(whole.Path(kind, "sub"), whole.Path(kind, "moved")))
		wantContent(t, whole.Path(kind, "moved", "g"), "made here")
		wantNames(t, sub.Dir, "d", "g")

		must(t, os.RemoveAll(whole.Path(kind, "moved")))
		if err := os.WriteFile(sub.Path("late"), nil, 0o644); err == nil {
			t.Errorf("%s: a file was made in a removed directory", kind)
		}
		sub.Unmount()
	}

	write(t, whole.Path("file"), "")
	must(t, os.Symlink("full", whole.Path("link")))
	for source, message := range map[string]string{
		":/full/missing": `no directory "/full/missing"`, ":/file": `"/file" is not a directory`, ":/link/x": "symbolic link",
		":/.dfs/snapshots/s": "only inside a mount",
	} {
		dir := t.TempDir()
		out, err := c.TryBoth("mount", "--log", t.TempDir()+"/log", c.Addresses()+source, dir)
		if err == nil {
			must(t, syscall.Unmount(dir, syscall.MNT_DETACH))
		}
		if !strings.Contains(out, message) {
			t.Errorf("mounting %s: %v: %s", source, err, out)
		}
	}
}
