package lockstate

import (
	"fmt"

	"dfs/internal/base/escape"
)

// RefusedMax is how many refused programs a mount reports.
const RefusedMax = 8

// RefusalCause says how another mount has overtaken a program, while the program's own mount had lost its session.
type RefusalCause string

// The causes, which are the rules of package overtaken.
const (
	LostLock       RefusalCause = "lost_lock"
	ChangedInPlace RefusalCause = "changed_in_place"
	ChangedWhole   RefusalCause = "changed"
)

// RefusedProgram is a program whose writes a mount refuses, because it could destroy newer data. It names no file,
// because status is not private.
type RefusedProgram struct {
	// Name is empty if the mount cannot see its callers. The entry then stands for all programs of a user.
	Name string `json:"name"`
	// PID is 0 without a name, and if only one descriptor is refused.
	PID   uint32       `json:"pid"`
	Cause RefusalCause `json:"cause"`
}

// Who names the program in a message.
func (p RefusedProgram) Who() string {
	switch {
	case p.Name == "":
		return "a program that the mount cannot see"
	case p.PID == 0:
		return "a descriptor of " + escape.Line(p.Name)
	}
	return fmt.Sprintf("%s (pid %d)", escape.Line(p.Name), p.PID)
}

// Why continues the sentence "dfs refuses the writes of WHO, because". file is a path, or words for one.
func (p RefusedProgram) Why(file string) string {
	if p.Cause == LostLock {
		return "it has lost its lock on " + file
	}
	return "another mount has changed " + file + " since the program wrote it"
}

// Next says how to go on.
func (p RefusedProgram) Next() string {
	switch {
	case p.Cause == ChangedWhole:
		return "let the program read that file again, or restart it"
	case p.Cause == LostLock, p.Name != "" && p.PID == 0:
		return "let the program close that file, or restart it"
	case p.Name == "":
		return "stop the programs that use the mount, and mount again"
	}
	return "stop the program; start it again only if it does not run on another machine"
}
