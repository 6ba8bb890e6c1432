package escape

import (
	"fmt"
	"strings"
)

// ShellWord quotes s for a shell, if that is needed. The result is one line of printable text.
func ShellWord(s string) string {
	if s != "" && strings.Trim(strings.ToLower(s), "abcdefghijklmnopqrstuvwxyz0123456789._-/") == "" {
		return s
	}
	if Line(s) != s {
		return dollarQuoted(s)
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// ShellWords joins the ShellWord of each word with spaces.
func ShellWords(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = ShellWord(word)
	}
	return strings.Join(quoted, " ")
}

// dollarQuoted uses the $'…' of bash and zsh. A quote becomes \047, so that any other shell still reads one word.
func dollarQuoted(s string) string {
	var word strings.Builder
	for _, b := range []byte(s) {
		switch {
		case b == '\n':
			word.WriteString(`\n`)
		case b < ' ', b > '~', b == '\'', b == '\\':
			fmt.Fprintf(&word, `\%03o`, b)
		default:
			word.WriteByte(b)
		}
	}
	return "$'" + word.String() + "'"
}
