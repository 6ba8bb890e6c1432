package fuse

import (
	"reflect"
	"testing"

	"dfs/fs"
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
