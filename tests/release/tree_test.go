package release

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
)

// pattern returns bytes that compress well, although no two sectors of any two files are equal.
func pattern(name string, size int) []byte {
	var b []byte
	for len(b) < size {
		b = fmt.Appendf(b, "%-511s\n", fmt.Sprint(name, " at ", len(b)))
	}
	return b[:size]
}

// writeAt creates the file if it is missing, and never truncates it.
func writeAt(t *testing.T, path string, data []byte, offset int64) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	must(t, err)
	_, err = f.WriteAt(data, offset)
	must(t, err)
	must(t, f.Close())
}

// largeFiles has the size of each file of writeLargeFiles.
var largeFiles = map[string]int{"large": 3<<20 + 17, "truncated": 300_000, "removed": 200_000}

// writeLargeFiles writes enough for a checkpoint every MiB to happen and to truncate the log.
func writeLargeFiles(t *testing.T, dir string) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(largeFiles)) {
		must(t, os.WriteFile(filepath.Join(dir, name), pattern(name, largeFiles[name]), 0o644))
	}
}

// writeSmallChanges follows writeLargeFiles. It adds every kind of inode and changes what is there.
func writeSmallChanges(t *testing.T, dir string) {
	t.Helper()
	at := func(name string) string { return filepath.Join(dir, name) }
	must(t, os.MkdirAll(at("dir/sub"), 0o755))
	for _, size := range []int{0, 1, 100, 4096, 4097, 70_000} {
		name := fmt.Sprint("dir/size-", size)
		must(t, os.WriteFile(at(name), pattern(name, size), 0o644))
	}
	for i := range 40 { // more than one page of entries
		must(t, os.WriteFile(at(fmt.Sprintf("dir/sub/%02d-%s", i, strings.Repeat("n", 120))), nil, 0o644))
	}
	writeAt(t, at("large"), pattern("later large", 5000), 1<<20-100)
	writeAt(t, at("sparse"), pattern("later sparse", 5000), 9<<20)
	must(t, os.Truncate(at("truncated"), 12_345))
	must(t, os.Remove(at("removed")))
	must(t, os.Rename(at("dir/size-100"), at("renamed ü")))
	must(t, os.Link(at("dir/size-4097"), at("link")))
	must(t, os.Symlink("dir/size-1", at("symlink")))
	must(t, os.Symlink(strings.Repeat("long/", 200), at("long symlink")))
	must(t, unix.Mkfifo(at("fifo"), 0o644))
	must(t, unix.Setxattr(at("link"), "user.small", []byte("value"), 0))
	must(t, unix.Setxattr(at("dir"), "user.large", pattern("xattr", 2000), 0))
	modified := unix.NsecToTimespec(time.Date(2020, 2, 3, 4, 5, 6, 789, time.UTC).UnixNano())
	walk(t, dir, func(path string, info fs.FileInfo) {
		must(t, unix.UtimesNanoAt(unix.AT_FDCWD, path, []unix.Timespec{modified, modified}, unix.AT_SYMLINK_NOFOLLOW))
		if info.Mode()&fs.ModeSymlink == 0 {
			must(t, os.Chmod(path, 0o750)) // whatever the umask is
		}
	})
	must(t, os.Chown(at("link"), 1234, 5678))
	must(t, unix.Chmod(at("dir/sub"), 0o3775))
}

// walk visits everything below dir.
func walk(t *testing.T, dir string, visit func(path string, info fs.FileInfo)) {
	t.Helper()
	must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && path != dir {
			visit(path, info)
		}
		return err
	}))
}

// treeFacts describes everything below dir: attributes, extended attributes, and the hash of the contents.
func treeFacts(t *testing.T, dir string) (facts []string) {
	t.Helper()
	walk(t, dir, func(path string, info fs.FileInfo) {
		var st unix.Stat_t
		must(t, unix.Lstat(path, &st))
		fact := fmt.Sprintf("%s: %v %d:%d mtime=%d", strings.TrimPrefix(path, dir), info.Mode(), st.Uid, st.Gid, st.Mtim.Nano())
		switch {
		case info.Mode().IsRegular():
			sum, err := harness.HashFile(path)
			must(t, err)
			fact += fmt.Sprintf(" links=%d size=%d sha256=%s", st.Nlink, st.Size, sum)
		case info.Mode()&fs.ModeSymlink != 0:
			target, err := os.Readlink(path)
			must(t, err)
			fact += " target=" + digest([]byte(target))
		}
		facts = append(facts, fact+xattrText(t, path))
	})
	slices.Sort(facts)
	return facts
}

func digest(b []byte) string { return fmt.Sprintf("%.8x", sha256.Sum256(b)) }

func xattrText(t *testing.T, path string) (text string) {
	t.Helper()
	buffer := make([]byte, 4096)
	n, err := unix.Llistxattr(path, buffer)
	must(t, err)
	for _, name := range slices.Sorted(strings.SplitSeq(string(buffer[:n]), "\x00")) {
		if strings.HasPrefix(name, "user.") {
			n, err := unix.Lgetxattr(path, name, buffer)
			must(t, err)
			text += " " + name + "=" + digest(buffer[:n])
		}
	}
	return text
}

// expectedTree is the description of the tree, recorded on a local file system.
func expectedTree(t *testing.T) []string {
	t.Helper()
	return recorded(t, "tree.txt", func() []string {
		dir := t.TempDir()
		writeLargeFiles(t, dir)
		writeSmallChanges(t, dir)
		return treeFacts(t, dir)
	})
}

func checkTree(t *testing.T, expected []string, dir string) {
	t.Helper()
	found := treeFacts(t, dir)
	checkKept(t, expected, found)
	if len(found) != len(expected) {
		t.Errorf("the tree has %d entries, want %d", len(found), len(expected))
	}
}

// checkFile reads a file and compares its contents.
func checkFile(t *testing.T, path string, want []byte) {
	t.Helper()
	got, err := os.ReadFile(path)
	must(t, err)
	if !bytes.Equal(got, want) {
		t.Fatalf("%s has %d bytes (%s), want %d bytes (%s)", path, len(got), digest(got), len(want), digest(want))
	}
}
