package coherence

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
)

// A kernel does some things by the size that it last heard of, without asking. None may cost what another mount has added since.

const (
	oldPart   = "old part, "
	addedPart = "added part"
)

// grownElsewhere opens a new file with oldPart on the first mount, and has the second add addedPart, durably. It returns the descriptor, and the path on the second.
func grownElsewhere(t *testing.T, dirs []string, flags int) (fd int, there string) {
	t.Helper()
	here, there := filepath.Join(dirs[0], fmt.Sprint(flags)), filepath.Join(dirs[1], fmt.Sprint(flags))
	must(t, os.WriteFile(here, []byte(oldPart), 0o644))
	fd, err := unix.Open(here, unix.O_RDWR|unix.O_CLOEXEC|flags, 0)
	must(t, err)
	must(t, withFile(there, unix.O_WRONLY|unix.O_SYNC, func(fd int) error { return pwrite(fd, addedPart, int64(len(oldPart))) }))
	return fd, there
}

func wantContent(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want {
		t.Errorf("%s holds %q, %v; want %q", path, got, err, want)
	}
}

// testUnreadableMemory: after a write past the page cache from memory that cannot be read, the kernel truncates the file, though it has sent no write.
func testUnreadableMemory(t *testing.T, dirs []string) {
	unreadable, async := harness.Aligned(4096), harness.NewAIO(t)
	must(t, unix.Mprotect(unreadable, unix.PROT_NONE))
	for flags, write := range map[int]func(fd int) error{
		unix.O_DIRECT: func(fd int) error { _, err := unix.Pwrite(fd, unreadable, 4096); return err },
		unix.O_APPEND: func(fd int) error { _, err := async.Write(fd, unreadable, 0); return err },
	} {
		fd, there := grownElsewhere(t, dirs, flags)
		defer unix.Close(fd)
		if write(fd) == nil {
			t.Errorf("%#x: the write succeeds", flags)
		}
		wantContent(t, there, oldPart+addedPart)
		must(t, unix.Ftruncate(fd, int64(len(oldPart))))
		wantContent(t, there, oldPart)
	}
}

// testMappedEnd: since Linux 6.17 the write-back of a page zeroes what it has behind the end of the file, and the next one may write those zeros.
func testMappedEnd(t *testing.T, dirs []string) {
	fd, there := grownElsewhere(t, dirs, 0)
	defer unix.Close(fd)
	page, err := unix.Mmap(fd, 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	must(t, err)
	defer func() { must(t, unix.Munmap(page)) }()
	page[0] = 'O'
	must(t, unix.Msync(page, unix.MS_SYNC))
	page[1] = 'L'
	must(t, unix.Fstat(fd, new(unix.Stat_t)))
	must(t, unix.Msync(page, unix.MS_SYNC))
	wantContent(t, there, "OL"+oldPart[2:]+addedPart)
}

// attrCall is a call whose reply brings the kernel a size, or makes it compute one. It leaves a file of the given size
// as it is.
type attrCall struct {
	name string
	do   func(fd int, size int64) error
}

var attrCalls = []attrCall{
	{"fchmod", func(fd int, _ int64) error { return unix.Fchmod(fd, 0o644) }},
	{"futimens", func(fd int, _ int64) error { return unix.Futimes(fd, nil) }},
	{"fchown", func(fd int, _ int64) error { return unix.Fchown(fd, os.Getuid(), os.Getgid()) }},
	{"fallocate", func(fd int, size int64) error { return unix.Fallocate(fd, 0, size-1, 1) }},
	{"fstat", func(fd int, _ int64) error { return unix.Fstat(fd, new(unix.Stat_t)) }},
}

// growingCalls extend the file to the given size.
var growingCalls = []attrCall{
	{"growing ftruncate", unix.Ftruncate},
	{"growing fallocate", func(fd int, size int64) error { return unix.Fallocate(fd, 0, 0, size) }},
	{"write beyond the end", func(fd int, size int64) error { return pwrite(fd, "\x00", size-1) }},
}

// testCallsAfterGrowth: a page holds bytes that another mount has added. No call may turn them into zeros, as current
// kernels do from their own old size on.
func testCallsAfterGrowth(t *testing.T, dirs []string) {
	for padding, calls := range map[int][]attrCall{0: attrCalls, 10: growingCalls} {
		for _, call := range calls {
			t.Run(call.name, func(t *testing.T) { testCallAfterGrowth(t, dirs, call, padding) })
		}
	}
}

func testCallAfterGrowth(t *testing.T, dirs []string, call attrCall, padding int) {
	fd, there := grownElsewhere(t, dirs, 0)
	defer func() { must(t, errors.Join(unix.Close(fd), os.Remove(there))) }()
	page, err := unix.Mmap(fd, 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	must(t, err)
	defer func() { must(t, unix.Munmap(page)) }()
	want := "O" + oldPart[1:] + addedPart + strings.Repeat("\x00", padding)

	page[0] = 'O'
	must(t, call.do(fd, int64(len(want))))
	if got := string(page[:len(want)]); got != want {
		t.Errorf("the mapping shows %q, want %q", got, want)
	}
	if got, err := sent(fd, 0); string(got) != want {
		t.Errorf("sendfile sends %q, %v; want %q", got, err, want)
	}
	must(t, unix.Msync(page, unix.MS_SYNC))
	wantContent(t, there, want)
}
