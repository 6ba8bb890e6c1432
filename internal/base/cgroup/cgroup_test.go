package cgroup

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestMemoryLimit(t *testing.T) {
	type files map[string]string
	const v1, v2 = "5:cpu:/c\n4:memory:/a/b\n0::/\n", "0::/a/b\n"
	for name, c := range map[string]struct {
		groups string
		files  files
		want   int64
	}{
		"v2":                  {v2, files{"a/b/memory.max": "100", "a/memory.max": "200", "a/c/memory.max": "1"}, 100},
		"v2, an ancestor":     {v2, files{"a/b/memory.max": "max", "a/memory.max": "200"}, 200},
		"v2, throttled":       {v2, files{"a/b/memory.max": "100", "a/b/memory.high": "50"}, 50},
		"v2, a namespace":     {"0::/\n", files{"memory.max": "100"}, 100},
		"v1":                  {v1, files{"memory/a/b/memory.limit_in_bytes": "100"}, 100},
		"v1, a container":     {v1, files{"memory/memory.limit_in_bytes": "100"}, 100},
		"v1, inside of one":   {v1, files{"memory/b/memory.limit_in_bytes": "100"}, 100},
		"v1, hidden ancestor": {v1, files{"memory/memory.stat": "rss 1\nhierarchical_memory_limit 70\nswap 2"}, 70},
		"no limit":            {v2, files{"a/b/memory.max": "max"}, math.MaxInt64},
		"no cgroups":          {"", nil, math.MaxInt64},
		"garbage":             {"x\n0::/../../y\n", files{"memory.max": "-1"}, math.MaxInt64},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}}
		for file, text := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		if got := memoryLimit(root); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
