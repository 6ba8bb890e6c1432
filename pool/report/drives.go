package report

import (
	"fmt"

	"dfs/internal/base/escape"
)

// SameDriveAs says why a home node cannot get a new disk on the drive of the disk at path.
func SameDriveAs(path string) string {
	return fmt.Sprintf("it is on the same drive as the disk %s, so both would fail together; use another drive, "+
		"or give its space to the file system of %[1]s", escape.ShellWord(path))
}
