package main

import (
	"slices"
	"testing"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/recovery/snaprestore"
)

func TestUndeleteFromANamedSnapshot(t *testing.T) {
	found := snaprestore.Removals{List: []snaprestore.Removal{
		{Before: blockstore.Snapshot{Name: "new"}, Paths: map[string]bool{"/a": true, "/a/b": true}},
		{Before: blockstore.Snapshot{Name: "old"}, Paths: map[string]bool{"/c": true}},
	}}
	r := snapshotRestore{name: "old", path: "/"}
	removal, err := r.chooseRemoval(found)
	leftOut := []otherRemoval{{Snapshot: "new", Paths: 2, example: "/a"}}
	if err != nil || removal.Before.Name != "old" || !slices.Equal(r.result.OtherRemovals, leftOut) {
		t.Errorf("%+v, %+v, %v", removal, r.result, err)
	}
	r = snapshotRestore{name: "mistyped", path: "/"}
	if _, err := r.chooseRemoval(found); !errors.Is(err, errors.KindNotExist) {
		t.Errorf("a snapshot without a removal: %v", err)
	}
}
