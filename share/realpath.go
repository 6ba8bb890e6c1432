package share

import (
	"errors"
	"os"
	"path"
	"strings"
	"syscall"

	"dfs/posixclient"
)

// symlinksMax is how many symbolic links one path may lead through, as in Linux.
const symlinksMax = 40

// RealPath returns the absolute form of name without symbolic links, "." and "..". The last component may be missing.
func RealPath(files *posixclient.Client, name string) (string, error) {
	resolved := "/"
	for rest, links := name, 0; rest != ""; {
		component, after, hasSlash := strings.Cut(rest, "/")
		rest = after
		next := path.Join(resolved, component)
		info, err := files.Lstat(next)
		switch {
		case errors.Is(err, os.ErrNotExist) && !hasSlash:
			return next, nil
		case err != nil:
			return "", err
		case info.Mode().Type() != os.ModeSymlink:
			resolved = next
			continue
		case links == symlinksMax:
			return "", &os.PathError{Op: "resolve", Path: name, Err: syscall.ELOOP}
		}
		links++
		target, err := files.Readlink(next)
		if err != nil {
			return "", err
		}
		if path.IsAbs(target) {
			resolved = "/"
		}
		if hasSlash {
			target += "/"
		}
		rest = target + rest
	}
	return resolved, nil
}
