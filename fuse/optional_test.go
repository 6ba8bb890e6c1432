package fuse

import (
	"context"
	"reflect"
	"testing"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/router"
)

// TestServerHasEveryOptional: a changed method signature would otherwise switch a mechanism off without a compile error.
func TestServerHasEveryOptional(t *testing.T) {
	found := reflect.ValueOf(optionalOf(new(fs.Server)))
	for i := range found.NumField() {
		if found.Field(i).IsNil() {
			t.Errorf("fs.Server is no %v", found.Field(i).Type())
		}
	}
}

// serverSource is a file server that can stand behind a router.
type serverSource struct{ *fs.Server }

func (serverSource) Snapshots(context.Context) ([]blockstore.Snapshot, error) { return nil, nil }
func (serverSource) At(blockstore.View) fs.FileSystem                         { return nil }

// TestRouterHasEveryOptional: every full mount serves its file server through a router.
func TestRouterHasEveryOptional(t *testing.T) {
	r, err := router.New(t.Context(), serverSource{new(fs.Server)}, router.Options{})
	if err != nil {
		t.Fatal(err)
	}
	found := reflect.ValueOf(optionalOf(r.ForKernel()))
	for i := range found.NumField() {
		if found.Field(i).IsNil() {
			t.Errorf("the router hides %v", found.Field(i).Type())
		}
	}
}
