package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/cmd/dfs/cli/workload"
)

func TestFollowNoticesAStaleMount(t *testing.T) {
	stale := t.TempDir()
	if err := workload.WriteFile(t.Context(), filepath.Join(stale, "followed"), mebi); err != nil {
		t.Fatal(err)
	}
	site := workload.Site{Dir: t.TempDir(), Sizes: workload.Sizes{Duration: time.Minute}}
	var got error
	groups := sharingGroups(func(_ string, use func(string) error) error { return use(stale) })
	if err := site.Run(t.Context(), groups[0], func(_ workload.Row, _ float64, err error) { got = err }); err != nil {
		t.Fatal(err)
	}
	if got == nil || !strings.Contains(got.Error(), "stale data") {
		t.Errorf("error %v, want stale data", got)
	}
}
