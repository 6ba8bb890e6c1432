package seglog

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The log has entries 1 to 4 in its first segment. The second replaces them from 3 on, and the third from 5 on.
func TestFragments(t *testing.T) {
	const size = 100
	for _, c := range []struct {
		name   string
		damage func(segments []string) error
		want   string // each entry's index, and the letter of its segment
	}{
		{"none", func([]string) error { return nil }, "1a2a3b4b5c"},
		{"a group's head", func(s []string) error { flip(t, s[0], Block+30); return nil }, "2a3b4b5c"},
		{"an entry that replaced another", func(s []string) error { flip(t, s[1], Block+size); return nil }, "1a2a4b5c"},
		{"a header", func(s []string) error { flip(t, s[1], 0); return nil }, "1a2a3a4a 3b4b5c"},
		{"a short file", func(s []string) error { return os.Truncate(s[1], 2*Block) }, "1a2a3b5c"},
		{"a lost segment", func(s []string) error { return os.Remove(s[1]) }, "1a2a3a4a 5c"},
	} {
		dir := t.TempDir()
		l := mustOpen(t, dir, still())
		for version, span := range [][2]uint64{{1, 4}, {3, 5}, {5, 5}} {
			if err := l.TruncateBack(span[0]); err != nil {
				t.Fatal(err)
			}
			for index := span[0]; index <= span[1]; index++ {
				appendN(t, l, index, index, version, size)
			}
		}
		if err := cmp.Or(l.Close(), c.damage(segFiles(t, dir))); err != nil {
			t.Fatal(err)
		}
		fragments, err := Fragments(dir)
		got := ""
		for _, f := range fragments {
			for _, index := range f.Indexes() {
				data, _ := f.Get(index)
				for version, letter := range "abc" {
					if bytes.Equal(data, payload(index, version, size)) {
						got += fmt.Sprintf("%d%c", index, letter)
					}
				}
			}
			got += " "
		}
		if err != nil || strings.TrimSpace(got) != c.want {
			t.Errorf("damage of %s: found %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}

func TestCheckEnd(t *testing.T) {
	for _, c := range []struct {
		name   string
		damage func(segment string) error
		isLost bool
	}{
		{name: "none", damage: func(string) error { return nil }},
		{name: "an earlier group", damage: func(s string) error { flip(t, s, Block+30); return nil }},
		{name: "the unused part", damage: func(s string) error { return os.Truncate(s, 4*Block) }},
		{name: "the last group", damage: func(s string) error { return os.Truncate(s, 2*Block) }, isLost: true},
		{name: "all content", damage: func(s string) error { return os.WriteFile(s, make([]byte, 4*Block), 0o600) }, isLost: true},
		{name: "the segment", damage: os.Remove, isLost: true},
		{name: "the directory", damage: func(s string) error { return os.RemoveAll(filepath.Dir(s)) }, isLost: true},
	} {
		dir := t.TempDir()
		l := mustOpen(t, dir, still())
		appendN(t, l, 1, 1, 0, 100)
		appendN(t, l, 2, 2, 0, 100)
		if err := cmp.Or(l.Close(), c.damage(segFiles(t, dir)[0])); err != nil {
			t.Fatal(err)
		}
		if err := CheckEnd(dir); (err != nil) != c.isLost {
			t.Errorf("damage of %s: %v", c.name, err)
		}
	}
}
