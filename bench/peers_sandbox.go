package main

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// sandboxAddress is the address of a sandbox. Both peers refuse 127.0.0.1.
	sandboxAddress = "192.0.2.1"
	// sandboxData is where a sandbox sees its data directory.
	sandboxData = "/mnt"
)

// sandboxInit is process 1 of a sandbox. It ends when its input is closed, and the kernel then kills all the others.
// It detaches the host's FUSE mounts, because a copy in this namespace would keep them alive after their unmount.
const sandboxInit = `set -e
mount --make-rprivate /
mount -t proc proc /proc
mkdir -p "$1"/{var/{lib,log,tmp},run,tmp,client}
ln -s /run "$1"/var/run
mount --bind "$1" ` + sandboxData + `
awk '$3 ~ /^fuse(blk)?(\.|$)/ { print $2 }' /proc/mounts | sort -r | while read -r dir; do
	printf -v dir %b "${dir//\\/\\0}"
	[ "$dir" = ` + sandboxData + ` ] || umount --lazy --no-canonicalize --internal-only "$dir" 2>/dev/null || true
done
for dir in var run tmp; do mount --bind ` + sandboxData + `/$dir /$dir; done
mount -o remount,bind,ro /
echo localhost >/proc/sys/kernel/hostname
ip link set lo up
ip address add ` + sandboxAddress + `/32 dev lo
echo ready
read -r _ || true`

// sandbox is a set of network, mount, pid, IPC and host name namespaces. Its network has only a loopback interface.
// Its root is read-only, and its /var, /run and /tmp lie in its data directory.
type sandbox struct {
	dir   string // the data directory, as the host sees it
	init  *exec.Cmd
	input io.Closer
}

func (s *sandbox) start(dir string) error {
	s.dir = dir
	cmd := exec.Command("bash", "-c", sandboxInit, "sandbox", dir)
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID |
		unix.CLONE_NEWIPC | unix.CLONE_NEWUTS}
	var complaints bytes.Buffer
	cmd.Stderr = &complaints
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := cmp.Or(inputErr, outputErr); err != nil {
		return err
	}
	if err := startChild(cmd); err != nil {
		return fmt.Errorf("making namespaces, which needs root: %w", err)
	}
	s.init, s.input = cmd, input
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		s.stop()
		return fmt.Errorf("preparing the namespaces: %s", lastLine(complaints.Bytes()))
	}
	return nil
}

// run runs a command in the sandbox. Daemons that it starts live until the sandbox stops.
func (s *sandbox) run(args ...string) error {
	cmd, err := s.spawn(args[0], slices.Concat([]string{"--pid", "--", "timeout", "60"}, args))
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %s", args[0], err, s.lastLogLine(args[0]))
	}
	return nil
}

// startClient starts a FUSE client in a copy of the sandbox's mount namespace. The client stays in the host's pid
// namespace, because it looks its callers up in /proc. The caller must end it.
func (s *sandbox) startClient(name string, args ...string) (*exec.Cmd, error) {
	return s.spawn(name, slices.Concat([]string{"--", "unshare", "--mount-proc", "--"}, args))
}

// spawn starts nsenter with further arguments. The output goes to NAME.log.
func (s *sandbox) spawn(name string, args []string) (*exec.Cmd, error) {
	log, err := os.Create(filepath.Join(s.dir, name+".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	flags := []string{"--target", strconv.Itoa(s.init.Process.Pid), "--net", "--mount", "--ipc", "--uts"}
	cmd := exec.Command("nsenter", append(flags, args...)...)
	cmd.Stdout, cmd.Stderr = log, log
	return cmd, startChild(cmd)
}

// lastLogLine returns the end of the output of a command.
func (s *sandbox) lastLogLine(name string) string {
	log, _ := os.ReadFile(filepath.Join(s.dir, name+".log")) // it only adds to another error
	return lastLine(log)
}

func lastLine(text []byte) string {
	text = bytes.TrimSpace(text)
	return string(text[bytes.LastIndexByte(text, '\n')+1:])
}

// processes lists the processes of the pid namespace, except for process 1.
func (s *sandbox) processes() (list []process) {
	ours, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", s.init.Process.Pid))
	if err != nil {
		return nil
	}
	dirs, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if namespace, _ := os.Readlink(dir + "/ns/pid"); namespace != ours || pid == s.init.Process.Pid {
			continue
		}
		if name, err := os.ReadFile(dir + "/comm"); err == nil {
			list = append(list, process{name: fmt.Sprint(strings.TrimSpace(string(name)), len(list)), pid: pid})
		}
	}
	return list
}

// stop kills every server and waits for their end.
func (s *sandbox) stop() {
	if s.init == nil {
		return
	}
	_ = s.input.Close()
	_ = s.init.Wait() // start has reported its failure
	s.init = nil
}

// takeMount moves the mount at from, in the mount namespace of process pid, to the directory to on the host.
func takeMount(pid int, from, to string) error {
	tree := -1
	err := inNamespace(fmt.Sprintf("/proc/%d/ns/mnt", pid), func() (err error) {
		if tree, err = unix.OpenTree(unix.AT_FDCWD, from, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC); err != nil {
			return os.NewSyscallError("open_tree", err)
		}
		return os.NewSyscallError("umount", unix.Unmount(from, unix.MNT_DETACH))
	})
	if tree >= 0 {
		defer func() { _ = unix.Close(tree) }()
	}
	if err != nil {
		return err
	}
	return os.NewSyscallError("move_mount", unix.MoveMount(tree, "", unix.AT_FDCWD, to, unix.MOVE_MOUNT_F_EMPTY_PATH))
}

// inNamespace calls f on a thread that has joined the namespace at path. The thread ends afterwards. A process that
// uses startChild must not call it, because the end of a thread signals the children that the thread has started.
func inNamespace(path string, f func() error) error {
	namespace, err := os.Open(path)
	if err != nil {
		return err
	}
	defer namespace.Close()
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread ends with this goroutine
		err := os.NewSyscallError("unshare", unix.Unshare(unix.CLONE_FS))
		if err == nil {
			err = os.NewSyscallError("setns", unix.Setns(int(namespace.Fd()), 0))
		}
		if err == nil {
			err = f()
		}
		done <- err
	}()
	return <-done
}
