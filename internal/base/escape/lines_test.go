package escape

import (
	"errors"
	"fmt"
	"os"
	"testing"
)

func TestNamesBeginNoLine(t *testing.T) {
	const name = "a\nb\x1b"
	missing := &os.PathError{Op: "open", Path: name, Err: errors.New("missing")}
	for _, c := range []struct{ got, want string }{
		{Sprintf("%s %q %v %-2s|%d\n", name, name, errors.New(name), "x", 1), `a\nb\x1b "a\nb\x1b" a\nb\x1b x |1` + "\n"},
		{Error(fmt.Errorf("%w\nadvice\n  command", missing)), "open a\\nb\\x1b: missing\n  advice\n  command"},
		{JSON([]byte("\"ü\u009b\U000e0001\"\n")), `"ü\u009b\udb40\udc01"` + "\n"},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}
