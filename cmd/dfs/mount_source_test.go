package main

import "testing"

func TestSplitSource(t *testing.T) {
	for source, want := range map[string][2]string{
		"a:1,b:2":            {"a:1,b:2", ""},
		"a:1,b:2:/x/y":       {"a:1,b:2", "/x/y"},
		"a:/":                {"a:/", ""},
		"a:/,b:/":            {"a:/,b:/", ""},
		"dfs://a:/x":         {"dfs://a", "/x"},
		"dfs://a":            {"dfs://a", ""},
		"[fd00::1]:1:/x:/,y": {"[fd00::1]:1", "/x:/,y"},
		"none:/x":            {"none", "/x"},
		":/x":                {"none", "/x"},
		"none:/":             {"none", ""},
	} {
		if cluster, subdir := splitSource(source); [2]string{cluster, subdir} != want {
			t.Errorf("%q is split into %q and %q, want %q", source, cluster, subdir, want)
		}
	}
}
