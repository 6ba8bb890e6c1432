package advice

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"dfs/internal/base/escape"
)

// ForClosedParent names the directory above path that this process, a node, may not enter, and says how to open it.
// It returns "" if the process can reach path. Desktops mount disks below such a directory, in /media.
func ForClosedParent(path string) string {
	// EvalSymlinks examines one name after the other, so its error has the first name inside the closed directory.
	_, err := filepath.EvalSymlinks(absolute(path))
	refusal, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(err, fs.ErrPermission) {
		return ""
	}
	return fmt.Sprintf("the node's user may not enter %s; use a place outside it, such as /srv, or run: "+
		"setfacl -m u:%d:x %[1]s", escape.ShellWord(filepath.Dir(refusal.Path)), os.Geteuid())
}
