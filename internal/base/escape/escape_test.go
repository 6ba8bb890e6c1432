package escape

import (
	"io"
	"math/rand"
	"strconv"
	"strings"
	"testing"
	"testing/quick"
	"unicode"
	"unicode/utf8"
)

func TestEscapes(t *testing.T) {
	for _, tt := range []struct{ in, name, text string }{
		{"größe 日本", "größe 日本", "größe 日本"},
		{"a\x1b[2Jb\r", `a\x1b[2Jb\r`, `a\x1b[2Jb\r`},
		{"\x9b\u009b\u202e", `\x9b\u009b\u202e`, `\x9b\u009b\u202e`},
		{"a\n\t\"\\", `a\n\t\"\\`, "a\n\t\"\\"},
	} {
		if name, text := Name(tt.in), Text(tt.in); name != tt.name || text != tt.text {
			t.Errorf("%q: Name %q, Text %q; want %q, %q", tt.in, name, text, tt.name, tt.text)
		}
		if got := NameFor(io.Discard, tt.in); got != tt.in {
			t.Errorf("%q for a pipe: %q", tt.in, got)
		}
	}
}

func TestNoControlCharacterIsLeft(t *testing.T) {
	property := func(raw []byte) bool {
		name, text := Name(string(raw)), Text(string(raw))
		back, err := strconv.Unquote(`"` + name + `"`)
		shown := name + strings.NewReplacer("\n", "", "\t", "").Replace(text)
		return err == nil && back == string(raw) && Text(text) == text &&
			utf8.ValidString(shown) && !strings.ContainsFunc(shown, unicode.IsControl)
	}
	if err := quick.Check(property, &quick.Config{MaxCount: 2000, Rand: rand.New(rand.NewSource(1))}); err != nil {
		t.Error(err)
	}
}
