package procfs

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/base/retry"
)

// A task that has sent a request may not be asleep yet, and /proc shows the system call of sleeping tasks only. So the task
// is polled. That delays nothing: until it sleeps, the task is waiting for a CPU and could not use a reply.
const (
	syscallPollMin = 20 * time.Microsecond
	syscallPollMax = time.Millisecond
	syscallWait    = 2 * time.Second
)

// Syscall is a system call with its first arguments.
type Syscall struct {
	Number int
	Args   [5]uint64
}

// Syscall returns the system call in which the task waits. Reading it takes the right to trace the task.
func (t Task) Syscall() (call Syscall, ok bool) {
	path := fmt.Sprintf("/proc/%d/syscall", t.PID)
	var buf [256]byte
	began, backoff := time.Now(), retry.Backoff{Min: syscallPollMin, Max: syscallPollMax}
	for {
		text, err := readOnce(path, buf[:])
		if err != nil {
			return Syscall{}, false
		}
		if string(text) != "running\n" {
			return parseSyscall(string(text))
		}
		if time.Since(began) > syscallWait {
			return Syscall{}, false
		}
		time.Sleep(backoff.Next())
	}
}

func parseSyscall(text string) (call Syscall, ok bool) {
	word, rest, _ := strings.Cut(text, " ")
	var err error
	if call.Number, err = strconv.Atoi(word); err != nil {
		return Syscall{}, false
	}
	for i := range call.Args {
		word, rest, _ = strings.Cut(rest, " ")
		if call.Args[i], err = strconv.ParseUint(word, 0, 64); err != nil {
			return Syscall{}, false
		}
	}
	return call, true
}

// readOnce reads a small file of /proc with only three system calls, because a LOOKUP waits for the result.
func readOnce(path string, buf []byte) ([]byte, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)
	n, err := unix.Read(fd, buf)
	return buf[:max(n, 0)], err
}

// Rename is a call of rename(2), renameat(2) or renameat2(2).
type Rename struct {
	From, To string // without trailing slashes; "" if the path cannot be read
	Exchange bool
}

// Rename returns the rename in which the task waits, if it can be seen to wait in one.
func (t Task) Rename() (r Rename, ok bool) {
	call, ok := t.Syscall()
	if !ok {
		return Rename{}, false
	}
	return t.RenameOf(call)
}

// RenameOf returns the arguments of the task's call, if that is a rename.
func (t Task) RenameOf(call Syscall) (r Rename, ok bool) {
	from, to := call.Args[1], call.Args[3]
	switch call.Number {
	case sysRename:
		from, to = call.Args[0], call.Args[1]
	case unix.SYS_RENAMEAT:
	case unix.SYS_RENAMEAT2:
		r.Exchange = call.Args[4]&unix.RENAME_EXCHANGE != 0
	default:
		return Rename{}, false
	}
	r.From, r.To = strings.TrimRight(t.pathAt(from), "/"), strings.TrimRight(t.pathAt(to), "/")
	return r, true
}

// pathAt reads a path from the task's memory, or returns "". It reads page by page, since the next page may be unmapped.
func (t Task) pathAt(address uint64) string {
	buf := make([]byte, 0, unix.PathMax)
	page := uint64(os.Getpagesize())
	for len(buf) < cap(buf) {
		piece := buf[len(buf):min(cap(buf), len(buf)+int(page-address%page))]
		local := []unix.Iovec{{Base: &piece[0]}}
		local[0].SetLen(len(piece))
		n, err := unix.ProcessVMReadv(int(t.PID), local, []unix.RemoteIovec{{Base: uintptr(address), Len: len(piece)}}, 0)
		if err != nil || n < len(piece) {
			return ""
		}
		if end := bytes.IndexByte(piece, 0); end >= 0 {
			return string(buf[:len(buf)+end])
		}
		buf, address = buf[:len(buf)+n], address+uint64(n)
	}
	return ""
}
