package devcluster

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

// commandLine returns the arguments of a process, or none if it is gone.
func commandLine(pid int) []string {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil {
		return nil
	}
	return strings.Split(string(line), "\x00")
}

// alive reports whether the process pid runs and has the argument arg.
func alive(pid int, arg string) bool { return slices.Contains(commandLine(pid), arg) }

// process is a process of a start, and an argument that identifies it.
type process struct {
	name, arg string
	pid       int
}

// awaitPrevious waits for the processes of the previous start, in the order in which they stop after their supervisor
// has died. It kills one that takes longer than stopWait.
func awaitPrevious(data string, out io.Writer) error {
	state, err := readState(data)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	processes := []process{{"the share", state.Share.WebDAV, state.Share.PID}, {"the mount", state.Dir, state.MountPID}}
	for _, n := range state.Nodes {
		processes = append(processes, process{"node " + n.ID, n.Data, n.PID})
	}
	for _, p := range processes {
		if !alive(p.pid, p.arg) {
			continue
		}
		const note = "waiting for %s of an earlier start to stop (pid %d; at most %s, then it is killed)\n"
		if _, err := fmt.Fprintf(out, note, p.name, p.pid, stopWait); err != nil {
			return err
		}
		for deadline := time.Now().Add(stopWait); alive(p.pid, p.arg); time.Sleep(processPoll) {
			if time.Now().After(deadline) {
				_ = syscall.Kill(p.pid, syscall.SIGKILL) // it may have exited
			}
		}
	}
	return nil
}
