package leaveout_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/leaveout"
)

func numbered(n int) (paths []string) {
	for i := range n {
		paths = append(paths, fmt.Sprintf("/films/%03d", i))
	}
	return paths
}

func TestClean(t *testing.T) {
	longest := "/" + strings.Repeat("x", leaveout.ListBytesMax-1)
	for _, c := range []struct{ given, want []string }{
		{nil, nil},
		{[]string{"films/", "//cameras/./", "/films"}, []string{"/cameras", "/films"}},
		{[]string{"/films/old", "/films 2", "/films", "/filmset"}, []string{"/films", "/films 2", "/filmset"}},
		{[]string{"/a,b", "/é\n"}, []string{"/a,b", "/é\n"}},
		{numbered(leaveout.PathsMax), numbered(leaveout.PathsMax)},
		{append(numbered(2*leaveout.PathsMax), "/films"), []string{"/films"}},
		{[]string{longest}, []string{longest}},
	} {
		if got, err := leaveout.Clean(c.given); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%q: got %q, %v; want %q", c.given, got, err, c.want)
		}
	}
}

func TestCleanRefuses(t *testing.T) {
	for _, c := range []struct {
		given []string
		want  string
	}{
		{[]string{"/films", ""}, "is empty"},
		{[]string{"/"}, "the root"},
		{[]string{"."}, "the root"},
		{[]string{"/films/.."}, "the root"},
		{[]string{"/caf\xe9"}, `"/caf\xe9", which is not UTF-8`},
		{[]string{"/a\x00b"}, "not UTF-8 text"},
		{numbered(leaveout.PathsMax + 1), "at most 64 folders"},
		{[]string{strings.Repeat("x", leaveout.ListBytesMax)}, "4096 bytes together"},
		{[]string{strings.Repeat("&", leaveout.ListBytesMax/2)}, "4096 bytes together"},
	} {
		if _, err := leaveout.Clean(c.given); !errors.Is(err, errors.KindInvalid) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.20q: got %v, want %q", c.given, err, c.want)
		}
	}
}
