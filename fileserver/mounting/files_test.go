package mounting

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestMountFileNames: no two mount points share a file, and the plain ones keep names that people recognise.
func TestMountFileNames(t *testing.T) {
	long := "/" + strings.Repeat("much-too-long/", 40)
	of := map[string]string{}
	for _, dir := range []string{"/", "/-", "/a/b", "/a-b", "/a/-b", "/a-/b", "/a//b-", `/a\x2db`, `/a\b`, "/a%b", "/ü", long + "a", long + "b", long + "a-b", long + "a/b"} {
		name := FileName(dir, ".json")
		if other, taken := of[name]; taken {
			t.Errorf("%s and %s are both %s", dir, other, name)
		}
		of[name] = dir
		if filepath.Base(name) != name || len(name) > 255 {
			t.Errorf("%s: %q is no file name", dir, name)
		}
	}
	for dir, want := range map[string]string{"/mnt/dfs": "mount-mnt-dfs.log", "/mnt/my-files": `mount-mnt-my\x2dfiles.log`, "/": "mount-.log"} {
		if got := FileName(dir, ".log"); got != want {
			t.Errorf("%s: %s, want %s", dir, got, want)
		}
	}
}
