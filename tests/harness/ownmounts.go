package harness

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
)

// MainInOwnNetworkAndMounts is MainInOwnNetwork in a private mount namespace, so tests may mount over system paths.
//
// A package needs this function if it creates mount namespaces, or remounts disks. A new namespace inherits all mounts,
// and keeps their file systems mounted. A test that then remounts a failed disk gets the failed file system back.
func MainInOwnNetworkAndMounts(m *testing.M) {
	hasNewNamespace := os.Getenv(ownNetworkVar) != "" && os.Getenv(launcherVariable) == ""
	if hasNewNamespace {
		if err := releaseInheritedMounts(); err != nil {
			fmt.Fprintln(os.Stderr, "the mounts of these tests:", err)
			os.Exit(1)
		}
	}
	mainInNamespaces(m, syscall.CLONE_NEWNS)
}

// releaseInheritedMounts detaches this namespace's copies of other tests' mounts.
func releaseInheritedMounts() error {
	own, err := os.Readlink("/proc/self/ns/mnt")
	if err != nil {
		return err
	}
	if parent, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", os.Getppid())); err != nil || parent == own {
		return fmt.Errorf("the process has no mount namespace of its own: unset %s", ownNetworkVar)
	}
	table, err := os.ReadFile("/proc/self/mounts")
	for line := range strings.Lines(string(table)) {
		fields := strings.Split(line, " ")
		dir, kind := strings.ReplaceAll(fields[1], `\040`, " "), fields[2]
		if strings.HasSuffix(kind, ".dfs") || strings.HasPrefix(dir, os.TempDir()+"/Test") {
			_ = syscall.Unmount(dir, syscall.MNT_DETACH) // the mount may have gone with its parent
		}
	}
	return err
}

// Mounted reports whether something is mounted at dir.
func Mounted(dir string) bool {
	table, err := os.ReadFile("/proc/self/mountinfo")
	return err == nil && strings.Contains(string(table), " "+dir+" ")
}
