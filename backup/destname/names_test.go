package destname

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"dfs/fs/layout"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

// fileSystem returns the name under which it finds a file, or "" if it refuses that name.
type fileSystem func(name string) string

func (fs fileSystem) takes(names ...string) bool {
	seen := map[string]bool{"": true}
	for _, name := range names {
		if seen[fs(name)] {
			return false
		}
		seen[fs(name)] = true
	}
	return true
}

var refusedByWindows = regexp.MustCompile(`(?i)["*:<>?\\|\x01-\x1f]|[. ]$|^(nul|com1)(\.|$)`)

func windows(name string) string {
	if refusedByWindows.MatchString(name) || !utf8.ValidString(name) {
		return ""
	}
	return strings.ToUpper(name)
}

func refusing(pattern string) fileSystem {
	return func(name string) string {
		if regexp.MustCompile(pattern).MatchString(name) {
			return ""
		}
		return name
	}
}

func ecryptfs(name string) string {
	if len(name) > 143 {
		return ""
	}
	return name
}

func TestAssign(t *testing.T) {
	n := func(count int) string { return strings.Repeat("n", count) }
	for title, c := range map[string]struct {
		fs    fileSystem
		names [][2]string // the original and the copy, in the order of inode numbers
	}{
		"characters": {windows, [][2]string{{"2019: Rome", "2019_ Rome"}, {"a\n\"*<>\\|", "a_______"}, {"caf\xe9", "caf_"},
			{"Grüße 😀", "Grüße 😀"}, {"etc.", "etc_"}, {"etc ", "etc_ (2)"}, {"...", ".._"}}},
		"devices": {windows, [][2]string{{"nul", "nul_"}, {"COM1.tar.gz", "COM1_.tar.gz"}, {"null", "null"}}},
		"case": {windows, [][2]string{{"É.jpg", "É.jpg"}, {"é.jpg", "é (3).jpg"}, {"É (2).JPG", "É (2).JPG"},
			{".Profile", ".Profile"}, {".profile", ".profile (2)"}, {"N" + n(254), "N" + n(254)}, {n(255), n(250) + "~ (2)"}}},
		"a valid name stays": {windows, [][2]string{{"a?.txt", "a_ (2).txt"}, {"a:.txt", "a_ (3).txt"}, {"A_.txt", "A_.txt"}}},
		"length": {ecryptfs, [][2]string{{n(143), n(143)}, {n(200) + ".pdf", n(138) + "~.pdf"},
			{n(201) + ".pdf", n(134) + "~ (2).pdf"}, {n(141) + "日本", n(141) + "~"}, {"a:", "a:"}, {"A:", "A:"}}},
		"only what is refused": {refusing(`\\`), [][2]string{{`a\b:c`, "a_b:c"}}},
		"ASCII":                {refusing(`[^[:ascii:]]`), [][2]string{{"日本.txt", "__.txt"}, {"東京.txt", "__ (2).txt"}}},
		"normal forms":         {norm.NFD.String, [][2]string{{"\u00fc", "\u00fc"}, {"u\u0308", "u\u0308 (2)"}}},
	} {
		names := learn(c.fs.takes).Assign(func(add func(layout.Entry)) {
			for i, pair := range slices.Backward(c.names) {
				add(layout.Entry{Name: pair[0], Ino: uint64(i)})
			}
		})
		var copies []string
		for _, pair := range c.names {
			got := names.OfCopy(pair[0])
			if got != pair[1] || names.Original(got) != pair[0] {
				t.Errorf("%s: %q becomes %q, which stands for %q; want %q", title, pair[0], got, names.Original(got), pair[1])
			}
			copies = append(copies, got)
		}
		if !c.fs.takes(copies...) {
			t.Errorf("%s: the file system does not take %q", title, copies)
		}
	}
}

func TestLinuxFileSystemHasNoLimits(t *testing.T) {
	dir := t.TempDir()
	rules := expect.Value(Probe(expect.Value(os.OpenRoot(dir))))
	rules.Assign(func(func(layout.Entry)) { t.Errorf("the rules are %+v", rules) })
	expect.Names(t, dir)
}

// A later run would otherwise choose other names.
func TestFullDiskRefusesNoName(t *testing.T) {
	dir := smalldisk.New(t, "1m,nr_inodes=2") // the root and the directory of the probe
	if rules, err := Probe(expect.Value(os.OpenRoot(dir))); err == nil || !strings.Contains(err.Error(), "no space") {
		t.Errorf("the rules are %+v, and the error is %v", rules, err)
	}
	expect.Names(t, dir)
}
