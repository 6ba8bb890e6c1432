package setup

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"dfs/host/systemd"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/lockfile"
	dfsnode "dfs/node"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

func newOptions(t *testing.T) NodeOptions {
	dir := t.TempDir()
	return NodeOptions{ConfigDir: filepath.Join(dir, "config"), Data: filepath.Join(dir, "data"), ID: "a", Listen: harness.FreeAddress(t)}
}

func mustInit(t *testing.T, opt NodeOptions) *Node {
	t.Helper()
	node, tokens, err := Init(t.Context(), opt)
	if err != nil || len(tokens) != FirstTokenCount {
		t.Fatalf("tokens %q, %v", tokens, err)
	}
	return node
}

var must = expect.NoError

// filesBelow returns the content of every file below dir, by path.
func filesBelow(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	}))
	return files
}

func clusterName(t *testing.T, n *Node) string {
	t.Helper()
	creds, err := pki.LoadCredentials(n.Config.CredentialsDir())
	must(t, err)
	return creds.Identity().Cluster
}

func TestEachInitMakesItsOwnCluster(t *testing.T) {
	if a, b := mustInit(t, newOptions(t)), mustInit(t, newOptions(t)); clusterName(t, a) == clusterName(t, b) {
		t.Error("two clusters have one name")
	}
}

// The directory is another cluster's, as after a typo.
func TestFollowingTheAdviceOnAUsedDataDirectoryLosesNothing(t *testing.T) {
	for name, prepare := range map[string]func(NodeOptions){
		"a node's": func(opt NodeOptions) { mustInit(t, opt) },
		"encrypted": func(opt NodeOptions) {
			must(t, os.MkdirAll(filepath.Join(opt.Data, "encrypted"), 0o700))
			must(t, os.MkdirAll(filepath.Join(opt.Data, "wraps"), 0o700))
			must(t, os.WriteFile(filepath.Join(opt.Data, "wraps", "recovery"), []byte("the only key"), 0o600))
			must(t, os.WriteFile(filepath.Join(opt.Data, identityFile), []byte("a sentinel"), 0o600))
		},
	} {
		opt := newOptions(t)
		opt.Data += " of (anna)"
		prepare(opt)
		before := filesBelow(t, opt.Data)
		opt.ConfigDir += "2"
		_, _, refusal := Init(t.Context(), opt)
		_, command, found := strings.Cut(fmt.Sprint(refusal), "their space: ")
		if !found {
			t.Fatalf("%s: no command in: %v", name, refusal)
		}
		must(t, exec.Command("sh", "-c", command).Run())
		must(t, systemd.CheckDataDir(opt.Data))
		mustInit(t, opt)
		after := filesBelow(t, opt.Data)
		for path, content := range before {
			if kept, ok := after[filepath.Join(opt.Data, "aside-1", strings.TrimPrefix(path, opt.Data))]; !ok || kept != content {
				t.Errorf("%s: %s is lost", name, path)
			}
		}
	}
}

func TestInitRefusesAndChangesNothing(t *testing.T) {
	for want, prepare := range map[string]func(*testing.T, *NodeOptions){
		"already holds the configuration of node a": func(t *testing.T, opt *NodeOptions) { mustInit(t, *opt) },
		"is in use by node a": func(t *testing.T, opt *NodeOptions) {
			mustInit(t, *opt)
			opt.ConfigDir += "2"
		},
		"restore the file": func(t *testing.T, opt *NodeOptions) {
			must(t, os.Remove(mustInit(t, *opt).Config.File()))
			opt.Data += "2"
		},
		`holds other files, such as "photo"`: func(t *testing.T, opt *NodeOptions) {
			must(t, os.Mkdir(opt.Data, 0o700))
			must(t, os.WriteFile(filepath.Join(opt.Data, "photo"), []byte("x"), 0o600))
		},
		"another dfs command is setting up": func(t *testing.T, opt *NodeOptions) {
			must(t, os.Mkdir(opt.ConfigDir, 0o755))
			lock, err := lockfile.LockDir(opt.ConfigDir)
			must(t, err)
			t.Cleanup(func() { must(t, lock.Close()) })
		},
		"would hold the configuration": func(_ *testing.T, opt *NodeOptions) { opt.Data = filepath.Dir(opt.ConfigDir) },
		"use up to 63 letters":         func(_ *testing.T, opt *NodeOptions) { opt.ID = "a b" },
	} {
		opt := newOptions(t)
		root := filepath.Dir(opt.ConfigDir)
		prepare(t, &opt)
		before := filesBelow(t, root)
		if _, _, err := Init(t.Context(), opt); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
		if !maps.Equal(before, filesBelow(t, root)) {
			t.Errorf("%s: files have changed", want)
		}
	}
}

// The test undoes the last steps of a finished Init to get the states that a crash leaves.
func TestInterruptedInit(t *testing.T) {
	stage := func(path string) { must(t, os.Rename(path, path+stagedSuffix)) }
	for _, keysStaged := range []bool{false, true} {
		opt := newOptions(t)
		node := mustInit(t, opt)
		whole := filesBelow(t, opt.ConfigDir)
		stage(node.Config.File())
		if keysStaged {
			stage(node.Config.CredentialsDir())
		}
		if _, _, err := Init(t.Context(), opt); !errors.Is(err, errors.KindExist) || !maps.Equal(whole, filesBelow(t, opt.ConfigDir)) {
			t.Errorf("staged settings were not put in place (keys staged: %v): %v", keysStaged, err)
		}
	}
	opt := newOptions(t)
	node := mustInit(t, opt)
	must(t, os.Remove(node.Config.File()))
	stage(node.Config.CredentialsDir())
	opt.ID = "b"
	if node = mustInit(t, opt); node.ID != "b" || exists(node.Config.CredentialsDir()+stagedSuffix) {
		t.Errorf("an Init that had staged no settings was not redone: %+v", node)
	}
}

func TestEmptiedFounderDoesNotFoundAgain(t *testing.T) {
	node := mustInit(t, newOptions(t))
	configure := func() (dfsnode.Options, error) {
		opt := dfsnode.Options{ID: "a", Listen: node.Address, Data: node.Data}
		err := Configure(&opt, node.Config)
		return opt, err
	}
	if opt, err := configure(); err != nil || opt.Bootstrap["a"] != node.Address {
		t.Fatalf("the first start: %+v, %v", opt, err)
	}
	must(t, os.RemoveAll(node.Data))
	if _, err := configure(); err == nil || !strings.Contains(err.Error(), "is the data disk mounted?") {
		t.Errorf("an only node without its data: %v", err)
	}
	must(t, node.Config.RememberMembers([]string{node.Address, "127.0.0.2:7470"}))
	if opt, err := configure(); err != nil || opt.Bootstrap != nil || len(opt.Join) != 1 {
		t.Errorf("one of two nodes without its data: %+v, %v", opt, err)
	}
}
