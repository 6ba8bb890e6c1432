package command

import (
	"os"
	"strings"
	"testing"

	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestPathThroughAMount(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	m, local := c.Mount(), t.TempDir()
	must(t, os.Mkdir(m.Path("photos"), 0o755))
	must(t, os.WriteFile(m.Path("photos/a"), []byte("summer"), 0o644))
	must(t, os.Symlink(m.Dir, local+"/link"))
	must(t, os.Mkdir(local+"/part", 0o755))
	words := func(line string) []string {
		return strings.Fields(strings.NewReplacer("PATH", m.Path("photos"), "MOUNT", m.Dir, "LOCAL", local).Replace(line))
	}
	c.Do(t, words("mount --log LOCAL/log --subdir PATH LOCAL/part")...)
	defer c.Do(t, "umount", local+"/part")
	expect.Names(t, local+"/part", "a")
	for _, step := range [][2]string{
		{"snapshot create night", ""}, {"backup LOCAL/backups", ""},
		{"ls PATH/", "a\n"}, {"ls dfs:PATH", "a\n"}, {"ls MOUNT", "photos"}, {"read LOCAL/link/photos/a", "summer"},
		{"read LOCAL/part/a", "summer"}, {"mkdir -p PATH/x/y", ""}, {"mv PATH/x/y PATH/z", ""}, {"cp dfs:PATH/a PATH/z", ""},
		{"read /photos/z/a", "summer"}, {"du PATH", " /photos\n"}, {"quota set PATH --size 1G", ""}, {"quota ls", "/photos"},
		{"quota rm PATH", ""}, {"rm -r PATH", ""}, {"snapshot diff night PATH", "- /photos/a"},
		{"snapshot undelete PATH/", "brought back: 2"}, {"rm PATH/a", ""}, {"snapshot restore night PATH/a", "brought back: 1"},
		{"backup extract LOCAL/backups PATH/a LOCAL/extracted", "files and directories: 1"},
	} {
		c.Says(t, step[1], words(step[0])...)
	}
	out, err := c.TryInput("cat "+m.Path("photos/a")+"\n", "shell")
	must(t, err)
	expect.Contains(t, out, "summer")
	c.Serve(t, words("9p --as-root --config "+c.Config+" --listen unix:LOCAL/socket PATH")...).Stop()

	// These would remove more than they say.
	for _, line := range []string{"rm -r MOUNT", "rm -r MOUNT/", "rm -r LOCAL/link", "rm -r MOUNT/../photos"} {
		c.Refuses(t, "no such file", words(line)...)
	}
	expect.Names(t, m.Dir, "photos")

	// A path that dfs itself has stands for that.
	must(t, os.MkdirAll(m.Path(m.Path("photos")), 0o755))
	c.Do(t, words("rm -r PATH")...)
	c.Refuses(t, "no such file", words("rm -r PATH")...)
	expect.Names(t, m.Path("photos"), "a")

	c.Nodes[0].Kill()
	defer c.Nodes[0].Start()
	c.Do(t, words("salvage --store "+c.Nodes[0].Data+" --path PATH LOCAL/salvaged")...)
	expect.Content(t, local+"/salvaged/files/photos/a", "summer")
}

func TestPathThroughAMountOfAnotherCluster(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	m, local := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true}).Mount(), t.TempDir()
	c.Do(t, "mkdir", "/photos")
	must(t, os.Mkdir(m.Path("photos"), 0o755))
	must(t, os.Symlink(m.Dir, local+"/link"))
	must(t, os.Mkdir(local+"/empty", 0o755))
	c.Do(t, "snapshot", "create", "night")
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
		"fsck --accept-loss PATH", "serve 9p --as-root --listen unix:LOCAL/socket PATH",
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
}
