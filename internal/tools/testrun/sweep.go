package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// sweepWait bounds the wait for killed processes to end, and for their mounts and loop devices to go.
const sweepWait = 30 * time.Second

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
			return fmt.Errorf("%s still has the processes %v, the mounts %q and the loop devices %v", dir, processes, mounts, devices)
		}
		for _, point := range slices.Backward(mounts) {
			// MNT_FORCE also aborts a FUSE connection, and so ends the calls that wait for its killed server.
			_ = unix.Unmount(point, unix.MNT_FORCE|unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
		}
		for _, device := range devices {
			thaw(device, dir)
			_ = exec.Command("losetup", "--detach", device).Run()
		}
	}
}

// killProcesses kills the processes of a run, and returns their ids. Those are the processes whose TMPDIR is dir or
// whose program is in dir, and their descendants: a server may replace its environment.
func killProcesses(dir string) (killed []int) {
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
			killed = append(killed, pid)
		}
	}
	for i := 0; i < len(killed); i++ {
		for _, child := range children[killed[i]] {
			if !slices.Contains(killed, child) {
				killed = append(killed, child)
			}
		}
		_ = unix.Kill(killed[i], unix.SIGKILL)
	}
	return killed
}

// parentOf takes a process's directory in /proc. A zombie is not alive.
func parentOf(process string) (parent int, alive bool) {
	stat, _ := os.ReadFile(filepath.Join(process, "stat"))
	afterName := stat[bytes.LastIndexByte(stat, ')')+1:]
	var state string
	_, err := fmt.Sscan(string(afterName), &state, &parent)
	return parent, err == nil && state != "Z"
}

func belongsTo(process, dir string) bool {
	if program, _ := os.Readlink(filepath.Join(process, "exe")); strings.HasPrefix(program, dir+"/") {
		return true
	}
	environment, _ := os.ReadFile(filepath.Join(process, "environ"))
	return slices.Contains(strings.Split(string(environment), "\x00"), "TMPDIR="+dir)
}

// unescapeMountPoint undoes the escapes of the mount table.
var unescapeMountPoint = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

// mountsBelow returns the mount points below dir, the oldest first.
func mountsBelow(dir string) (points []string, err error) {
	table, err := os.ReadFile("/proc/self/mounts")
	for line := range strings.Lines(string(table)) {
		fields := strings.Split(line, " ")
		if len(fields) < 2 {
			return nil, errors.New("the mount table has a line without a mount point: " + line)
		}
		if point := unescapeMountPoint(fields[1]); strings.HasPrefix(point, dir+"/") {
			points = append(points, point)
		}
	}
	return points, err
}

// loopDevicesOf returns the loop devices whose image is in dir. It compares only the last part of dir, because the
// kernel omits the start of an image's path once the mount namespace that had it is gone.
func loopDevicesOf(dir string) (devices []string) {
	files, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, file := range files {
		if image, _ := os.ReadFile(file); strings.Contains(string(image), "/"+filepath.Base(dir)+"/") {
			devices = append(devices, filepath.Join("/dev", filepath.Base(filepath.Dir(filepath.Dir(file)))))
		}
	}
	return devices
}

// thaw unfreezes the file system on a device, which otherwise outlives all its mounts. It needs a mount of its own,
// because the test's mount may be gone, or in another namespace.
func thaw(device, dir string) {
	point, err := os.MkdirTemp(dir, "thaw-")
	if err != nil || exec.Command("mount", device, point).Run() != nil {
		return
	}
	_ = exec.Command("fsfreeze", "--unfreeze", point).Run() // fails if the file system is not frozen
	_ = unix.Unmount(point, unix.MNT_DETACH)
}
