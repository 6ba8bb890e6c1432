package main

import (
	"slices"
	"testing"

	"dfs/cmd/dfs/cli/workload"
)

func TestPlanAddsOnlyWhatARowDependsOn(t *testing.T) {
	var names []string
	for _, row := range planRows(slices.Concat(workload.Groups(nil)...), func(name string) bool { return name == "rename" }) {
		names = append(names, row.Name)
	}
	if want := []string{"create", "readsmall", "readwarm", "rename"}; !slices.Equal(names, want) {
		t.Errorf("plan %v, want %v", names, want)
	}
}
