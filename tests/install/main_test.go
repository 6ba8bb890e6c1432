package install

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

const checkout = "../.."

func TestMain(m *testing.M) { harness.MainInOwnNetwork(m) }

var check = expect.NoError

// try runs a command in dir, and returns its output and errors together.
func try(dir string, words ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "MAKEFLAGS=", "MAKELEVEL=", "DESTDIR=", "PREFIX=", "LC_ALL=C.UTF-8")
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func run(t *testing.T, dir string, words ...string) string {
	t.Helper()
	out, err := try(dir, words...)
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(words, " "), err, out)
	}
	return out
}

func write(t *testing.T, path, text string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path, []byte(text), 0o644))
}

var read = expect.ReadFile

// listTree maps every path below root, except directories, to its mode or to "-> " and its link target.
func listTree(t *testing.T, root string) map[string]string {
	t.Helper()
	tree := map[string]string{}
	check(t, filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
		if err != nil || info.IsDir() {
			return err
		}
		description := info.Mode().String()
		if target, err := os.Readlink(path); err == nil {
			description = "-> " + target
		}
		tree[strings.TrimPrefix(path, root)] = description
		return nil
	}))
	return tree
}
