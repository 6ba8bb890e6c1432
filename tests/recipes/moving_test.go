package recipes

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const filmBytes, filmsPerDirectory = 2 << 20, 10

// moving is one box whose disks are half full.
type moving struct {
	*testcluster.Cluster
	t    *testing.T
	home string
}

func startMoving(t *testing.T) moving {
	m := moving{t: t, home: t.TempDir(),
		Cluster: testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true,
			NodeFlags: []string{"--capacity", "64M", "--erase-after", "0"}})}
	cover(t, "/srv", "/mnt")
	t.Cleanup(func() {
		_, _ = m.Paste("dfs umount /mnt/move; dfs umount /mnt/dfs") // at most one is mounted
		for _, dir := range []string{"/srv", "/mnt"} {
			must(t, syscall.Unmount(dir, syscall.MNT_DETACH))
		}
	})
	for disk, size := range map[string]int64{"/srv/disk1": 200 << 20, "/srv/disk2": 200 << 20, "/srv/disk3": 100 << 20} {
		mkdir(t, disk)
		must(t, syscall.Mount(m.NewExt4Disk(size).Dir, disk, "", syscall.MS_BIND, ""))
		for i := range freeBytes(t, disk) / 2 / filmBytes {
			path := fmt.Sprint(disk, "/media/", i/filmsPerDirectory, "/", i)
			mkdir(t, filepath.Dir(path))
			harness.WriteRandom(t, path, path, 1, filmBytes)
		}
		write(t, disk+"/media/0/a note", disk)
		must(t, os.Link(disk+"/media/0/0", disk+"/media/1/favourite"))
		must(t, harness.SyncPath(disk))
	}
	return m
}

func freeBytes(t *testing.T, dir string) int64 {
	var volume syscall.Statfs_t
	must(t, syscall.Statfs(dir, &volume))
	return int64(volume.Bavail) * volume.Bsize
}

// commands returns the commands below a heading of the guide.
func (m moving) commands(heading string) (commands []string) {
	_, section, _ := strings.Cut(read(m.t, "../../docs/guides/moving.md"), "\n### "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	for _, match := range regexp.MustCompile(`box1# ((?:.*\\\n)*.*)`).FindAllStringSubmatch(section, -1) {
		commands = append(commands, match[1])
	}
	if len(commands) == 0 {
		m.t.Fatalf("the guide has no commands below %q", heading)
	}
	return commands
}

// paste returns what the last command has printed.
func (m moving) paste(commands ...string) (out string) {
	for _, command := range commands {
		var err error
		out, err = m.Paste(fmt.Sprintf("export HOME=%s; %s", m.home, command))
		m.t.Logf("# %s\n%s", command, out)
		if err != nil {
			m.t.Fatalf("%v\n%s", err, m.Run("pool", "status"))
		}
	}
	return out
}

func TestMovingInAndOut(t *testing.T) {
	tier.Long(t)
	m := startMoving(t)
	pool := m.commands("On disks that hold files")
	expect.Match(t, `so they fit`, m.paste(pool[:len(pool)-1]...))
	m.paste(pool[len(pool)-1])
	move := m.commands("Move")
	mkdir(t, "/mnt/move")
	if out, err := m.Paste(move[len(move)-1]); err == nil {
		t.Fatalf("the files move without a mount: %s", out)
	}
	expect.Names(t, "/mnt/move")
	m.paste(move...)
	expect.Match(t, `/mnt/move .*dirsync`, read(t, "/proc/self/mountinfo"))
	verify := m.commands("Verify")
	m.paste(verify[0], "mkdir -p /mnt/dfs && dfs mount /mnt/dfs") // the guide's box has this mount from dfs setup
	expect.Match(t, `^$`, m.paste(verify[1:]...))
	m.WaitPooled(180 << 20)
	m.paste("test /mnt/dfs/disk1/media/0/0 -ef /mnt/dfs/disk1/media/1/favourite")
	m.CheckNoErrorLogged()

	leave := m.commands("Move the files out without a spare disk")
	want, got := harness.Hashes(t, mountPoint), map[string]string{}
	for _, dir := range expect.Value(filepath.Glob(mountPoint + "/*/media/*")) {
		portion, disk := strings.TrimPrefix(dir, mountPoint+"/"), m.diskWithRoom()
		m.paste(strings.NewReplacer("films/1990", portion, "/srv/disk1", disk).Replace(leave[len(leave)-1]))
		for name, hash := range harness.Hashes(t, filepath.Join(disk, "out", portion)) {
			got[filepath.Join(portion, name)] = hash
		}
	}
	harness.SameTree(t, "after leaving", want, got)
}

// diskWithRoom returns the disk with the most free space, once that can take a directory and its hard link.
func (m moving) diskWithRoom() (disk string) {
	byFreeBytes := func(a, b string) int { return cmp.Compare(freeBytes(m.t, a), freeBytes(m.t, b)) }
	m.WaitIdle()
	harness.Eventually(m.t, patience, "room on a disk", func() bool {
		disk = slices.MaxFunc(expect.Value(filepath.Glob("/srv/disk?")), byFreeBytes)
		return freeBytes(m.t, disk) > (filmsPerDirectory+2)*filmBytes
	})
	return disk
}
