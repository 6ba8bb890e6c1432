package partition

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strconv"

	"golang.org/x/sys/unix"
)

// programVariable makes the test's binary a program.
const programVariable = "DFS_TEST_PROGRAM"

// program is a process that makes the system calls of one client, on at most one open file or directory. The test's own
// process is a gateway to the mounts, so they would not apply the rules for overtaken programs to it.
type program struct {
	cmd     *exec.Cmd
	input   io.Closer
	calls   *gob.Encoder
	results *gob.Decoder
}

type callKind int

const (
	callOpen callKind = iota
	callClose
	callSync
	callReadAt
	callWriteAt
	callWrite
	callFlock
	callFcntlLock
	callCreate
	callUnlink
	callStat
	callSymlink
	callRename
	callReadlink
)

// call is a system call. All names but that of callOpen lie in the open directory.
type call struct {
	Kind        callKind
	Name, Other string // Other is a link's target, or the new name
	Flags       int    // of an open, or the type of a lock
	Offset      int64
	Size        int // the most bytes to read
	Data        []byte
}

type result struct {
	Data  []byte
	Errno unix.Errno
}

func startProgram() (*program, error) {
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), programVariable+"=1")
	cmd.Stderr = os.Stderr
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return nil, err
	}
	return &program{cmd: cmd, input: input, calls: gob.NewEncoder(input), results: gob.NewDecoder(output)}, cmd.Start()
}

// call returns the bytes that the call has read.
func (p *program) call(c call) ([]byte, error) {
	var r result
	if err := errors.Join(p.calls.Encode(c), p.results.Decode(&r)); err != nil {
		return nil, fmt.Errorf("the program has ended: %w", err)
	}
	if r.Errno != 0 {
		return nil, r.Errno
	}
	return r.Data, nil
}

func (p *program) do(c call) error {
	_, err := p.call(c)
	return err
}

func (p *program) end() error { return errors.Join(p.input.Close(), p.cmd.Wait()) }

// serveCalls is the program's main function. It ends with its input.
func serveCalls() error {
	calls, results := gob.NewDecoder(os.Stdin), gob.NewEncoder(os.Stdout)
	var file *os.File
	for {
		var c call
		var r result
		err := calls.Decode(&c)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case c.Kind == callOpen:
			file, err = os.OpenFile(c.Name, c.Flags, 0)
		default:
			r.Data, err = c.makeOn(file)
		}
		if err != nil && !errors.As(err, &r.Errno) {
			return err
		}
		if err := results.Encode(r); err != nil {
			return err
		}
	}
}

func (c call) makeOn(file *os.File) (data []byte, err error) {
	fd, n := int(file.Fd()), 0
	data = make([]byte, c.Size)
	switch c.Kind {
	case callClose:
		err = file.Close()
	case callSync:
		err = file.Sync()
	case callReadAt:
		n, err = file.ReadAt(data, c.Offset)
		if errors.Is(err, io.EOF) {
			err = nil
		}
	case callWriteAt:
		_, err = file.WriteAt(c.Data, c.Offset)
	case callWrite:
		_, err = file.Write(c.Data)
	case callFlock:
		_, err = retried(func() (int, error) { return 0, unix.Flock(fd, c.Flags) })
	case callFcntlLock:
		lock := &unix.Flock_t{Type: int16(c.Flags), Len: 8}
		_, err = retried(func() (int, error) { return 0, unix.FcntlFlock(uintptr(fd), unix.F_SETLKW, lock) })
	case callCreate:
		const flags = unix.O_CREAT | unix.O_EXCL | unix.O_WRONLY | unix.O_CLOEXEC
		fd, err = retried(func() (int, error) { return unix.Openat(fd, c.Name, flags, 0o644) })
		if err == nil {
			_ = unix.Close(fd)
		}
	case callUnlink:
		err = unix.Unlinkat(fd, c.Name, 0)
	case callStat:
		err = unix.Fstatat(fd, c.Name, new(unix.Stat_t), unix.AT_SYMLINK_NOFOLLOW)
	case callSymlink:
		err = unix.Symlinkat(c.Other, fd, c.Name)
	case callRename:
		err = unix.Renameat(fd, c.Name, fd, c.Other)
	case callReadlink:
		n, err = unix.Readlinkat(fd, c.Name, data)
	}
	return data[:max(n, 0)], err
}

// retried calls f again while a signal of the Go runtime interrupts it.
func retried(f func() (int, error)) (int, error) {
	for {
		if n, err := f(); !errors.Is(err, unix.EINTR) {
			return n, err
		}
	}
}

// overtakenLine is what a mount logs when it refuses a program for a file that another mount has changed.
var overtakenLine = regexp.MustCompile(`refuses writes by .* \(pid (\d+)\), because another mount has changed.*`)

// judgeRefusals checks that the mounts have taken only those programs for overtaken that overwrite without a file lock.
func (s *run) judgeRefusals() (overtaken int) {
	s.w.t.Helper()
	for _, m := range s.w.mounts {
		log, err := os.ReadFile(m.Log)
		must(s.w.t, err)
		for _, line := range overtakenLine.FindAllStringSubmatch(string(log), -1) {
			pid, err := strconv.Atoi(line[1])
			must(s.w.t, err)
			if c := s.programs[pid]; c != nil && c.mayBeOvertaken() {
				overtaken++
			} else if c != nil {
				s.wrong("client %d, a %T: the mount %s", c.id, c.what, line[0])
			}
		}
	}
	return overtaken
}
