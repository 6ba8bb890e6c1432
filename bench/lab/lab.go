// Package lab builds boxes with their own links and disks on one machine.
//
// A host is a network namespace on a bridge, with a token bucket in each direction. The bridge has a namespace too, so
// the machine's own network is untouched. A disk is ext4 on a loop device with direct I/O, throttled by the block I/O
// cgroup. The rates are a fifth of gigabit Ethernet and of a hard disk, so that two cores are not the limit.
package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// Lab owns hosts and disks. A process has one open Lab at a time. It is not safe for concurrent use.
// The zero value can have unthrottled disks, and no hosts.
type Lab struct {
	FileSystem FileSystem // of new disks; Ext4 if empty
	Congestion Congestion // of throttled hosts; CUBIC if empty

	name   string // of the bridge's namespace, and the prefix of the hosts'
	hosts  int
	cgroup string // with cgroup v2: the group that all commands join
	undo   []func() error
}

// Traffic counts the bytes that have entered and left a host or a disk.
type Traffic struct{ In, Out int64 }

// Open makes the bridge. It needs root. Close must follow, also after an error.
func Open() (*Lab, error) {
	l := &Lab{name: fmt.Sprint("dfslab", os.Getpid())}
	if err := l.addNamespace(l.name); err != nil {
		return l, err
	}
	return l, script(`ip -n "$1" link add br0 type bridge; ip -n "$1" link set br0 up`, l.name)
}

// Close removes all hosts and disks. The caller has ended their processes.
func (l *Lab) Close() (err error) {
	for _, undo := range slices.Backward(l.undo) {
		err = errors.Join(err, undo())
	}
	l.undo = nil
	return err
}

func (l *Lab) onClose(f func() error) { l.undo = append(l.undo, f) }

func (l *Lab) addNamespace(name string) error {
	if err := script(`ip netns add "$1"`, name); err != nil {
		return err
	}
	l.onClose(func() error { return script(`ip netns del "$1"`, name) })
	return nil
}

func script(text string, args ...string) error {
	_, err := output(exec.Command("sh", slices.Concat([]string{"-ec", text, "lab"}, args)...))
	return err
}

// output returns a command's standard output, also after an error. The error includes all that the command printed.
func output(cmd *exec.Cmd) (string, error) {
	var complaints strings.Builder
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%v: %w: %s%s", cmd, err, out, &complaints)
	}
	return strings.TrimSpace(string(out)), err
}
