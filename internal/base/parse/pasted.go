package parse

import (
	"io"
	"os"
	"regexp"
	"strings"
	"unicode"

	encoding "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// terminalCode matches colours and the brackets of a paste.
var terminalCode = regexp.MustCompile(`\x1b\[[0-9;]*[m~]`)

// ReadText reads at most bytesMax bytes of text. A byte order mark chooses the encoding, and is dropped.
func ReadText(r io.Reader, bytesMax int64) ([]byte, error) {
	return io.ReadAll(io.LimitReader(transform.NewReader(r, encoding.BOMOverride(transform.Nop)), bytesMax))
}

// Pasted returns the visible text of an ASCII key or token that has passed through editors, mail or terminals. It
// decodes UTF-16, drops invisible characters, and turns each carriage return into a newline.
func Pasted(text string) string {
	if decoded, _, err := transform.String(encoding.BOMOverride(transform.Nop), text); err == nil {
		text = decoded
	}
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\r':
			return '\n'
		case unicode.In(r, unicode.Cf, unicode.Cc) && !unicode.IsSpace(r): // also the zeros of UTF-16 without a mark
			return -1
		}
		return r
	}, terminalCode.ReplaceAllString(text, ""))
}

// PEM returns a file of keys or certificates in the form that encoding/pem demands. That package silently skips a block
// whose first line has a byte order mark or an indentation, or follows a file without a final newline.
func PEM(file []byte) (clean []byte) {
	text := strings.ReplaceAll(Pasted(string(file)), "----------BEGIN", "-----\n-----BEGIN")
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 0 {
			clean = append(clean, strings.Join(words, " ")+"\n"...)
		}
	}
	return clean
}

// ReadPEM is PEM for the file at path.
func ReadPEM(path string) ([]byte, error) {
	file, err := os.ReadFile(path)
	return PEM(file), err
}
