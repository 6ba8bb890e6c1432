package fs_test

import (
	"reflect"
	"testing"

	"dfs/fs"
	"dfs/internal/fileserver/seam"
	"dfs/internal/testing/fstest"
	"dfs/internal/vocab/feed"
)

var (
	_ seam.Store = (*fstest.Store)(nil)
	_ seam.Clerk = (*fstest.Clerk)(nil)
)

func TestCompleteBackendGetsNoFallback(t *testing.T) {
	outbox := feed.NewOutbox(nil)
	store, clerk := &struct{ seam.Store }{}, &struct{ seam.Clerk }{&fstest.Clerk{Notices: outbox}}
	be := fs.AdaptBackend(seam.Backend(store, clerk, nil))
	if be.Store != store {
		t.Error("the store's headroom is ignored")
	}
	if be.Outbox != outbox {
		t.Error("the clerk's outbox is ignored")
	}
	parts := reflect.ValueOf(*be.Clerk)
	for i := range parts.NumField() {
		if parts.Field(i).Elem().Type() != reflect.TypeOf(clerk) {
			t.Errorf("seam.Clerk is no %v", parts.Field(i).Type())
		}
	}
}
