package main

import (
	"io"
	"slices"
	"strings"
	"testing"

	"dfs/blockstore"
	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/internal/base/errors"
	"dfs/recovery/snaprestore"
)

func TestUndeleteFromANamedSnapshot(t *testing.T) {
	found := snaprestore.Removals{List: []snaprestore.Removal{
		{Before: blockstore.Snapshot{Name: "new"}, Paths: map[string]bool{"/a": true, "/a/b": true}},
		{Before: blockstore.Snapshot{Name: "old"}, Paths: map[string]bool{"/c": true}},
	}}
	r := snapshotRestore{name: "old", path: "/"}
	removal, err := r.chooseRemoval(t.Context(), found)
	leftOut := []otherRemoval{{Snapshot: "new", Paths: 2, example: "/a"}}
	if err != nil || removal.Before.Name != "old" || !slices.Equal(r.result.OtherRemovals, leftOut) {
		t.Errorf("%+v, %+v, %v", removal, r.result, err)
	}
	r = snapshotRestore{name: "mistyped", path: "/"}
	if _, err := r.chooseRemoval(t.Context(), found); !errors.Is(err, errors.KindNotExist) {
		t.Errorf("a snapshot without a removal: %v", err)
	}
}

func TestUndeleteAsksWhichRemovalOrTakesTheLatest(t *testing.T) {
	found := snaprestore.Removals{List: []snaprestore.Removal{
		{Before: blockstore.Snapshot{Name: "new"}, Paths: map[string]bool{"/a": true}},
		{Before: blockstore.Snapshot{Name: "old"}, Paths: map[string]bool{"/b\x1b": true}, Bytes: 1 << 30},
	}}
	r := snapshotRestore{operator: &operator{progress: newStepLine(io.Discard)}}
	if removal, err := r.chooseRemoval(t.Context(), found); err != nil || removal.Before.Name != "new" {
		t.Errorf("without a terminal: %+v, %v", removal, err)
	}
	for typed, want := range map[string]string{"\n": "new", "0\n3\nx\n2\n": "old", "": ""} {
		var shown strings.Builder
		r.name = ""
		r.dialog = dialog.New(strings.NewReader(typed), &shown)
		removal, err := r.chooseRemoval(t.Context(), found)
		if removal.Before.Name != want || (err != nil) != (want == "") {
			t.Errorf("after %q: %+v, %v", typed, removal, err)
		}
		if !strings.Contains(shown.String(), `1.0 GiB; paths: 1, such as "/b\x1b"`) {
			t.Errorf("the question is %q", shown.String())
		}
	}
}
