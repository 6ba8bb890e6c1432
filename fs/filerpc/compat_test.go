package filerpc

import (
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/fileserver/router"
)

// A node's file server is also the source of a mount.
var _ snapshotter = router.Source(nil)

func TestReleasedFileSystemHasNoSnapshots(t *testing.T) {
	s := adaptSnapshots(struct{ FileSystem }{})
	if list, err := s.list(t.Context()); len(list) != 0 || err != nil {
		t.Errorf("list: %v, %v", list, err)
	}
	if _, err := s.at(7); !errors.Is(err, errors.KindStale) {
		t.Errorf("at: %v", err)
	}
}
