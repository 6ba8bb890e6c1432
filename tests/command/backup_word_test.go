package command

import (
	"testing"

	"dfs/tests/support/tier"
)

// TestBackupTakesAWordForAHostOnlyIfItResolves: dfs backup restore /DIR is a mistake, unless a host has that name.
func TestBackupTakesAWordForAHostOnlyIfItResolves(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	server := startNameServer(t, "127.0.53.9", false)
	b := newBox(t, "", server.ip)
	want(t, "restore", b.run("backup restore "+dir), 2, `dfs restore TARGET.*dfs backup extract.*write -c restore`)
	want(t, "a typo", b.run("backup verfy "+dir), 2, `did you mean dfs backup verify\?`)
	server.silent.Store(true)
	want(t, "a silent name server", b.run("backup check "+dir), 2, `did you mean dfs backup verify TARGET`)

	// Without a port, the host's node listens on the default one.
	named := newBox(t, "127.0.53.10 restore check\n", server.ip)
	named.serve("a", "--listen 127.0.53.10:7470 --bootstrap a=127.0.53.10:7470")
	want(t, "the first client, which creates the file system", named.run("ls -c restore /"), 0, "")
	want(t, "the host restore", named.run("backup restore "+dir), 0, `full backup`)
	want(t, "the host check", named.run("backup check "+dir), 0, `incremental backup`)
}
