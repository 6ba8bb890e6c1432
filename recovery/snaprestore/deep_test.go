package snaprestore

import (
	"runtime"
	"strings"
	"testing"

	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

func TestAVeryDeepPathIsRefusedCheaply(t *testing.T) {
	w := roomyWorld(t)
	old, _ := withAlbum(w)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := w.plan(old, Options{Path: "/album" + strings.Repeat("/a", 20_000)})
	runtime.ReadMemStats(&after)
	expect.Error(t, err, errors.KindNotExist, "neither the snapshot nor the present")
	if bytes := after.TotalAlloc - before.TotalAlloc; bytes > 32<<20 {
		t.Errorf("the refusal has allocated %d bytes", bytes)
	}
}
