package fuse

import (
	"path"
	"strings"

	"dfs/fuse/internal/procfs"
)

// renameOf tells whether a task, which waits for an answer, is in a rename whose new name is name, as far as
// this process may know: that takes the right to trace it. Where something is mounted on what has
// that name, or below it, it is noRename: the kernel answers such a rename by itself (EBUSY), and would unmount it if the LOOKUP did not say what is there.
// So it is where a directory on the way has that name, too: a LOOKUP may be of either.
func renameOf(pid uint32, name string) rename {
	from, to, how := renameCallOf(pid)
	fromDir, fromName := path.Split(from)
	toDir, toName := path.Split(to)
	if how == noRename || toName != name || has(fromDir, name) || has(toDir, name) || (procfs.Task{PID: pid}).HasMountsBelow(name) {
		return noRename
	}
	if fromName != name {
		return how
	}
	if a, b := lastName(fromDir), lastName(toDir); a == "" || b == "" || a == b { // of two with different names, one at most is the mount's root
		return bareNamesakes
	}
	return namesakes
}

// lastName is the name by which the path of a directory reaches it; "" if it may do so without one.
func lastName(dir string) string {
	name := path.Base(dir)
	if name == "." || name == ".." || name == "/" || has(dir, "proc") || has(dir, "fd") {
		return ""
	}
	return name
}

// renameCallOf is the paths of the rename that a task waits in.
func renameCallOf(pid uint32) (from, to string, how rename) {
	call, ok := procfs.Task{PID: pid}.Rename()
	switch {
	case !ok:
		return "", "", noRename
	case call.Exchange:
		return call.From, call.To, exchanges
	}
	return call.From, call.To, moves
}

// has reports whether a path goes through a name.
func has(path, name string) bool { return strings.Contains("/"+path+"/", "/"+name+"/") }
