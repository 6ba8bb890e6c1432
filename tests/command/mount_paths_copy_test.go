package command

import (
	"os"
	"testing"

	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// A restored cluster has the times of its origin, so they do not tell the two apart.
func TestPathThroughAMountOfTheOrigin(t *testing.T) {
	tier.Long(t)
	origin := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	restored := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	m, backups := origin.Mount(), t.TempDir()+"/backups"
	must(t, os.Mkdir(m.Path("photos"), 0o755))
	must(t, os.WriteFile(m.Path("photos/a"), []byte("summer"), 0o644))
	origin.Do(t, "backup", backups)
	restored.Do(t, "restore", backups)
	restored.Refuses(t, "no such file", "rm", "-r", m.Path("photos"))
	restored.Says(t, "summer", "read", "/photos/a")
	expect.Names(t, m.Path("photos"), "a")
}
