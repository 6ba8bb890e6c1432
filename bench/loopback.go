package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	gofs "github.com/hanwen/go-fuse/v2/fs"
	gofuse "github.com/hanwen/go-fuse/v2/fuse"
)

// serveLoopback mounts a go-fuse loopback of from at to until SIGTERM: the yardstick of what FUSE itself
// costs. Kernel caches are on, as in dfs.
func serveLoopback(from, to string) error {
	root, err := gofs.NewLoopbackRoot(from)
	if err != nil {
		return err
	}
	end := make(chan os.Signal, 1)
	signal.Notify(end, syscall.SIGTERM)
	second := time.Second
	server, err := gofs.Mount(to, root, &gofs.Options{AttrTimeout: &second, EntryTimeout: &second,
		MountOptions: gofuse.MountOptions{DirectMountStrict: true, MaxWrite: 1 << 20, MaxBackground: 1024, FsName: "loopback"}})
	if err != nil {
		return err
	}
	<-end
	return server.Unmount()
}

// loopbackSystem is a loopback mount of a local directory, served by a child of this program.
type loopbackSystem struct {
	data, mountPoint string
	server           *exec.Cmd
}

func (s *loopbackSystem) start(dir string) error {
	s.data, s.mountPoint = filepath.Join(dir, "loopback-data"), filepath.Join(dir, "loopback-mnt")
	return cmp.Or(os.MkdirAll(s.data, 0o755), os.MkdirAll(s.mountPoint, 0o755))
}

func (s *loopbackSystem) mount(int) (string, error) {
	cmd := exec.Command("/proc/self/exe", "-loopback", s.data+":"+s.mountPoint)
	cmd.Stderr = os.Stderr
	if err := startChild(cmd); err != nil {
		return "", err
	}
	s.server = cmd
	return s.mountPoint, awaitMount(s.mountPoint)
}

func (s *loopbackSystem) unmount(int) error {
	if s.server == nil {
		return nil
	}
	_ = s.server.Process.Signal(syscall.SIGTERM)
	err := s.server.Wait()
	if s.server = nil; err != nil {
		_ = syscall.Unmount(s.mountPoint, syscall.MNT_DETACH)
		return fmt.Errorf("the loopback server: %w", err)
	}
	return nil
}

func (s *loopbackSystem) processes() []process {
	if s.server == nil {
		return nil
	}
	return []process{{name: "mount", pid: s.server.Process.Pid}}
}

func (s *loopbackSystem) stop() error { return cmp.Or(s.unmount(0), os.RemoveAll(s.data)) }

// withLoopback runs f on a loopback mount of a new directory below base.
func withLoopback(base string, f func(mnt string) error) (err error) {
	var s loopbackSystem
	defer func() { err = cmp.Or(err, s.stop()) }()
	if err := s.start(base); err != nil {
		return err
	}
	mnt, err := s.mount(0)
	if err != nil {
		return err
	}
	return f(mnt)
}
