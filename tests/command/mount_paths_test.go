package command

import (
	"os"
	"strings"
	"testing"

	"dfs/internal/testing/expect"
	"dfs/internal/testing/testcluster"
	"dfs/internal/testing/tier"
)

func TestPathThroughAMount(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	m, local := c.Mount(), t.TempDir()
	must(t, os.Mkdir(m.Path("photos"), 0o755))
	must(t, os.Symlink(m.Dir, local+"/link"))
	must(t, os.Mkdir(local+"/empty", 0o755))
	c.Do(t, "snapshot", "create", "night")
	c.Do(t, "backup", local+"/backups")
	const hint = "without the mount point"
	check := func(line string, wantCode int) {
		t.Helper()
		code, out := c.Exit(strings.Fields(strings.NewReplacer("PATH", m.Path("photos"), "LOCAL", local).Replace(line))...)
		if code != wantCode || !strings.Contains(out, "mount at "+m.Dir) || strings.Count(out, hint) != 1 ||
			strings.Contains(out, "mkdir -p") {
			t.Errorf("dfs %s exits with %d: %s", line, code, out)
		}
	}
	for _, line := range []string{
		"ls / PATH", "ls dfs:PATH", "ls LOCAL/link/photos", "stat PATH", "open PATH", "read PATH/a", "write PATH/a",
		"mkdir PATH/a", "rm -r PATH", "mv /photos PATH/a", "cp -r dfs:PATH LOCAL", "cp dfs:PATH/a dfs:PATH/b LOCAL",
		"du PATH", "watch PATH", "quota set PATH --size 1G", "quota rm PATH", "pool keep PATH", "snapshot restore night PATH",
		"snapshot undelete PATH",
		"fsck --accept-loss PATH", "backup extract LOCAL/backups PATH LOCAL", "serve 9p --listen unix:LOCAL/socket PATH",
		"mount --log LOCAL/log --subdir PATH LOCAL/empty", "mount -f none:PATH LOCAL/empty",
		"mount -f -o via,subdir=PATH LOCAL/empty",
	} {
		check(line, 1)
	}
	out, _ := c.TryInput("ls "+m.Path("photos")+"\n", "shell")
	expect.Contains(t, out, hint)
	check("token create --role client --subtree PATH", 0)
	check("mkdir -p PATH", 0)

	// The path is now one of dfs too, and stands for that. Local operands may lie in a mount.
	out, err := c.TryInput("", "mkdir", "-p", m.Path("photos/a"))
	must(t, err)
	out += c.Do(t, "quota", "set", m.Path("photos"), "--size", "1G")
	expect.Contains(t, out, m.Path("photos"))
	expect.Names(t, m.Path("photos"))
	_, refusal := c.Exit("cp", m.Path("absent"), "dfs:/photos")
	if strings.Contains(out+refusal, hint) {
		t.Errorf("the commands print: %s%s", out, refusal)
	}

	same := local + "/empty" // a mount there gives each file the path that it has in dfs
	c.Do(t, "mkdir", "-p", same)
	c.Do(t, "mount", "--log", local+"/log", "--subdir", same, same)
	_, refusal = c.Exit("quota", "set", same+"/absent", "--size", "1G")
	c.Do(t, "umount", same)
	expect.Contains(t, refusal, "make it with dfs mkdir -p")

	c.Nodes[0].Kill()
	check("salvage --store "+c.Nodes[0].Data+" --path "+m.Path("absent")+" LOCAL/salvaged", 1)
	c.Nodes[0].Start()
}
