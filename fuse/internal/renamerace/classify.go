package renamerace

import (
	"path"
	"strings"

	"dfs/fuse/internal/procfs"
)

// Kind says what a task's LOOKUP of a name is part of.
type Kind uint8

const (
	// None is no rename to the name, or none that may be restarted.
	None Kind = iota
	// Move is a rename from another name to this one.
	Move
	// Exchange is a Move with RENAME_EXCHANGE.
	Exchange
	// SameName is a rename in which both names are this one, so the LOOKUP may be of the old name.
	SameName
	// SameNameFirst is a SameName whose paths may lead through no other name of this mount. The LOOKUP may then be the
	// first of a pass.
	SameNameFirst
	// Unknown is a LOOKUP that may or may not be of the new name of a rename.
	Unknown
)

func (k Kind) isRename() bool { return k != None && k != Unknown }

// Classify reads from /proc whether the task, which waits for a LOOKUP of name, is renaming something to that name.
//
// The result is None if something is mounted on or below the name. The kernel answers such a rename with EBUSY itself, and
// a failed LOOKUP would unmount what is there. It is Unknown if /proc does not show the call. It is also Unknown if a
// directory in either path has the same name, since the LOOKUP could be of that directory.
func Classify(pid uint32, name string) Kind {
	task := procfs.Task{PID: pid}
	waitsIn, ok := task.Syscall()
	if !ok {
		return Unknown
	}
	call, ok := task.RenameOf(waitsIn)
	fromDir, fromName := path.Split(call.From)
	toDir, toName := path.Split(call.To)
	if !ok || toName != name || task.HasMountsBelow(name) {
		return None
	}
	switch {
	case leadsThrough(fromDir, name), leadsThrough(toDir, name):
		return Unknown
	case fromName != name && call.Exchange:
		return Exchange
	case fromName != name:
		return Move
	}
	// Of two directories with different names, at most one is the mount's root.
	if a, b := lastName(fromDir), lastName(toDir); a == "" || b == "" || a == b {
		return SameNameFirst
	}
	return SameName
}

// lastName returns the name by which a path reaches its directory, or "" if the path may reach it without a lookup.
func lastName(dir string) string {
	name := path.Base(dir)
	if name == "." || name == ".." || name == "/" || leadsThrough(dir, "proc") || leadsThrough(dir, "fd") {
		return ""
	}
	return name
}

// leadsThrough reports whether name is a component of path.
func leadsThrough(path, name string) bool { return strings.Contains("/"+path+"/", "/"+name+"/") }
