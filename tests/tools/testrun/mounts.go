package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile/mountinfo"
)

// mountsBelow returns the mount points below dir, the oldest first.
func mountsBelow(dir string) (points []string, err error) {
	table, err := os.ReadFile("/proc/self/mounts")
	for line := range strings.Lines(string(table)) {
		fields := strings.Split(line, " ")
		if len(fields) < 2 {
			return nil, fmt.Errorf("the mount table has the unknown line %q", line)
		}
		if point := mountinfo.Unescape(fields[1]); strings.HasPrefix(point, dir+"/") {
			points = append(points, point)
		}
	}
	return points, err
}

// loopDevicesOf returns the loop devices whose image is in dir.
func loopDevicesOf(dir string) (devices []string) {
	entries, _ := filepath.Glob("/sys/block/loop*")
	for _, entry := range entries {
		if device := filepath.Join("/dev", filepath.Base(entry)); hasImageIn(device, dir) {
			devices = append(devices, device)
		}
	}
	return devices
}

// hasImageIn compares only the last part of dir, because the kernel omits the start of an image's path once the mount
// namespace that had the image is gone.
func hasImageIn(device, dir string) bool {
	image, _ := os.ReadFile(filepath.Join("/sys/block", filepath.Base(device), "loop/backing_file"))
	return strings.Contains(string(image), "/"+filepath.Base(dir)+"/")
}

// releaseLoopDevice unfreezes the device's file system, which would otherwise outlive all its mounts, and detaches the
// device. It needs a mount of its own, because the test's mount may be gone, or in another namespace.
func releaseLoopDevice(device, dir string) {
	held, err := os.Open(device) // an open device cannot go to another image
	if err != nil {
		return
	}
	defer held.Close()
	if !hasImageIn(device, dir) {
		return
	}
	if point, err := os.MkdirTemp(dir, "thaw-"); err == nil && exec.Command("mount", device, point).Run() == nil {
		_ = exec.Command("fsfreeze", "--unfreeze", point).Run() // fails if the file system is not frozen
		_ = unix.Unmount(point, unix.MNT_DETACH)
	}
	_ = unix.IoctlSetInt(int(held.Fd()), unix.LOOP_CLR_FD, 0)
}
