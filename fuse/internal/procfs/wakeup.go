package procfs

import (
	"fmt"
	"strings"
)

// State is what a task is doing, as far as the scheduler knows.
type State uint8

// The states of a task.
const (
	Unknown  State = iota // it has ended, or /proc does not show it
	Runnable              // it runs, or waits for a CPU
	Blocked               // it waits uninterruptibly, as for a page's lock
	Resting               // it waits interruptibly, or is stopped
)

// State returns the task's state.
func (t Task) State() State {
	state, _ := t.progress()
	return state
}

// progress also returns the task's CPU time, in a form that is only good for comparing. See proc_pid_stat(5).
func (t Task) progress() (state State, cpuTime string) {
	const letter, utime, stime = 0, 11, 12 // counted from the field after the name
	stat := t.file(fmt.Sprintf("task/%d/stat", t.PID))
	f := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(f) <= stime {
		return Unknown, ""
	}
	switch f[letter] {
	case "R":
		state = Runnable
	case "D":
		state = Blocked
	default:
		state = Resting
	}
	return state, f[utime] + " " + f[stime]
}

// Wakeup watches a task that a reply has woken. It is not safe for concurrent use.
type Wakeup struct {
	Task    Task
	cpuTime string // when the task was first seen to be runnable; "" until then
}

// Poll returns the task's state, and whether the task has had a CPU since the reply.
func (w *Wakeup) Poll() (state State, hasRun bool) {
	state, cpuTime := w.Task.progress()
	if state != Runnable {
		w.cpuTime = "" // a blocked task is woken once more
		return state, true
	}
	if w.cpuTime == "" {
		w.cpuTime = cpuTime
	}
	return state, cpuTime != w.cpuTime
}
