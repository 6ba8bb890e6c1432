package procfs

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// The kernel gives its first namespaces fixed numbers: PROC_PID_INIT_INO and PROC_USER_INIT_INO.
	firstPIDNamespace  = "pid:[4026531836]"
	firstUserNamespace = "user:[4026531837]"

	inotifyLink = "anon_inode:inotify"
	kcmpFiles   = 2 // KCMP_FILES

	// listingsMax ends a scan on a machine that starts new processes faster than they are read.
	listingsMax = 8
)

// WatchedInodes returns the inodes of a file system that have an inotify watch. It finds each watch that is older than
// the call, and sends no request to the file system. An error says why /proc may hide a watch.
//
// It reads every descriptor of every process, and the watches on all file systems.
func WatchedInodes(device int) (map[uint64]bool, error) {
	if device == 0 {
		return nil, errors.New("the path of the mount point has a symbolic link")
	}
	if err := checkAllVisible(); err != nil {
		return nil, err
	}
	s := newWatchScan(device)
	if err := s.addProcesses(); err != nil {
		return nil, err
	}
	return s.inodes, nil
}

// HasWatch reports whether one of the threads has an inotify watch on a file system, or with nil any process. It passes
// over what /proc hides. It also returns the CPU time that it has taken, which does not depend on the machine's load.
func HasWatch(device int, threads []uint32) (found bool, cpu time.Duration) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began, s := threadTime(), newWatchScan(device)
	for _, thread := range threads {
		_ = s.addThread(fmt.Sprint("/proc/", thread))
	}
	if threads == nil {
		pids, _ := numbersIn("/proc")
		for _, pid := range pids {
			_ = s.addProcess(pid)
		}
	}
	return len(s.inodes) > 0, threadTime() - began
}

func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // every kernel has this clock
	return time.Duration(t.Nano())
}

// checkAllVisible returns nil for root outside a container. CAP_SYS_PTRACE also overrides the option hidepid of /proc. A
// security module can still hide processes there, and the first one stands for those.
func checkAllVisible() error {
	pids, _ := os.Readlink("/proc/self/ns/pid") // "" after an error
	users, _ := os.Readlink("/proc/self/ns/user")
	capabilities, _ := statusMask(Task{PID: uint32(os.Getpid())}.file("status"), "CapEff") // none after an error
	switch {
	case capabilities&(1<<unix.CAP_SYS_PTRACE) == 0:
		return errors.New("this process is not root's, or lacks CAP_SYS_PTRACE")
	case pids != firstPIDNamespace || users != firstUserNamespace:
		return errors.New("this process is in a container, or in another namespace of pids or users")
	case Task{PID: 1}.Name() == "":
		return errors.New("/proc hides other processes")
	}
	return nil
}

type watchScan struct {
	device string // in hexadecimal, as in fdinfo
	inodes map[uint64]bool
}

func newWatchScan(device int) watchScan {
	return watchScan{device: strconv.FormatInt(int64(device), 16), inodes: map[uint64]bool{}}
}

// addProcesses lists /proc until that shows no new process. A daemon may add its watches, fork and exit, and so hand
// them to a process that the first listing lacks.
func (s watchScan) addProcesses() error {
	isRead := map[int]bool{}
	for range listingsMax {
		pids, err := numbersIn("/proc")
		pids = slices.DeleteFunc(pids, func(pid int) bool { return isRead[pid] })
		if err != nil || len(pids) == 0 {
			return err
		}
		for _, pid := range pids {
			isRead[pid] = true
			if err := unlessGone(s.addProcess(pid)); err != nil {
				return fmt.Errorf("the descriptors of process %d: %w", pid, err)
			}
		}
	}
	return nil
}

// addProcess reads each table of descriptors once. A thread can have its own, and an ended main thread has none.
func (s watchScan) addProcess(pid int) error {
	tasks := "/proc/" + strconv.Itoa(pid) + "/task/"
	threads, err := numbersIn(tasks)
	if err != nil {
		return err
	}
	var read []int
	for _, thread := range threads {
		if slices.ContainsFunc(read, func(other int) bool { return shareDescriptors(thread, other) }) {
			continue
		}
		read = append(read, thread)
		dir := tasks + strconv.Itoa(thread)
		// readlink fails with EACCES if the thread ends during the call.
		if err := unlessGone(s.addThread(dir)); err != nil && unix.Access(dir, unix.F_OK) != unix.ENOENT {
			return err
		}
	}
	return nil
}

// shareDescriptors is false if the kernel does not say.
func shareDescriptors(a, b int) bool {
	order, _, errno := unix.Syscall6(unix.SYS_KCMP, uintptr(a), uintptr(b), kcmpFiles, 0, 0, 0)
	return errno == 0 && order == 0
}

func (s watchScan) addThread(dir string) error {
	descriptors, err := os.Open(dir + "/fd")
	if err != nil {
		return err
	}
	defer descriptors.Close()
	names, err := descriptors.Readdirnames(0)
	if err != nil {
		return err
	}
	var link [len(inotifyLink) + 1]byte
	for _, name := range names {
		n, err := unix.Readlinkat(int(descriptors.Fd()), name, link[:])
		if err == nil && string(link[:n]) == inotifyLink {
			err = s.addFile(dir + "/fdinfo/" + name)
		}
		if isLongPath := errors.Is(err, unix.ENAMETOOLONG); !isLongPath && unlessGone(err) != nil {
			return err
		}
	}
	return nil
}

func (s watchScan) addFile(name string) error {
	info, err := os.Open(name)
	if err != nil {
		return err
	}
	defer info.Close()
	return s.addWatches(info)
}

// addWatches reads lines such as "inotify wd:1 ino:2a sdev:32 mask:100 ..."; see proc_pid_fdinfo(5).
func (s watchScan) addWatches(info io.Reader) error {
	lines := bufio.NewScanner(info)
	for lines.Scan() {
		before, _, isOnDevice := strings.Cut(lines.Text(), " sdev:"+s.device+" ")
		if !isOnDevice || !strings.HasPrefix(before, "inotify ") {
			continue
		}
		_, number, _ := strings.Cut(before, " ino:")
		inode, err := strconv.ParseUint(number, 16, 64)
		if err != nil {
			return err
		}
		s.inodes[inode] = true
	}
	return lines.Err()
}

// numbersIn returns the names in a directory that are numbers.
func numbersIn(dir string) (numbers []int, _ error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if number, err := strconv.Atoi(entry.Name()); err == nil {
			numbers = append(numbers, number)
		}
	}
	return numbers, err
}

// unlessGone returns nil for the error of a process that has ended, or of a descriptor that was closed.
func unlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH) {
		return nil
	}
	return err
}
