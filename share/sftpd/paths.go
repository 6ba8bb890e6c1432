package sftpd

import (
	"path"
	"strings"

	"dfs/share"
)

// requestPaths are the paths of a request as the client wrote them. The library cleans its own copies, which makes
// "link/../x" name another file.
type requestPaths struct{ first, second string }

// cutPaths decodes the paths of a request. It fails if they do not fit into args, which has room for all valid ones.
func cutPaths(kind byte, args []byte) (_ requestPaths, ok bool) {
	count := 0
	switch kind {
	case typeOpen, typeLstat, typeSetstat, typeOpendir, typeRemove, typeMkdir, typeRmdir, typeRealpath, typeStat,
		typeReadlink:
		count = 1
	case typeRename, typeSymlink:
		count = 2
	case typeExtended:
		var name string
		name, args = cutString(args)
		switch name {
		case "statvfs@openssh.com":
			count = 1
		case "posix-rename@openssh.com", "hardlink@openssh.com":
			count = 2
		}
	}
	var paths [2]string
	for i := range count {
		paths[i], args = cutString(args)
		if args == nil {
			return requestPaths{}, false
		}
	}
	return requestPaths{first: paths[0], second: paths[1]}, true
}

// below makes the paths absolute. In SFTP, the empty path is the start directory.
func (p requestPaths) below(start string) requestPaths {
	absolute := func(name string) string {
		if path.IsAbs(name) {
			return name
		}
		return strings.TrimSuffix(start, "/") + "/" + name
	}
	return requestPaths{first: absolute(p.first), second: absolute(p.second)}
}

func (s *session) RealPath(string) (string, error) {
	resolved, err := share.RealPath(s.Files, s.paths.first)
	return resolved, refusal(err)
}
