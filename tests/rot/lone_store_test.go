package rot

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"dfs/admin"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// rottenBox is a lone box with a folder of films. One block of that folder has rotted, and one of the file /note.
type rottenBox struct {
	*testcluster.Cluster
	t      *testing.T
	mount  *harness.Mount
	target string            // has a backup of all films
	films  map[string]string // their hashes
	advice string
}

var noteText = bytes.Repeat([]byte("a note.."), 2*blockSize/8)

// startRottenBox leaves the snapshots "sound", and "recent", which shares the folder's rotten block.
func startRottenBox(t *testing.T) *rottenBox {
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true, Mounts: 1,
		NodeFlags: []string{"--checkpoint", "1048576"}})
	b := &rottenBox{Cluster: c, t: t, target: filepath.Join(t.TempDir(), "backups"), films: map[string]string{}}
	node, m := c.Nodes[0], c.Mounts[0]
	for range 3 {
		node.AddDisk(c.NewDisk(128 << 20))
	}
	c.Do(t, "pool", "enable", "--parity", "1", "--across", "disks", "--store-is-mirrored")
	must(t, os.Mkdir(m.Path("films"), 0o755))
	for i := range 40 {
		name := fmt.Sprintf("film %02d, %s.mkv", i, strings.Repeat("with a long title ", 8))
		b.films[name] = harness.WriteRandom(t, m.Path("films", name), name, 1, 1<<20)
	}
	must(t, os.WriteFile(m.Path("note"), noteText, 0o644))
	m.Sync()
	c.WaitIdle()
	c.Do(t, "backup", "init", b.target)
	c.Do(t, "backup", b.target)
	c.Do(t, "snapshot", "create", "sound")
	must(t, os.WriteFile(m.Path("films", "poster"), nil, 0o644))
	c.Do(t, "snapshot", "create", "recent")
	awaitCheckpoint(t, c, node)
	m.Unmount()
	c.CheckNoErrorLogged()

	node.Process().Stop()
	b.rotBlocksWith("poster")
	b.rotBlocksWith(string(noteText[:blockSize]))
	node.Start()
	c.WaitReady()
	c.Do(t, "status", "--wait-healthy")
	b.mount = c.Mount()
	return b
}

func (b *rottenBox) rotBlocksWith(text string) {
	blocks := slices.DeleteFunc(liveBlocks(b.t, b.Nodes[0].Data), func(f flip) bool {
		return !bytes.Contains(f.read(b.t), []byte(text))
	})
	if len(blocks) == 0 {
		b.t.Fatalf("no block has %.20q", text)
	}
	for _, f := range blocks {
		writeAt(b.t, f.file, f.at+100, []byte("rotten"))
	}
}

// readAdvice requires the fault, and keeps its next step.
func (b *rottenBox) readAdvice() {
	b.t.Helper()
	status := testcluster.Query[admin.Status](b.t, b.Cluster, "status")
	b.t.Log(status.Summary())
	if len(status.Faults) != 1 || status.Faults[0].Kind != admin.FaultStoreDamage || !status.Critical {
		b.t.Fatalf("status does not report the damage: %+v", status.Faults)
	}
	b.advice = status.Next
}

// command returns the command of the advice that begins with prefix, with values for its words in capitals.
func (b *rottenBox) command(prefix string, values ...string) string {
	b.t.Helper()
	found := regexp.MustCompile("(" + prefix + `.*?)(; |, | names |$)`).FindStringSubmatch(b.advice)
	if found == nil {
		b.t.Fatalf("the advice has no %q: %s", prefix, b.advice)
	}
	return strings.NewReplacer(append(values, "MOUNT", b.mount.Dir, "TARGET", b.target)...).Replace(found[1])
}

// follow runs a command of the advice, which must succeed.
func (b *rottenBox) follow(prefix string, values ...string) string {
	b.t.Helper()
	line := b.command(prefix, values...)
	out, err := b.Paste(line)
	b.t.Logf("$ %s\n%s", line, out)
	must(b.t, err)
	return out
}

func (b *rottenBox) restoreFromSnapshot() {
	if out, err := b.Paste(b.command("dfs fsck --snapshot", "NAME", "recent")); err == nil {
		b.t.Errorf("the snapshot with the rotten block passes:\n%s", out)
	}
	b.follow("dfs fsck --snapshot", "NAME", "sound")
	b.follow("dfs snapshot restore", "NAME", "sound", "PATH", "/films")
}

func (b *rottenBox) restoreFromBackup() {
	dir := b.t.TempDir()
	args := strings.Fields(b.command("dfs backup mount", "DIR", dir))[1:]
	browser := harness.StartProcess(b.t, filepath.Join(b.Dir, "browse.log"), harness.Binary(b.t), args...)
	defer browser.Stop()
	var backups []os.DirEntry
	harness.Eventually(b.t, patience, "the mount of the backups", func() bool {
		backups, _ = os.ReadDir(dir) // empty until it is mounted
		return len(backups) > 0
	})
	b.follow("cp ", "DIR", dir, "BACKUP", backups[0].Name(), "PATH", "films")
}

func TestAdviceUndoesTheRotOfALoneStore(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.FUSE)
	for name, restore := range map[string]func(*rottenBox){
		"from a snapshot": (*rottenBox).restoreFromSnapshot,
		"from a backup":   (*rottenBox).restoreFromBackup,
	} {
		t.Run(name, func(t *testing.T) {
			b := startRottenBox(t)
			if _, err := os.ReadDir(b.mount.Path("films")); !errors.Is(err, syscall.EIO) {
				t.Fatalf("listing the folder: %v", err)
			}
			b.readAdvice()
			b.Refuses(t, "could not be repaired", "scrub") // finds the note too
			b.readAdvice()
			b.Says(t, "dfs status", "restore", "--lost", b.target)

			expect.Match(t, "/films", b.follow("dfs fsck --repair"))
			if left := harness.Hashes(t, b.mount.Path("films")); len(left) >= len(b.films) {
				t.Fatal("the rotten block had no film's name")
			}
			restore(b)
			harness.SameTree(t, "the films", b.films, harness.Hashes(t, b.mount.Path("films")))
			expect.Match(t, "^"+regexp.QuoteMeta(b.mount.Path("note"))+"\n$", b.follow("find "))
			must(t, os.WriteFile(b.mount.Path("note"), noteText, 0o644))
			b.mount.Sync()
			b.finish()
		})
	}
}

// finish ends the fault, and then the warning about the snapshots.
func (b *rottenBox) finish() {
	out, _ := b.Paste(b.command("dfs scrub")) // fails, because snapshots have the rotten blocks
	expect.Match(b.t, "could not be repaired", out)
	b.Says(b.t, "only snapshots.*\nhealthy", "status", "--check")
	for _, s := range testcluster.Query[[]admin.Snapshot](b.t, b.Cluster, "snapshot", "ls") {
		b.Do(b.t, "snapshot", "rm", s.Name)
	}
	must(b.t, os.RemoveAll(b.mount.Path("lost+found")))
	harness.Eventually(b.t, patience, "a clean scrub, once the snapshots' blocks are freed", func() bool {
		_, err := b.Try("scrub")
		return err == nil
	})
	b.Do(b.t, "fsck")
	harness.SameTree(b.t, "the films at the end", b.films, harness.Hashes(b.t, b.Mount().Path("films")))
}
