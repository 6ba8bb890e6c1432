package fuse

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOldKernelsMountPlainly(t *testing.T) {
	for release, isNew := range map[string]bool{
		"5.19.0": false, "6.1.0-28-amd64": false, "6.17.13": false, "6.18.0-rc1": true, "7.0": true, "unknown": false,
	} {
		if err := checkSyncReachesBlockDevice(release); (err == nil) != isNew {
			t.Errorf("Linux %s: %v", release, err)
		}
	}
}

func TestSourceLinkStaysInItsDirectory(t *testing.T) {
	for source, isLinked := range map[string]bool{
		"none": true, "box:7470:/a/b": true, "": false, "none:/../../a": false, "none:/a/../b": false,
	} {
		dir := filepath.Join(t.TempDir(), "links")
		must(t, os.Mkdir(dir, 0o700))
		if got := linkBelow(dir, source, os.DevNull); got != isLinked {
			t.Errorf("the source %q is linked: %v", source, got)
		}
	}
}
