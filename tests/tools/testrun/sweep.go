package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// sweepWait bounds the wait for killed processes to end, and for their mounts and loop devices to go.
const sweepWait = 30 * time.Second

// execTries bounds the reads of a process's environment, which is empty during an exec.
const execTries = 500

// sweep ends the processes, mounts and loop devices of a run's temporary directory. Each can hold the others: a process
// cannot die while it writes to a frozen disk, and a loop device stays while it is mounted. So sweep repeats its steps.
func sweep(dir string) error {
	for deadline := time.Now().Add(sweepWait); ; time.Sleep(50 * time.Millisecond) {
		processes := killProcesses(dir)
		mounts, err := mountsBelow(dir)
		if err != nil {
			return err
		}
		devices := loopDevicesOf(dir)
		if len(processes)+len(mounts)+len(devices) == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s still has processes %v, mounts %q and loop devices %v", dir, processes, mounts, devices)
		}
		for _, point := range slices.Backward(mounts) {
			_ = unix.Unmount(point, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
		}
		for _, device := range devices {
			releaseLoopDevice(device, dir)
		}
	}
}

// killProcesses kills the processes of a run, and returns their ids. Those are the processes whose TMPDIR is dir or
// whose program is in dir, and their descendants: a server may replace its environment.
func killProcesses(dir string) (found []int) {
	children := map[int][]int{}
	entries, _ := filepath.Glob("/proc/[0-9]*")
	for _, entry := range entries {
		pid, _ := strconv.Atoi(filepath.Base(entry))
		parent, alive := parentOf(entry)
		if !alive || pid == os.Getpid() {
			continue
		}
		children[parent] = append(children[parent], pid)
		if belongsTo(entry, dir) {
			found = append(found, pid)
		}
	}
	for i := 0; i < len(found); i++ {
		for _, child := range children[found[i]] {
			if !slices.Contains(found, child) {
				found = append(found, child)
			}
		}
		if !isGuard(found[i]) {
			_ = unix.Kill(found[i], unix.SIGKILL)
		}
	}
	return found
}

// isGuard recognizes a mount's guard (fuse.Guard) by its descriptor. Without its guard, a killed mount process could
// wait for its own reply for ever. The guard ends by itself.
func isGuard(pid int) bool {
	file, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/3", pid))
	return strings.HasSuffix(file, "/abort")
}

// statOf takes a process's directory in /proc. The state is a letter, such as R for running.
func statOf(process string) (state string, parent int, err error) {
	stat, _ := os.ReadFile(filepath.Join(process, "stat"))
	afterName := stat[bytes.LastIndexByte(stat, ')')+1:]
	_, err = fmt.Sscan(string(afterName), &state, &parent)
	return state, parent, err
}

// parentOf counts a zombie as alive only while it has other threads.
func parentOf(process string) (parent int, alive bool) {
	state, parent, err := statOf(process)
	if state == "Z" {
		threads, _ := os.ReadDir(filepath.Join(process, "task"))
		return parent, len(threads) > 1
	}
	return parent, err == nil
}

func belongsTo(process, dir string) bool {
	program, err := os.Readlink(filepath.Join(process, "exe"))
	if strings.HasPrefix(program, dir+"/") {
		return true
	}
	hasProgram := err == nil // a kernel thread has none
	var environment []byte
	for range execTries {
		state, _, _ := statOf(process)
		mayBeInExec := hasProgram && (state == "R" || state == "D")
		environment, _ = os.ReadFile(filepath.Join(process, "environ"))
		if len(environment) > 0 || !mayBeInExec {
			break
		}
		time.Sleep(time.Millisecond)
	}
	return slices.Contains(strings.Split(string(environment), "\x00"), "TMPDIR="+dir)
}
