package main

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"dfs/internal/base/hostfile/durable"
)

const (
	peerCopies = 3
	peerWait   = 30 * time.Second
	// peerMountPoint is where a client mounts in its own namespace.
	peerMountPoint = sandboxData + "/client"
)

// peer describes another replicated file system.
type peer struct {
	programs []string
	// startServers starts servers that keep one copy each in the directories of storeName.
	startServers func(*sandbox) error
	// client mounts the file system at peerMountPoint with its default options, and stays in the foreground.
	client []string
	// prepare is a script that runs once on the sandbox's network, with the first mount as its argument.
	prepare string
}

func storeName(i int) string { return fmt.Sprint("store", i) }

func notInstalled(program string) error {
	return fmt.Errorf("%s is not installed (scripts/setup.sh peers installs it)", program)
}

// peerSystem runs a peer in a sandbox.
type peerSystem struct {
	peer
	sandbox sandbox
	clients [2]*exec.Cmd
}

var _ system = (*peerSystem)(nil)

func (s *peerSystem) start(dir string) error {
	for _, program := range s.programs {
		if _, err := exec.LookPath(program); err != nil {
			return notInstalled(program)
		}
	}
	for i := range peerCopies {
		if err := os.Mkdir(filepath.Join(dir, storeName(i)), 0o755); err != nil {
			return err
		}
	}
	if err := s.sandbox.start(dir); err != nil {
		return err
	}
	if err := s.startServers(&s.sandbox); err != nil {
		return err
	}
	root, err := s.mount(0)
	if err != nil {
		return err
	}
	prepare := exec.Command("nsenter", "--target", fmt.Sprint(s.sandbox.init.Process.Pid), "--net", "sh", "-ec", s.prepare, "prepare", root)
	if out, err := prepare.CombinedOutput(); err != nil {
		return fmt.Errorf("preparing the file system: %w: %s", err, lastLine(out))
	}
	return cmp.Or(await(func() error { return s.checkCopies(root) }), s.unmount(0))
}

// await retries try until it succeeds or peerWait has passed. It returns the last error.
func await(try func() error) error { return awaitEvery(50*time.Millisecond, try) }

func awaitEvery(pause time.Duration, try func() error) error {
	return awaitWithin(peerWait, pause, try)
}

func awaitWithin(limit, pause time.Duration, try func() error) error {
	for end := time.Now().Add(limit); ; time.Sleep(pause) {
		if err := try(); err == nil || time.Now().After(end) {
			return err
		}
	}
}

// checkCopies writes a file and checks that every store holds its bytes when fsync has returned.
func (s *peerSystem) checkCopies(root string) error {
	data := []byte(rand.Text())
	f, err := os.CreateTemp(root, "probe")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }()
	_, err = f.Write(data)
	if err := cmp.Or(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	for i := range peerCopies {
		if !treeContains(os.DirFS(filepath.Join(s.sandbox.dir, storeName(i))), data) {
			return fmt.Errorf("server %d of %d has no copy of a new file", i+1, peerCopies)
		}
	}
	return nil
}

// treeContains reports whether a readable file in the tree contains data.
func treeContains(tree fs.FS, data []byte) (found bool) {
	_ = fs.WalkDir(tree, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			content, _ := fs.ReadFile(tree, path)
			found = found || bytes.Contains(content, data)
		}
		return nil
	})
	return found
}

func clientName(n int) string { return []string{"mount", "mount2"}[n] }

func (s *peerSystem) mountDir(n int) string { return filepath.Join(s.sandbox.dir, clientName(n)) }

func (s *peerSystem) mount(n int) (string, error) {
	dir := s.mountDir(n)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	cmd, err := s.sandbox.startClient(clientName(n), s.client...)
	if err != nil {
		return "", err
	}
	s.clients[n] = cmd
	err = await(func() error {
		mounts, _ := os.ReadFile(fmt.Sprintf("/proc/%d/mounts", cmd.Process.Pid))
		if !bytes.Contains(mounts, []byte(" "+peerMountPoint+" fuse")) {
			return fmt.Errorf("%s has not mounted: %s", s.client[0], s.sandbox.lastLogLine(clientName(n)))
		}
		return nil
	})
	if err == nil {
		// takeMount needs another process; see inNamespace.
		err = execute("/proc/self/exe", "-take-mount", fmt.Sprint(cmd.Process.Pid), "-dir", dir)
	}
	if err == nil {
		err = await(func() error { return durable.SyncDir(dir) })
	}
	if err != nil {
		_ = cmd.Process.Kill()
		_ = s.unmount(n)
	}
	return dir, err
}

func (s *peerSystem) unmount(n int) error {
	cmd := s.clients[n]
	if cmd == nil {
		return nil
	}
	s.clients[n] = nil
	err := syscall.Unmount(s.mountDir(n), syscall.MNT_DETACH)
	kill := time.AfterFunc(peerWait, func() { _ = cmd.Process.Kill() })
	_ = cmd.Wait() // the clients' exit codes after an unmount mean nothing
	if !kill.Stop() {
		return fmt.Errorf("%s did not end within %v of its unmount", s.client[0], peerWait)
	}
	return os.NewSyscallError("umount", err)
}

func (s *peerSystem) processes() []process {
	list := s.sandbox.processes()
	for n, cmd := range s.clients {
		if cmd != nil {
			list = append(list, process{name: clientName(n), pid: cmd.Process.Pid})
		}
	}
	return list
}

func (s *peerSystem) stop() error {
	err := cmp.Or(s.unmount(0), s.unmount(1))
	s.sandbox.stop()
	return err
}
