package fs_test

import (
	"reflect"
	"testing"

	"dfs/fs"
	"dfs/internal/base/compat"
	"dfs/internal/base/feed"
	"dfs/internal/fileserver/seam"
	"dfs/internal/testing/fstest"
)

var (
	_ seam.Store = (*fstest.Store)(nil)
	_ seam.Clerk = announcingClerk{}
)

// announcingClerk adds an outbox to the fake clerk.
type announcingClerk struct {
	*fstest.Clerk
	compat.Port[*feed.Outbox]
}

func TestCompleteBackendGetsNoFallback(t *testing.T) {
	outbox := feed.NewOutbox(nil)
	store, clerk := &struct{ seam.Store }{}, &struct{ seam.Clerk }{announcingClerk{Port: compat.NewPort(outbox)}}
	be := fs.AdaptBackend(seam.Backend(store, clerk, nil))
	if be.Room != store {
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
