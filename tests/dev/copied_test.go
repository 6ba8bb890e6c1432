package dev

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"dfs/tests/support/tier"
)

// TestCopiedData: a copy of a cluster's directory is a cluster of its own. To start or stop it does nothing to the original, whose
// processes and mounts its dev.json names.
func TestCopiedData(t *testing.T) {
	tier.Long(t)
	base := t.TempDir()
	data, copied, mnt, second := base+"/data", base+"/copy", base+"/mnt", base+"/second"
	start := func(data string) { must(t, "dev", "--background", "--nodes", "1", "--data", data, mnt) }
	cp := func(args ...string) {
		if out, err := exec.Command("cp", append([]string{"-a"}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	stopAtEnd(t, data)
	start(data)
	if err := os.WriteFile(mnt+"/file", []byte("copied"), 0o644); err != nil {
		t.Fatal(err)
	}
	must(t, "dev", "stop", "--data", data)
	cp(data, copied)
	start(data)
	must(t, "dev", "mount", "--data", data, second)
	cp(data+"/dev.json", data+"/mounts", copied) // as if it had been copied now

	if out := must(t, "dev", "stop", "--data", copied); !strings.Contains(out, "nothing was running") {
		t.Errorf("stop of the copy: %s", out)
	}
	if out, err := dfs(t, "dev", "mount", "--data", copied, base+"/third"); err == nil || !strings.Contains(out, "start it first") {
		t.Errorf("a mount of the copy: %v\n%s", err, out)
	}
	if out, err := dfs(t, "dev", "--background", "--data", copied, base+"/other"); err == nil || !strings.Contains(out, "in use by another dfs node") {
		t.Errorf("a start of the copy beside the original: %v\n%s", err, out)
	}
	if err := os.WriteFile(second+"/file", []byte("original"), 0o644); err != nil || !mounted(t, mnt) {
		t.Fatalf("the original does not run any more: %v", err)
	}
	must(t, "dev", "stop", "--data", data)

	stopAtEnd(t, copied)
	start(copied)
	if b, err := os.ReadFile(mnt + "/file"); err != nil || string(b) != "copied" {
		t.Errorf("in the copy: %q, %v", b, err)
	}
	if n := stateOf(t, copied).Nodes[0]; filepath.Dir(n.Data) != copied {
		t.Errorf("the copy has its data in %s", n.Data)
	}
}
