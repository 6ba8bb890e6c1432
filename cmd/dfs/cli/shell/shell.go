// Package shell is the console of dfs shell: numbered file descriptors and a working directory over posixclient.
//
// A line is a command and its arguments, separated by white space. A line that begins with # is a comment. A word that
// begins with a quote is quoted (see splitWords). The TEXT of write is the rest of the line, quotes included.
//
// A script stops at its first error. On a terminal an error is shown and the console goes on.
package shell

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"dfs/internal/base/escape"
	"dfs/posixclient"
)

// lineBytesMax bounds one line of a script.
const lineBytesMax = 4 << 20

// UsageError is an error in the text of a line, as opposed to a failed operation.
type UsageError struct{ error }

func usagef(format string, args ...any) error { return UsageError{fmt.Errorf(format, args...)} }

// Shell is one console. It runs one script or one terminal, and is not safe for concurrent use.
type Shell struct {
	// Translate returns the path of dfs that an absolute path stands for. By default that is the same.
	Translate func(path string) string

	client     *posixclient.Client
	out        io.Writer
	onTerminal bool // output is escaped
	files      map[int]*posixclient.File
	cwd        string
}

// New returns a console that starts in the root directory and prints to out.
func New(client *posixclient.Client, out io.Writer) *Shell {
	return &Shell{client: client, out: out, onTerminal: escape.IsTerminal(out), files: map[int]*posixclient.File{}, cwd: "/",
		Translate: func(path string) string { return path }}
}

// RunScript runs the lines of in until the first error, and closes the files that are left open.
// A byte order mark is skipped, and selects UTF-16 if it is of that encoding.
func (s *Shell) RunScript(in io.Reader) error {
	defer s.closeAll()
	lines := bufio.NewScanner(transform.NewReader(in, unicode.BOMOverride(transform.Nop)))
	lines.Buffer(nil, lineBytesMax)
	n := 1
	for ; lines.Scan(); n++ {
		exit, err := s.run(lines.Text())
		if err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
		if exit {
			return nil
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line %d is longer than %d MiB; split it, or use dfs write", n, lineBytesMax>>20)
	}
	return lines.Err()
}

// run runs one line, and reports whether the line ends the console.
func (s *Shell) run(line string) (exit bool, err error) {
	name, rest := cutWord(strings.TrimPrefix(line, "\ufeff")) // scripts that were concatenated have several marks
	if name != "write" && strings.Contains(strings.TrimSpace(line), "\r") {
		return false, usagef("a carriage return stands inside the line; end lines with LF or CR LF")
	}
	switch {
	case name == "" || name[0] == '#':
		return false, nil
	case name == "exit" || name == "quit":
		return true, nil
	case name == "help" || name == "?":
		s.help()
		return false, nil
	}
	i := slices.IndexFunc(commands, func(c command) bool { return c.name == name })
	if i < 0 {
		return false, usagef("unknown command %q; type help", name)
	}
	c := commands[i]
	args, err := c.arguments(rest)
	if err != nil {
		return false, err
	}
	return false, c.run(s, args)
}

func (s *Shell) help() {
	for _, c := range commands {
		s.printf("  %-40s %s\n", c.name+" "+c.usage, c.help)
	}
	s.printf("  %-40s %s\n", "exit", "leave")
	s.printf("Quote a name that has spaces: open \"/my notes\"\n")
}

// printf ignores errors: a closed pipe ends the process with SIGPIPE.
func (s *Shell) printf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if s.onTerminal {
		text = escape.Text(text)
	}
	_, _ = io.WriteString(s.out, text)
}

// closeAll ignores errors, since every write was durable when it returned.
func (s *Shell) closeAll() {
	for _, f := range s.files {
		_ = f.Close()
	}
}
