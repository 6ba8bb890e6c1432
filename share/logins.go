package share

import (
	"fmt"
	"io"
	"os"
	"strings"

	"dfs/internal/base/parse"
)

const loginFileBytesMax = 1 << 20

// ReadLogins calls add for each line of a key or password file that is neither blank nor a comment.
// A file without such a line is an error.
func ReadLogins(path string, add func(line string) error) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s must be a regular file, because it is read again at each login", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return ParseLogins(path, f, add)
}

// ParseLogins is ReadLogins for the content of a file or a pipe.
func ParseLogins(path string, content io.Reader, add func(line string) error) error {
	data, err := io.ReadAll(io.LimitReader(content, loginFileBytesMax+1))
	if err != nil {
		return err
	}
	if len(data) > loginFileBytesMax {
		return fmt.Errorf("%s is larger than 1 MiB", path)
	}
	text := strings.NewReplacer("\r\n", "\n", "\r\x00\n", "\n").Replace(string(data)) // keeps the line numbers right
	found := false
	for i, line := range strings.Split(parse.Pasted(text), "\n") {
		if line = strings.Join(strings.Fields(line), " "); line == "" || line[0] == '#' {
			continue
		}
		if err := add(line); err != nil {
			return fmt.Errorf("%s, line %d: %w", path, i+1, err)
		}
		found = true
	}
	if !found {
		return fmt.Errorf("%s has no entry, so nobody can log in", path)
	}
	return nil
}
