// Package escape makes users' text safe to show. A file name may hold any byte but NUL and the slash, so a name that
// is printed raw can move a terminal's cursor, set its title or reverse the direction of a line.
//
// Escapes are written as in Go and C: \x1b, \r, \u202e.
package escape

import (
	"io"
	"os"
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

// FirstLine returns s up to its first newline.
func FirstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return line
}
