package procfs

import (
	"errors"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile/mountinfo"
)

func TestWatchesOfOneFileSystem(t *testing.T) {
	s := watchScan{device: "32", inodes: map[uint64]bool{}}
	err := s.addWatches(strings.NewReader(`pos:	0
ino:	1057
inotify wd:3 ino:10000000002a sdev:32 mask:100 ignored_mask:0 fhandle-bytes:c fhandle-type:81 f_handle:001000002a00000001000000
inotify wd:2 ino:7 sdev:321 mask:100 ignored_mask:0
inotify wd:1 ino:1 sdev:32 mask:fc6 ignored_mask:0
`))
	if got, want := slices.Sorted(maps.Keys(s.inodes)), []uint64{1, 0x10000000002a}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %x and %v, want %x", got, err, want)
	}
}

func TestWatchOfAThreadWithItsOwnDescriptors(t *testing.T) {
	dir := t.TempDir()
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		t.Fatal(err)
	}
	added, done := make(chan error), make(chan struct{})
	defer close(done)
	var thread uint32
	go func() {
		runtime.LockOSThread() // the thread ends with this goroutine, and its descriptors with it
		thread = uint32(unix.Gettid())
		unshared := unix.Unshare(unix.CLONE_FILES)
		fd, _ := unix.InotifyInit1(unix.IN_CLOEXEC) // after an error, the watch fails too
		_, err := unix.InotifyAddWatch(fd, dir, unix.IN_CREATE)
		added <- errors.Join(unshared, err)
		<-done
	}()
	if err := <-added; err != nil {
		t.Skip("no such thread here:", err)
	}
	device := deviceOfPath(t, dir)
	for _, threads := range [][]uint32{{thread}, nil} {
		if found, cpu := HasWatch(device, threads); !found || cpu <= 0 {
			t.Errorf("the search of the threads %v has found a watch: %v, in %v", threads, found, cpu)
		}
	}
	s := newWatchScan(device)
	if err := s.addProcess(unix.Getpid()); err != nil || len(s.inodes) != 1 || !s.inodes[st.Ino] {
		t.Errorf("got %v and %v, want inode %d", s.inodes, err, st.Ino)
	}
}

// deviceOfPath asks the mount table, because stat(2) has other numbers on btrfs.
func deviceOfPath(t *testing.T, dir string) int {
	for ; ; dir = filepath.Dir(dir) {
		if m, found := mountinfo.At(dir); found {
			return m.Device
		} else if dir == "/" {
			t.Skip("the mount table lacks the root")
		}
	}
}
