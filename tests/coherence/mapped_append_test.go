package coherence

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// testAppendBesideMapping appends to a file whose last page is dirty in a mapping. Before Linux 6.6 the kernel leaves
// that page in the cache, and its write-back must not erase the append.
func testAppendBesideMapping(t *testing.T, dirs []string) {
	path := filepath.Join(dirs[0], "f")
	must(t, os.WriteFile(path, []byte("old"), 0o666))
	appending := openUntilEnd(t, path, unix.O_WRONLY|unix.O_APPEND)
	mapping := mapUntilEnd(t, openUntilEnd(t, path, unix.O_RDWR), unix.PROT_READ|unix.PROT_WRITE)
	copy(mapping, "new")
	must(t, pwrite(appending, " appended", 0))

	const want = "new appended"
	if got := string(mapping[:len(want)]); got != want {
		t.Errorf("the mapping shows %q, want %q", got, want)
	}
	must(t, unix.Msync(mapping, unix.MS_SYNC))
	if got, err := os.ReadFile(filepath.Join(dirs[1], "f")); err != nil || string(got) != want {
		t.Errorf("another mount reads %q (%v), want %q", got, err, want)
	}
}
