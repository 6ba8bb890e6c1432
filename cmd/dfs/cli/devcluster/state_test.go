package devcluster

import (
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"dfs/internal/base/errors"
	"dfs/tests/support/golden"
)

// The format of dev.json stays the same. In a copied directory it names no process or mount of the original.
func TestGoldenDevState(t *testing.T) {
	dir := t.TempDir()
	s := &State{Version: stateVersion, PID: 100, MountPID: 101, Dir: "/mnt", data: dir,
		Nodes: []Node{{ID: "a", Address: "127.0.0.1:7470", PID: 102, Data: "/data/a", Log: "/data/a.log"}}}
	if err := s.write(); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(filepath.Join(dir, "dev.json"))
	if err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "dev-json-v1.hex", b)
	if err := s.recordMount("/second"); err != nil {
		t.Fatal(err)
	}
	copied := &State{Version: stateVersion, PID: 100, copied: true, data: dir,
		Nodes: []Node{{ID: "a", Address: "127.0.0.1:7470", Data: dir + "/a", Log: dir + "/a.log"}}}
	if back, err := readState(dir); err != nil || !reflect.DeepEqual(back, copied) || back.extraMounts() != nil {
		t.Errorf("read back in another directory: %+v %v", back, err)
	}
	for content, kind := range map[string]errors.Kind{strings.Replace(string(b), `"version": 1`, `"version": 2`, 1): errors.KindTooNew, "{": errors.KindCorrupt} {
		if err := os.WriteFile(statePath(dir), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := readState(dir); !errors.Is(err, kind) {
			t.Errorf("%s: %v, want kind %d", content, err, kind)
		}
	}
}

// A data directory that is reached through a symlink is not taken for a copy.
func TestDevStateHere(t *testing.T) {
	dir := t.TempDir()
	data, link := filepath.Join(dir, "data"), filepath.Join(dir, "link")
	if err := os.MkdirAll(filepath.Join(data, "node-a"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(data, link); err != nil {
		t.Fatal(err)
	}
	s := &State{Version: stateVersion, PID: 100, MountPID: 101, Dir: "/mnt", data: data,
		Nodes: []Node{{ID: "a", PID: 102, Data: data + "/node-a", Log: data + "/node-a.log"}}}
	if err := s.write(); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{data, link} {
		s.data = name
		if back, err := readState(name); err != nil || !reflect.DeepEqual(back, s) {
			t.Errorf("%s: %+v %v", name, back, err)
		}
	}
}

func TestExtraMountsWithSimilarNames(t *testing.T) {
	s := &State{data: t.TempDir()}
	dirs := []string{"/a-b", "/a/b", "/c "}
	for _, dir := range dirs {
		if err := s.recordMount(dir); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	for _, m := range s.extraMounts() {
		got = append(got, m.dir)
	}
	if slices.Sort(got); !slices.Equal(got, dirs) {
		t.Errorf("recorded %q, want %q", got, dirs)
	}
	// None of them is mounted, so stopping only removes the records.
	if found, err := stopExtraMounts(t.Context(), s, io.Discard); found || err != nil || s.extraMounts() != nil {
		t.Errorf("after the stop: %v, %v, %q", found, err, s.extraMounts())
	}
}
