package snapview

import (
	"syscall"

	"dfs/fs"
)

// Nobody can remove or fix a file in a snapshot, so no such file may give a privilege. Snapshots share the mount of the
// live files and cannot have nosuid and nodev of their own. A view therefore hides what those options would disable.

// capabilityXattr holds a program's file capabilities.
const capabilityXattr = "security.capability"

// removePrivilege clears a program's set-id bits, and gives a device the number 0:0, which has no driver.
func removePrivilege(a *fs.Attr) {
	if a.Mode&syscall.S_IFMT == syscall.S_IFREG {
		a.Mode &^= syscall.S_ISUID | syscall.S_ISGID
	}
	a.Rdev = 0
}
