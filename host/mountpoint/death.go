package mountpoint

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/fileserver/mounting"
)

// AwaitDeath waits for the end of the process that mount(8) has started for dir, and reports whether that has left a
// dead mount. It does not poll the mount, which would keep an automount from expiring, and could fail an unmount.
func AwaitDeath(ctx context.Context, dir string) (dead bool, err error) {
	for {
		pids := helpersOf(dir) // before the probe, so that a death between the two is noticed
		if _, dead := probe(dir); dead || len(pids) == 0 {
			return dead, nil
		}
		ended := make(chan error, 1)
		go func() { ended <- awaitAny(pids) }()
		select {
		case <-ctx.Done():
			return false, nil
		case err := <-ended:
			if err != nil {
				return false, fmt.Errorf("cannot watch the process of the mount at %s: %w", dir, err)
			}
		}
	}
}

// helpersOf returns the processes with the command line "mount.dfs SOURCE dir …". A starting mount has two.
func helpersOf(dir string) (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline") // the pattern is valid
	for _, file := range files {
		line, _ := os.ReadFile(file) // the process may have ended
		words := strings.Split(string(line), "\x00")
		if len(words) > 2 && words[2] == dir && slices.Contains(mounting.MountHelpers, filepath.Base(words[0])) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			pids = append(pids, pid)
		}
	}
	return pids
}

// awaitAny returns when one of the processes has ended.
func awaitAny(pids []int) error {
	var processes []unix.PollFd
	for _, pid := range pids {
		fd, err := unix.PidfdOpen(pid, 0)
		if err == unix.ESRCH {
			return nil
		} else if err != nil {
			return err
		}
		defer unix.Close(fd)
		processes = append(processes, unix.PollFd{Fd: int32(fd), Events: unix.POLLIN})
	}
	for {
		if _, err := unix.Poll(processes, -1); err != unix.EINTR {
			return err
		}
	}
}
