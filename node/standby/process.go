package standby

import (
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/device"
	"dfs/blockstore/raftstore"
	"dfs/blockstore/standbyfeed"
)

// exitWait is how long a standby's process gets to end. One whose disk hangs may outlive even its kill.
const exitWait = 2 * time.Second

// The descriptors on which a child inherits its link.
const feedFD, fetchFD = 3, 4

// Starter starts the standby in a directory. After the link is closed, wait returns once the standby has ended, or soon.
type Starter func(dir string) (_ standbyfeed.Link, wait func(), _ error)

// InChild starts this very program, even if an upgrade has replaced its file. With args and the directory, the program
// must call Main.
func InChild(args ...string) Starter {
	return func(dir string) (link standbyfeed.Link, _ func(), err error) {
		cmd := &exec.Cmd{Path: "/proc/self/exe", Args: append(args[:len(args):len(args)], dir), Dir: "/", Stderr: os.Stderr}
		var own []net.Conn
		for len(own) < 2 && err == nil {
			var conn net.Conn
			var other *os.File
			if conn, other, err = socketPair(); err == nil {
				defer other.Close()
				own, cmd.ExtraFiles = append(own, conn), append(cmd.ExtraFiles, other)
			}
		}
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			for _, conn := range own {
				_ = conn.Close() // nothing was sent
			}
			return link, nil, err
		}
		return standbyfeed.Link{Feed: own[0], Fetch: own[1]}, func() { awaitExit(cmd) }, nil
	}
}

func socketPair() (own net.Conn, other *os.File, _ error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	other = os.NewFile(uintptr(fds[1]), "link")
	if own, err = connOf(fds[0]); err != nil {
		_ = other.Close() // nothing was sent
	}
	return own, other, err
}

// connOf takes over a descriptor.
func connOf(fd int) (net.Conn, error) {
	f := os.NewFile(uintptr(fd), "link")
	defer f.Close()
	return net.FileConn(f)
}

func awaitExit(cmd *exec.Cmd) {
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the feed has the cause
		close(ended)
	}()
	for range 2 {
		select {
		case <-ended:
			return
		case <-time.After(exitWait / 2):
			_ = cmd.Process.Kill() // a standby survives that at any time
		}
	}
}

// Main is the child of InChild.
func Main(dir string, log *slog.Logger) error {
	feed, err := connOf(feedFD)
	if err != nil {
		return err
	}
	fetch, err := connOf(fetchFD)
	if err != nil {
		return err
	}
	return Follow(dir, standbyfeed.Link{Feed: feed, Fetch: fetch}, log)
}

// Follow runs the standby in dir, until the node closes the link.
func Follow(dir string, link standbyfeed.Link, log *slog.Logger) error {
	var dev *device.Device
	defer func() {
		if dev != nil {
			_ = dev.Close() // the log has all that is not durable
		}
	}()
	replica := raftstore.Options{Dir: dir, Logger: log}
	return replica.Stopped().Follow(link, func(node, incarnation string, create bool) (_ blockstore.Device, err error) {
		blocks := filepath.Join(dir, "blocks")
		if err := os.MkdirAll(blocks, 0o700); err != nil {
			return nil, err
		}
		dev, err = device.Open(blocks, device.Options{NodeID: node, ClusterID: incarnation, Create: create, Logger: log})
		return dev, err
	})
}
