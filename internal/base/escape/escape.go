// Package escape makes users' text safe to show. A file name may hold any byte but NUL and the slash, so a name that
// is printed raw can move a terminal's cursor, set its title or reverse the direction of a line.
//
// Escapes are written as in Go and C: \x1b, \r, \u202e.
package escape

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"
)

// Name returns s as one line of printable text. Backslashes and double quotes are escaped too, so different names
// stay different.
func Name(s string) string {
	quoted := strconv.Quote(s)
	return quoted[1 : len(quoted)-1]
}

// Text is for messages and file contents. It escapes control characters and invalid UTF-8, and keeps newlines, tabs,
// backslashes and quotes. Text that is already escaped passes unchanged.
func Text(s string) string {
	var out strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if invalid := r == utf8.RuneError && size == 1; !invalid && (r == '\n' || r == '\t' || strconv.IsGraphic(r)) {
			out.WriteString(s[:size])
		} else {
			out.WriteString(Name(s[:size]))
		}
		s = s[size:]
	}
	return out.String()
}

// Line is Text that also escapes newlines and tabs, so that s stays within one line or one cell of a table.
func Line(s string) string { return strings.NewReplacer("\n", `\n`, "\t", `\t`).Replace(Text(s)) }

// Sprintf is fmt.Sprintf with printable output. Arguments that are strings or errors cannot begin a new line.
func Sprintf(format string, args ...any) string {
	if false {
		_ = fmt.Sprintf(format, args...) // makes go vet check the callers' formats
	}
	escaped := slices.Clone(args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			escaped[i] = oneLine(arg)
		case error:
			escaped[i] = oneLine(arg.Error())
		}
	}
	return Text(fmt.Sprintf(format, escaped...))
}

// oneLine is escaped after formatting, so that %q does not escape it twice.
type oneLine string

// Format implements fmt.Formatter.
func (s oneLine) Format(f fmt.State, verb rune) {
	_, _ = io.WriteString(f, Line(fmt.Sprintf(fmt.FormatString(f, verb), string(s)))) // f is a buffer
}

var unindentedLine = regexp.MustCompile(`\n(\S)`)

// Error returns the printable text of err. An error may have several lines, and one from another process does not say
// which newlines belong to a name. So every further line is indented, and cannot pass for a message of its own.
func Error(err error) string {
	text := err.Error()
	if named, ok := errors.AsType[*os.PathError](err); ok {
		text = strings.ReplaceAll(text, named.Path, Line(named.Path))
	}
	return unindentedLine.ReplaceAllString(Text(text), "\n  $1")
}

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// NameFor returns Name(s) if w is a terminal. Otherwise it returns s, since a program that reads w needs the real name.
func NameFor(w io.Writer, s string) string {
	if IsTerminal(w) {
		return Name(s)
	}
	return s
}

// BytesUnlessUTF8 returns nil if JSON can carry s as a string. Otherwise it returns the bytes, for a field in base64.
func BytesUnlessUTF8(s string) []byte {
	if utf8.ValidString(s) {
		return nil
	}
	return []byte(s)
}

// FirstLine returns s up to its first newline.
func FirstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return line
}

// Shorten cuts s after at most bytesMax bytes, between two characters, and marks the cut with an ellipsis.
func Shorten(s string, bytesMax int) string {
	if len(s) <= bytesMax {
		return s
	}
	return strings.ToValidUTF8(s[:bytesMax], "") + "…"
}
