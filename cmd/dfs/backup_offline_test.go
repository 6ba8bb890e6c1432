package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"dfs/backup/archive"
)

func TestIncompleteChainIsNeverCalledIntact(t *testing.T) {
	t.Chdir(t.TempDir())
	var file bytes.Buffer
	w, err := archive.NewWriter(&file, archive.Header{Name: "monday", Snapshot: archive.Point{View: 1, UnixNano: 1}})
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Finish(); err != nil {
		t.Fatal(err)
	}
	err = cmp.Or(os.WriteFile("000001.dfsb", file.Bytes(), 0o600), os.WriteFile("000001.incomplete", nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"verify .", "verify 000001.dfsb", "extract --at 1 . / copy"} {
		var out strings.Builder
		root := newRoot()
		root.SetOut(&out)
		root.SetErr(&out)
		root.SetArgs(strings.Fields("backup " + line))
		err := root.ExecuteContext(t.Context())
		if text := fmt.Sprint(out.String(), err); !strings.Contains(text, "incomplete") || strings.Contains(text, "intact") {
			t.Errorf("%s: %s", line, text)
		}
	}
}
