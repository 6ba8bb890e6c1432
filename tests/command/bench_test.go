package command

import (
	"os"
	"testing"
)

func TestBench(t *testing.T) {
	dir, u := t.TempDir(), typist{t: t}
	u.run("", "bench --json --size 3M --files 10 --time 1ms "+dir, 0, `(?s)"size": 2097152.*"name": "read".*"cache": "evicted".*"name": "rm"`)
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	u.run("", "bench "+dir+"/missing", 1, "missing: no such file")
	u.run("", "bench /dev/null", 1, "not a directory")
	u.run("", "bench --size 1M "+dir, 2, "--size must be from 2M")
	u.run("", "bench --files 0 "+dir, 2, "--files must be from 1")
	u.run("", "bench", 2, "usage: dfs bench DIR")
}
