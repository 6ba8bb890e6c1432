package updatedb

import (
	"os/exec"
	"testing"

	"dfs/tests/support/expect"
)

func TestTheRemedyAddsWhatIsMissing(t *testing.T) {
	file := t.TempDir() + "/updatedb.conf"
	if Remedy(file) != nil {
		t.Error("a machine without updatedb needs a remedy")
	}
	for before, after := range map[string]string{
		"PRUNEPATHS=\"/tmp\"\nPRUNEFS=\"NFS\"\n": "PRUNEPATHS=\"/tmp\"\nPRUNEFS=\"fuse.dfs fuseblk.dfs NFS\"\n",
		` PRUNEFS = "FUSE.DFS" # "mine"`:         ` PRUNEFS = "fuseblk.dfs FUSE.DFS" # "mine"`,
		`# PRUNEFS="fuse.dfs fuseblk.dfs"`:       "# PRUNEFS=\"fuse.dfs fuseblk.dfs\"\nPRUNEFS=\"fuse.dfs fuseblk.dfs\"\n",
	} {
		expect.WriteFile(t, file, before)
		words := Remedy(file)
		expect.NoError(t, exec.Command(words[0], words[1:]...).Run())
		expect.Content(t, file, after)
		if again := Remedy(file); again != nil {
			t.Errorf("%q still needs %q", after, again)
		}
	}
}
