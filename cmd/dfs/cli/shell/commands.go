package shell

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"dfs/cmd/dfs/cli/shell/listing"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/posixclient"
)

const (
	firstDescriptor = 3       // as in a process
	readBytesMax    = 1 << 20 // of one read command
)

// command is one command of the console.
type command struct {
	name, usage, help string
	required          int      // number of arguments
	defaults          []string // of the optional arguments
	run               func(s *Shell, args []string) error
}

// commands is in the order of help.
var commands = []command{
	{"open", "FILE [FLAGS [MODE]]", "open; prints the descriptor. FLAGS: r, w, rw, creat, excl, trunc, append, …",
		1, []string{"r", "0644"}, onPath((*Shell).open)},
	{"close", "FD", "close", 1, nil, (*Shell).close},
	{"read", "FD [COUNT]", "read COUNT bytes (default 4096) at the offset", 1, []string{"4096"}, onFile((*Shell).read)},
	{"write", "FD TEXT…", `write the rest of the line, quotes too; \n and \t are understood`, 2, nil, onFile((*Shell).write)},
	{"seek", "FD OFFSET [set|cur|end|data|hole]", "move the offset", 2, []string{"set"}, onFile((*Shell).seek)},
	{"trunc", "FD SIZE", "set the size", 2, nil, onFile((*Shell).truncate)},
	{"sync", "[FD]", "make a file, or everything, durable", 0, []string{""}, (*Shell).sync},
	{"fds", "", "list the open descriptors", 0, nil, (*Shell).descriptors},
	{"ls", "[PATH]", "list a directory", 0, []string{"."}, onPath((*Shell).list)},
	{"cd", "DIR", "change the directory", 1, nil, onPath((*Shell).chdir)},
	{"cat", "FILE", "print a file", 1, nil, onPath((*Shell).cat)},
	{"mkdir", "DIR", "make a directory", 1, nil, onPath((*Shell).mkdir)},
	{"rm", "PATH", "remove a file or an empty directory", 1, nil, onPath((*Shell).remove)},
	{"mv", "OLD NEW", "rename", 2, nil, onPath((*Shell).rename)},
	{"ln", "TARGET NAME", "make a symbolic link", 2, nil, (*Shell).symlink},
}

// arguments splits what follows the command's name, and fills in the defaults.
func (c command) arguments(rest string) (args []string, err error) {
	if c.name == "write" {
		fd, text := cutWord(rest)
		if strings.TrimSpace(text) != "" {
			args = []string{fd, strings.TrimLeft(text, " \t")}
		}
	} else if args, err = splitWords(rest); err != nil {
		return nil, err
	}
	optional := len(args) - c.required
	if optional < 0 || optional > len(c.defaults) {
		return nil, usagef("usage: %s %s", c.name, c.usage)
	}
	return append(args, c.defaults[optional:]...), nil
}

// onPath adapts a command whose first argument is a path.
func onPath(run func(s *Shell, path string, args []string) error) func(*Shell, []string) error {
	return func(s *Shell, args []string) error {
		path, err := s.absolute(args[0])
		if err != nil {
			return err
		}
		return run(s, path, args[1:])
	}
}

// onFile adapts a command whose first argument is a descriptor.
func onFile(run func(s *Shell, f *posixclient.File, args []string) error) func(*Shell, []string) error {
	return func(s *Shell, args []string) error {
		fd, err := s.descriptor(args[0])
		if err != nil {
			return err
		}
		return run(s, s.files[fd], args[1:])
	}
}

func (s *Shell) absolute(word string) (string, error) {
	path, err := parse.Path(word)
	switch {
	case err != nil:
		return "", UsageError{err}
	case path == "": // it would stand for the working directory
		return "", usagef("the path is empty; write . for the working directory")
	case path[0] == '/':
		return s.Translate(path), nil
	}
	return strings.TrimRight(s.cwd, "/") + "/" + path, nil
}

// descriptor returns the number of an open file.
func (s *Shell) descriptor(word string) (int, error) {
	fd, err := strconv.Atoi(word)
	if err != nil {
		return 0, usagef("descriptor %q: want a number that open gave", word)
	}
	if s.files[fd] == nil {
		return 0, fmt.Errorf("descriptor %d is not open", fd)
	}
	return fd, nil
}

