package command

import (
	"os"
	"path/filepath"
	"testing"
)

func TestSeveralDataDirectories(t *testing.T) {
	u, dir := typist{t: t}, t.TempDir()
	const node = " --no-start --listen 127.0.0.1:1 --config "
	for _, command := range []string{"init" + node + dir + "/c", "join x" + node + dir + "/c", "server --log-level none"} {
		u.run("", command+" --data "+dir+"/a --data "+dir+"/b", 2, "2 times.*one data directory")
		u.run("", command+" --data "+dir+"/a,"+dir+"/b", 2, "looks like a list.*mkdir -p")
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Fatalf("the refused commands left %v, %v", left, err)
	}
	must(t, os.Mkdir(dir+"/a,b", 0o700))
	u.run("", "init"+node+dir+"/c --data "+dir+"/a,b/node", 0, "first node")
}

func TestSettingsAsMeant(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		settings string
		code     int
		says     string
	}{
		{"data: d, http: off", 0, "http: "}, {"data: d, http: False", 0, "http: "}, {"data: d, http: on", 2, "127.0.0.1:7480"},
		{"data: [/a, /b]", 1, "line 1.*one data directory"}, {"data: '/a,/b'", 2, "one data directory.*line 1"},
	} {
		must(t, os.WriteFile(filepath.Join(dir, "dfs.yaml"), []byte("server: {id: a, "+c.settings+"}"), 0o600))
		typist{t: t}.run("", "config print --config "+dir, c.code, c.says)
	}
}

func TestRemoveSeveralSnapshots(t *testing.T) {
	u := newTypist(t)
	for _, name := range "abcdefgh" {
		u.run("", "snapshot create "+string(name), 0, "")
	}
	u.run("", "snapshot rm a missing", 1, `"missing", so nothing was removed`)
	u.run("", "snapshot rm a b a", 0, "^$")
	u.withEnv("127.0.0.1:1").run("", "snapshot rm ADDR c", 0, "^$")
	u.withEnv("").run("", "snapshot rm ADDR d e", 0, "^$")
	u.withEnv("").run("", "snapshot rm -c ADDR f g", 0, "^$")
	u.run("", "snapshot ls", 0, `^NAME.*\nh .*\n$`)
}
