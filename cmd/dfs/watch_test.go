package main

import (
	"strings"
	"syscall"
	"testing"

	"dfs/cmd/dfs/cli/changes"
	"dfs/internal/vocab/feed"
)

func TestWatchLines(t *testing.T) {
	const file, dir = syscall.S_IFREG, syscall.S_IFDIR
	for _, c := range []struct {
		change     changes.Change
		text, json string
	}{
		{changes.Change{Kind: feed.CloseWrite, Type: file, Path: "/a b/é"},
			"close-write\t/a b/é", `{"change":"close-write","type":"file","path":"/a b/é"}`},
		{changes.Change{Kind: feed.Attrib, Type: dir, Path: "/"},
			"attrib\t/", `{"change":"attrib","type":"directory","path":"/"}`},
		{changes.Change{Kind: feed.Move, Type: dir, Path: "/a", To: "/b"},
			"move\t/a/\t/b/", `{"change":"move","type":"directory","path":"/a","to":"/b"}`},
		{changes.Change{Kind: feed.Delete, Type: syscall.S_IFLNK, Path: "/\n\t\x1b\\"},
			"delete\t" + `/\n\t\x1b\\`, `{"change":"delete","type":"symlink","path":"/\n\t\u001b\\"}`},
		{changes.Change{Kind: feed.Move, Type: file, Path: "/\xff", To: "/\xfe"}, "move\t/\\xff\t/\\xfe",
			`{"change":"move","type":"file","path":"/�","path_base64":"L/8=","to":"/�","to_base64":"L/4="}`},
		{changes.Change{Kind: feed.Gap, Reason: "a\nb\tc"}, "gap\t" + `a\nb\tc`, `{"change":"gap","reason":"a\nb\tc"}`},
	} {
		for asJSON, want := range map[bool]string{false: c.text, true: c.json} {
			var out strings.Builder
			w := watching{operator: &operator{out: &out}, asJSON: asJSON}
			if err := w.print(c.change); err != nil || out.String() != want+"\n" {
				t.Errorf("got %q, %v; want the line %q", &out, err, want)
			}
		}
	}
}
