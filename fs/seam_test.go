package fs_test

import (
	"reflect"
	"testing"

	"dfs/fs"
	"dfs/internal/fileserver/seam"
	"dfs/internal/testing/fstest"
)

var (
	_ seam.Store = (*fstest.Store)(nil)
	_ seam.Clerk = (*fstest.Clerk)(nil)
)

func TestCompleteBackendGetsNoFallback(t *testing.T) {
	store, clerk := &struct{ seam.Store }{}, &struct{ seam.Clerk }{}
	be := fs.AdaptBackend(seam.Backend(store, clerk, nil))
	if be.Room != store {
		t.Error("the store's headroom is ignored")
	}
	parts := reflect.ValueOf(*be.Clerk)
	for i := range parts.NumField() {
		if parts.Field(i).Elem().Type() != reflect.TypeOf(clerk) {
			t.Errorf("seam.Clerk is no %v", parts.Field(i).Type())
		}
	}
}
