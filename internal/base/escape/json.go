package escape

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf16"
)

// JSON escapes the control and format characters that encoding/json leaves raw. The value stays the same.
func JSON(encoded []byte) string {
	var out strings.Builder
	for _, r := range string(encoded) {
		if r == '\n' || unicode.IsGraphic(r) {
			out.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&out, `\u%04x`, unit)
		}
	}
	return out.String()
}

// JSONWriter applies JSON to each write, which must consist of whole characters.
type JSONWriter struct{ To io.Writer }

// Write implements io.Writer.
func (w JSONWriter) Write(encoded []byte) (int, error) {
	if _, err := io.WriteString(w.To, JSON(encoded)); err != nil {
		return 0, err
	}
	return len(encoded), nil
}
