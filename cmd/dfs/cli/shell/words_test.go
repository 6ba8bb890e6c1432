package shell

import (
	"errors"
	"math/rand"
	"slices"
	"strings"
	"testing"
	"testing/quick"

	"dfs/internal/base/escape"
)

func TestSplitWords(t *testing.T) {
	for line, want := range map[string][]string{
		` a	 b `:            {"a", "b"},
		`"/a b" rw`:         {"/a b", "rw"},
		`it's a"b c" d\e`:   {"it's", `a"b`, `c"`, `d\e`},
		`'a\n"' "\"\x1b\\"`: {`a\n"`, "\"\x1b\\"},
		`"a b"/'c d'.txt e`: {"a b/c d.txt", "e"},
		"\"\xff é\" ''":     {"\xff é", ""},
	} {
		if got, err := splitWords(line); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v; want %q", line, got, err, want)
		}
	}
	for line, cause := range map[string]string{`"a b`: "not closed", `'a'b'`: "not closed", `"a\q"`: "unknown escape", `"a\`: "escape"} {
		if _, err := splitWords(line); !errors.As(err, new(UsageError)) || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s: %v; want a usage error with %q", line, err, cause)
		}
	}
}

// Any name that ls shows can be typed again between double quotes.
func TestListedNamesCanBeTyped(t *testing.T) {
	property := func(raw []byte, text string) bool {
		got, err := splitWords(`"` + escape.Name(string(raw)) + `" "` + escape.Name(text) + `"`)
		return err == nil && slices.Equal(got, []string{string(raw), text})
	}
	if err := quick.Check(property, &quick.Config{MaxCount: 2000, Rand: rand.New(rand.NewSource(1))}); err != nil {
		t.Error(err)
	}
}
