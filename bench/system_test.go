package main

import (
	"errors"
	"reflect"
	"strings"
	"testing"
)

func TestATwinDiffersOnlyInItsBinary(t *testing.T) {
	twins := map[string]string{systemBefore: systemDFS}
	for name := range dfsSystems {
		twins["before-"+name] = name
	}
	for twin, name := range twins {
		got, err := newSystem(config{dfs: "new", before: "old"}, twin)
		want, wantErr := newSystem(config{dfs: "old", before: "old"}, name)
		if err != nil || wantErr != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is %+v (%v), want %+v (%v)", twin, got, err, want, wantErr)
		}
		for _, spec := range rowSpecs {
			if rowRunsOn(spec.name, twin) != rowRunsOn(spec.name, name) {
				t.Errorf("%s runs on only one of %s and %s", spec.name, twin, name)
			}
		}
	}
}

func TestATwinNeedsABinaryAndAVariantOfDFS(t *testing.T) {
	if _, err := newSystem(config{dfs: "new"}, "before-box"); err == nil || !strings.Contains(err.Error(), "-before") {
		t.Errorf("before-box without a binary: %v", err)
	}
	for _, name := range []string{"before-moosefs", "before-", "before-before"} {
		if _, err := newSystem(config{dfs: "new", before: "old"}, name); !errors.Is(err, errNoSuchSystem) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
