package harness

import (
	"bytes"
	stderrors "errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/machine"
)

// Image is the path of a file with an ext4, which is the disk of a Machine.
type Image string

// NewImage makes an image of that size ("1G"), with features for mkfs.ext4 such as "encrypt" or "^encrypt".
func NewImage(t testing.TB, size, features string) Image {
	t.Helper()
	machine.Need(t, machine.LoopDevices)
	path := filepath.Join(t.TempDir(), "image")
	mkfs := exec.Command("mkfs.ext4", "-q", "-b", "4096", "-m", "0", "-O", features, "-E", "lazy_journal_init", path, size)
	if out, err := mkfs.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", mkfs, err, out)
	}
	return Image(path)
}

// waitDetached waits for the end of the image's loop device. Until then, a new mount would get the old file system
// back, with its keys.
func (i Image) waitDetached(t testing.TB) {
	t.Helper()
	Eventually(t, startWait, "the end of the loop device of "+string(i), func() bool {
		names, _ := filepath.Glob("/sys/block/loop*/loop/backing_file") // the pattern is valid
		return !slices.ContainsFunc(names, func(name string) bool {
			backing, _ := os.ReadFile(name) // the device may just have gone
			return strings.TrimSpace(string(backing)) == string(i)
		})
	})
}

// Bytes returns the raw contents of the image without its holes.
func (i Image) Bytes(t testing.TB) []byte {
	t.Helper()
	content, err := ReadSparse(string(i))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// ReadSparse is os.ReadFile that leaves out the holes.
func ReadSparse(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	var extents [][]byte
	for end := int64(0); ; {
		start, err := f.Seek(end, unix.SEEK_DATA)
		if stderrors.Is(err, unix.ENXIO) {
			return bytes.Join(extents, nil), nil
		}
		if err != nil {
			return nil, err
		}
		if end, err = f.Seek(start, unix.SEEK_HOLE); err != nil {
			return nil, err
		}
		extent := make([]byte, end-start)
		if _, err := f.ReadAt(extent, start); err != nil {
			return nil, err
		}
		extents = append(extents, extent)
	}
}
