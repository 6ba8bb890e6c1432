package parse

import (
	"cmp"
	"os"
	"strconv"
	"strings"

	"dfs/internal/base/oflag"
)

// PathPrefix marks a path as one in the cluster. Only dfs cp needs the mark, but every command accepts it.
const PathPrefix = "dfs:"

// Path reads a path in the cluster, with or without PathPrefix. The prefix alone is the root.
func Path(text string) (string, error) {
	path, marked := strings.CutPrefix(text, PathPrefix)
	if !marked {
		return text, nil
	}
	if rest, isURL := strings.CutPrefix(path, "//"); isURL {
		if host, below, _ := strings.Cut(rest, "/"); host != "" {
			return "", invalid("path %q is ambiguous: %s may be a host or a directory; write dfs:/%s, or -c %s and dfs:/%s",
				text, host, rest, host, below)
		}
	}
	return cmp.Or(path, "/"), nil
}

var (
	accessModes = map[string]int{
		"r": os.O_RDONLY, "rdonly": os.O_RDONLY, "w": os.O_WRONLY, "wronly": os.O_WRONLY, "rw": os.O_RDWR, "rdwr": os.O_RDWR,
	}
	openFlags = map[string]int{
		"creat": os.O_CREATE, "create": os.O_CREATE, "excl": os.O_EXCL, "trunc": os.O_TRUNC, "append": os.O_APPEND,
		"sync": os.O_SYNC, "dsync": oflag.DataSync, "directory": oflag.Directory, "nofollow": oflag.NoFollow,
	}
)

// OpenFlags reads the flags of open(2), written as rw,creat,trunc or as O_RDWR|O_CREAT|O_TRUNC.
func OpenFlags(text string) (flags int, err error) {
	access := ""
	for _, word := range items(strings.ReplaceAll(strings.ToLower(text), "|", ",")) {
		word = strings.TrimPrefix(word, "o_")
		flag, known := openFlags[word]
		if mode, ok := accessModes[word]; ok {
			if access != "" {
				return 0, invalid("open flags %q: %s and %s exclude each other; rw is both reading and writing", text, access, word)
			}
			access, flag, known = word, mode, true
		}
		if !known {
			return 0, invalid("open flag %q is unknown; want some of r, w, rw, creat, excl, trunc, append, sync, dsync, "+
				"directory, nofollow, joined by commas", word)
		}
		flags |= flag
	}
	return flags, nil
}

// Mode reads permission bits in octal.
func Mode(text string) (os.FileMode, error) {
	bits, err := strconv.ParseUint(text, 8, 32)
	if err != nil || bits > 0o7777 {
		return 0, invalid("mode %q is not an octal number up to 7777; want permission bits such as 0644", text)
	}
	mode := os.FileMode(bits & 0o777)
	for bit, special := range map[uint64]os.FileMode{0o4000: os.ModeSetuid, 0o2000: os.ModeSetgid, 0o1000: os.ModeSticky} {
		if bits&bit != 0 {
			mode |= special
		}
	}
	return mode, nil
}
