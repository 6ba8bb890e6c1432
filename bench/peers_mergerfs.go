package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

const systemMergerFS = "mergerfs"

// mergerOptions are what the manual of mergerfs gives for programs that need mmap, as SQLite does in WAL mode.
const mergerOptions = "allow_other,use_ino,cache.files=partial,dropcacheonclose=true,category.create=mfs"

// mergerSystem is mergerfs over as many directories as the system box has disks. It has only mount 0.
type mergerSystem struct {
	branches   []string
	mountPoint string
	server     *exec.Cmd
}

var _ system = (*mergerSystem)(nil)

func (s *mergerSystem) start(dir string) error {
	if _, err := exec.LookPath("mergerfs"); err != nil {
		return notInstalled("mergerfs")
	}
	for i := range poolDisks {
		branch := filepath.Join(dir, storeName(i))
		if err := os.Mkdir(branch, 0o755); err != nil {
			return err
		}
		s.branches = append(s.branches, branch)
	}
	s.mountPoint = filepath.Join(dir, clientName(0))
	return os.Mkdir(s.mountPoint, 0o755)
}

func (s *mergerSystem) mount(int) (string, error) {
	cmd := exec.Command("mergerfs", "-f", "-o", mergerOptions, strings.Join(s.branches, ":"), s.mountPoint)
	cmd.Stderr = os.Stderr
	if err := startChild(cmd); err != nil {
		return "", err
	}
	s.server = cmd
	return s.mountPoint, awaitMount(s.mountPoint)
}

func (s *mergerSystem) unmount(int) error {
	cmd := s.server
	if cmd == nil {
		return nil
	}
	s.server = nil
	err := os.NewSyscallError("umount", syscall.Unmount(s.mountPoint, syscall.MNT_DETACH))
	kill := time.AfterFunc(peerWait, func() { _ = cmd.Process.Kill() })
	defer kill.Stop()
	if err := cmp.Or(err, cmd.Wait()); err != nil {
		return fmt.Errorf("ending mergerfs: %w", err)
	}
	return nil
}

func (s *mergerSystem) processes() []process {
	if s.server == nil {
		return nil
	}
	return []process{{name: clientName(0), pid: s.server.Process.Pid}}
}

func (s *mergerSystem) stop() error { return s.unmount(0) }
