package main

import (
	"slices"
	"strings"
	"testing"
)

func TestLongRunHasArm64(t *testing.T) {
	t.Chdir("../../..")
	packages, err := findPackages(t.Context(), []string{"./fs/layout", "./pool/stripe", "./internal/base/retry"})
	must(t, err)
	var emulated []string
	for _, s := range planLong(packages, true) {
		for _, j := range s.jobs {
			if slices.Contains(j.env, "GOARCH=arm64") {
				emulated = append(emulated, strings.Join(slices.Concat(j.flags, j.packages), " "))
			}
		}
	}
	got := strings.Join(emulated, "\n")
	for _, want := range []string{"TestBucketGolden", "dfs/fs/layout", "dfs/pool/stripe"} {
		if !strings.Contains(got, want) || strings.Contains(got, "retry") {
			t.Errorf("the jobs for arm64 must have %s, and no package without golden files:\n%s", want, got)
		}
	}
	if !strings.Contains(strings.ReplaceAll(read(t, "scripts/lint.sh"), "'", ""), crossFlags+" ") {
		t.Errorf("scripts/lint.sh compiles with other flags than %s, so everything is compiled twice", crossFlags)
	}
}
