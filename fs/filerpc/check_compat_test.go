package filerpc

import (
	"testing"

	"dfs/blockstore/raftstore"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
)

var _ snapshotHolder = (*raftstore.Node)(nil)

func TestReleasedHoldableChecksNoSnapshot(t *testing.T) {
	_, err := NewChecker(struct{ Holdable }{}, nil).checkSnapshot(t.Context(), 5, fsck.Options{})
	if !errors.Is(err, errors.KindNotSupported) {
		t.Fatal(err)
	}
}
