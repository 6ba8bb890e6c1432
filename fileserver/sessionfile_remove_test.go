package fileserver

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestCloseRemovesObsoleteSessionFiles(t *testing.T) {
	dir := t.TempDir()
	ofBoot := func(boot string) []byte {
		content, err := encodeSession(recordOf(goldenCluster, boot, goldenSession))
		noError(t, err)
		return content
	}
	for name, content := range map[string][]byte{"mount-empty.json": nil, "mount-rebooted.json": ofBoot("earlier"),
		"mount-crashed.json": ofBoot(bootID()), "mount-foreign.json": []byte("{}"), "other.json": nil} {
		noError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	open := func(name string) *sessionFile {
		s, err := openSessionFile(filepath.Join(dir, name), slog.New(slog.DiscardHandler))
		noError(t, err)
		return s
	}
	defer open("mount-starting.json").close(false)
	own := open("mount-own.json")
	noError(t, own.write(goldenCluster, goldenSession))
	own.close(true)
	entries, err := os.ReadDir(dir)
	noError(t, err)
	var left []string
	for _, e := range entries {
		left = append(left, e.Name())
	}
	if want := []string{"mount-crashed.json", "mount-foreign.json", "mount-starting.json", "other.json"}; !slices.Equal(left, want) {
		t.Errorf("left: %q; want %q", left, want)
	}
}
