package parse

import (
	"os"
	"testing"
)

func TestOpenFlags(t *testing.T) {
	for text, want := range map[string]int{
		"r": os.O_RDONLY, "rw,creat,trunc": os.O_RDWR | os.O_CREATE | os.O_TRUNC, "O_WRONLY|O_APPEND": os.O_WRONLY | os.O_APPEND,
		"r,w": -1, "rw,w": -1, "x": -1, "creat": os.O_CREATE,
	} {
		got, err := OpenFlags(text)
		if want < 0 && err == nil || want >= 0 && (err != nil || got != want) {
			t.Errorf("%q: %#o, %v; want %#o", text, got, err, want)
		}
	}
}

func TestMode(t *testing.T) {
	accepts(t, Mode, map[string]os.FileMode{"644": 0o644, "0": 0, "07001": os.ModeSetuid | os.ModeSetgid | os.ModeSticky | 1})
	refuses(t, Mode, map[string]string{"9": "octal", "10000": "octal", "u+x": "octal"})
}

func TestPath(t *testing.T) {
	accepts(t, Path, map[string]string{
		"/a": "/a", "a": "a", "": "", "dfs:/a": "/a", "dfs:a": "a", "dfs:": "/", "dfs:///a": "///a", "/dfs:a": "/dfs:a",
	})
	refuses(t, Path, map[string]string{"dfs://boxa/a/b": "-c boxa and dfs:/a/b"})
}
