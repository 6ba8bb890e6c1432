package main

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestEncryptionReportsClustersThatDoNotStart(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	lines, err := benchEncryption(config{dir: missing, rounds: 1, shrink: 1})
	if len(lines) > 0 || err == nil || !strings.Contains(err.Error(), "no such file or directory") {
		t.Errorf("got %v, %v; want an error that names the cause", lines, err)
	}
}
