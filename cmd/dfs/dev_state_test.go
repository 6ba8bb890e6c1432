package main

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"dfs/internal/errors"
	"dfs/internal/testing/golden"
)

// TestGoldenDevState: dev.json is written as it always was, and read.
func TestGoldenDevState(t *testing.T) {
	dir := t.TempDir()
	s := &devState{Version: devStateVersion, PID: 100, MountPID: 101, Dir: "/mnt",
		Nodes: []devNode{{ID: "a", Address: "127.0.0.1:7470", PID: 102, Data: "/data/a", Log: "/data/a.log"}}}
	if err := writeDevState(dir, s); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(filepath.Join(dir, "dev.json"))
	if err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "dev-json-v1.hex", b)
	s.rememberMount(dir, "/second")
	copied := &devState{Version: devStateVersion, PID: 100, copied: true,
		Nodes: []devNode{{ID: "a", Address: "127.0.0.1:7470", Data: dir + "/a", Log: dir + "/a.log"}}}
	if back, err := readDevState(dir); err != nil || !reflect.DeepEqual(back, copied) || back.mounts(dir) != nil {
		t.Errorf("read back in another directory: %+v %v", back, err)
	}
	for content, kind := range map[string]errors.Kind{strings.Replace(string(b), `"version": 1`, `"version": 2`, 1): errors.KindTooNew, "{": errors.KindCorrupt} {
		if err := os.WriteFile(devStatePath(dir), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := readDevState(dir); !errors.Is(err, kind) {
			t.Errorf("%s: %v, want kind %d", content, err, kind)
		}
	}
}

// TestDevStateHere: what was written of a directory is read there as it is, also where the directory is reached by another name.
func TestDevStateHere(t *testing.T) {
	dir := t.TempDir()
	data, link := filepath.Join(dir, "data"), filepath.Join(dir, "link")
	if err := os.MkdirAll(filepath.Join(data, "node-a"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(data, link); err != nil {
		t.Fatal(err)
	}
	s := &devState{Version: devStateVersion, PID: 100, MountPID: 101, Dir: "/mnt", Nodes: []devNode{{ID: "a", PID: 102, Data: data + "/node-a", Log: data + "/node-a.log"}}}
	if err := writeDevState(data, s); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{data, link} {
		if back, err := readDevState(name); err != nil || !reflect.DeepEqual(back, s) {
			t.Errorf("%s: %+v %v", name, back, err)
		}
	}
}
