package lockserver_test

import (
	"reflect"
	"testing"

	"dfs/internal/fileserver/seam"
	"dfs/lockserver"
)

func TestCompleteHolderGetsNoFallback(t *testing.T) {
	h := &struct{ seam.Holder }{}
	parts := reflect.ValueOf(*lockserver.AdaptHolder(h))
	for i := range parts.NumField() {
		if parts.Field(i).Elem().Type() != reflect.TypeOf(h) {
			t.Errorf("seam.Holder is no %v", parts.Field(i).Type())
		}
	}
}
