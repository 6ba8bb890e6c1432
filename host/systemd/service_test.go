package systemd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func dirWith(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestCheckDataDir(t *testing.T) {
	for dir, want := range map[string]string{
		dirWith(t):                              "",
		dirWith(t) + "/new disk/100%":           "",
		dirWith(t, "lost+found"):                "",
		dirWith(t, "node.json", "blocks"):       "",
		dirWith(t, "lost+found", "holiday.jpg"): `"holiday.jpg"`,
		dirWith(t, "file") + "/file":            "not a directory",
		"relative":                              "absolute path",
		"/srv/a:b":                              "colons",
		"/srv/a\nUser=root":                     "systemd cannot use",
	} {
		if err := CheckDataDir(dir); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", dir, err, want)
		}
	}
}

func TestDataDropIn(t *testing.T) {
	file := filepath.Join(t.TempDir(), "dfs.service.d", "data.conf")
	if err := writeDataDropIn(file, "/srv/new disk/100%"); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	for _, key := range []string{"RequiresMountsFor", "BindPaths"} {
		if !strings.Contains(string(text), key+`="/srv/new disk/100%%"`+"\n") {
			t.Errorf("no %s in %q (%v)", key, text, err)
		}
	}
	for range 2 {
		if err := writeDataDropIn(file, DataDir+"/"); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat(file); !os.IsNotExist(err) {
		t.Errorf("the default directory left a drop-in: %v", err)
	}
}