func (s *Shell) open(path string, args []string) error {
	flags, err := parse.OpenFlags(args[0])
	if err != nil {
		return UsageError{err}
	}
	mode, err := parse.Mode(args[1])
	if err != nil {
		return UsageError{err}
	}
	f, err := s.client.Open(path, flags, mode)
	if err != nil {
		return err
	}
	fd := firstDescriptor
	for s.files[fd] != nil {
		fd++
	}
	s.files[fd] = f
	s.printf("%d\n", fd)
	return nil
}

func (s *Shell) close(args []string) error {
	fd, err := s.descriptor(args[0])
	if err != nil {
		return err
	}
	defer delete(s.files, fd)
	return s.files[fd].Close()
}

func (s *Shell) read(f *posixclient.File, args []string) error {
	count, err := parse.Size(args[0])
	if err != nil {
		return UsageError{err}
	}
	buf := make([]byte, min(count, readBytesMax))
	n, err := f.Read(buf)
	switch {
	case errors.Is(err, io.EOF):
		s.printf("(end of file)\n")
	case err != nil:
		return err
	default:
		s.printf("%s\n", strings.TrimSuffix(string(buf[:n]), "\n"))
	}
	return nil
}

func (s *Shell) write(f *posixclient.File, args []string) error {
	n, err := f.Write([]byte(strings.NewReplacer(`\n`, "\n", `\t`, "\t", `\\`, `\`).Replace(args[0])))
	if err == nil {
		s.printf("%d bytes\n", n)
	}
	return err
}

func (s *Shell) seek(f *posixclient.File, args []string) error {
	distance, backwards := strings.CutPrefix(args[0], "-")
	offset, err := parse.Size(distance)
	if err != nil {
		return usagef("offset: %w", err)
	}
	if backwards {
		offset = -offset
	}
	whence := slices.Index([]string{"set", "cur", "end", "data", "hole"}, args[1])
	if whence < 0 {
		return usagef("%q: want set, cur, end, data or hole", args[1])
	}
	at, err := f.Seek(offset, whence)
	if err == nil {
		s.printf("%d\n", at)
	}
	return err
}

func (s *Shell) truncate(f *posixclient.File, args []string) error {
	size, err := parse.Size(args[0])
	if err != nil {
		return UsageError{err}
	}
	return f.Truncate(size)
}

func (s *Shell) sync(args []string) error {
	if args[0] == "" {
		return s.client.Sync()
	}
	fd, err := s.descriptor(args[0])
	if err != nil {
		return err
	}
	return s.files[fd].Sync()
}

func (s *Shell) descriptors([]string) error {
	for _, fd := range slices.Sorted(maps.Keys(s.files)) {
		f := s.files[fd]
		info, err := f.Stat()
		if err != nil {
			return err
		}
		offset, err := f.Seek(0, io.SeekCurrent)
		if err != nil {
			return err
		}
		name := f.Name()
		if s.onTerminal {
			name = escape.Name(name)
		}
		s.printf("%d  %s  inode %d  offset %d  size %d\n", fd, name, f.Ino(), offset, info.Size())
	}
	return nil
}

func (s *Shell) list(path string, _ []string) error {
	return listing.Write(s.out, s.client, path, listing.Long)
}

func (s *Shell) chdir(path string, _ []string) error {
	info, err := s.client.Stat(path)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return fmt.Errorf("%s is not a directory", path)
	}
	s.cwd = path
	return nil
}

func (s *Shell) cat(path string, _ []string) error {
	data, err := s.client.ReadFile(path)
	if err == nil {
		s.printf("%s", data)
	}
	return err
}

func (s *Shell) mkdir(path string, _ []string) error  { return s.client.Mkdir(path, 0o755) }
func (s *Shell) remove(path string, _ []string) error { return s.client.Remove(path) }

func (s *Shell) rename(path string, args []string) error {
	newPath, err := s.absolute(args[0])
	if err != nil {
		return err
	}
	return s.client.Rename(path, newPath)
}

func (s *Shell) symlink(args []string) error {
	path, err := s.absolute(args[1])
	if err != nil {
		return err
	}
	return s.client.Symlink(args[0], path)
}
