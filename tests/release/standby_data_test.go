package release

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
)

// A standby fits on a roomy disk, and not on a tight one.
const roomyDiskBytes, tightDiskBytes = 1 << 30, 64 << 20

// loneDisks are the pool disks of the lone boxes of 0.8 and 0.9.
var loneDisks = []string{"disk-1", "disk-2", "disk-3"}

// archivedStandby lies on the disk that the owner has chosen.
const archivedStandby = "disk-3/standby-1"

// standbyLines run in order on the archive with a standby.
var standbyLines = []string{
	"help all", "help recover", "snapshot list", "backup restore repository",
	"rm /large", "snapshot undelete --json --dry-run /large", "snapshot undelete --json /large", "snapshot undelete /missing",
	"rm /link", "snapshot restore --json --only-missing late /", "pool set --standby missing", "pool set --standby off",
}

// foundLoneBox makes a pool with parity across loneDisks. standby is the value of that flag.
func (s *site) foundLoneBox(address, standby string) {
	s.t.Helper()
	s.found(address)
	s.addOwnDisks(roomyDiskBytes, loneDisks...)
	s.waitDisks(len(loneDisks))
	s.run("pool enable --parity 1 --across disks --standby " + standby)
}

func unpackLoneBox(t *testing.T, archive, binary string) *site {
	t.Helper()
	s := unpackSite(t, archive, binary)
	for _, disk := range loneDisks {
		s.moveToOwnFileSystem(disk, roomyDiskBytes)
	}
	return s
}

func (s *site) startLoneBox() {
	s.t.Helper()
	s.startNodes(siteNodes[0])
	s.waitVoters(1)
	s.waitDisks(len(loneDisks))
}

// stopAll ends the mounts before the node.
func (s *site) stopAll() {
	for _, p := range slices.Backward(s.processes) {
		p.Stop()
	}
	s.processes = nil
}

func (s *site) waitStandby() {
	s.t.Helper()
	s.poll("the standby to follow", func() bool {
		standby := query[report.Pool](s, "pool status").Standby
		return standby != nil && standby.State == report.StandbyFollowing && standby.LagSeconds == 0
	})
}

// fillStandbyBox writes the expected tree, and backs it up into a repository and a chain.
func (s *site) fillStandbyBox(address string) {
	s.t.Helper()
	s.foundLoneBox(address, s.path(filepath.Dir(archivedStandby)))
	s.waitStandby() // so the standby gets the files through its log
	s.writePooledTree()
	s.runAll("snapshot create late", "backup init repository", "backup repository", "backup chain")
	must(s.t, os.Remove(s.path("repository/ballast"))) // it does not compress
	s.run("autocheck --off")                           // or they would be due whenever the archive is opened
	s.waitStandby()
	s.stopAll()
}

// adoptStandby replaces the store by a copy of the standby, and starts the node.
func (s *site) adoptStandby() {
	s.t.Helper()
	must(s.t, os.RemoveAll(s.path("a/data")))
	out := s.run("node adopt --disk " + strings.Join(loneDisks, " --disk "))
	expect.Match(s.t, "from a standby.*"+archivedStandby, out)
	s.startLoneBox()
}

// TestOpensReleasedStandby opens a lone box of release 0.8. It also covers the exit codes and JSON fields of the commands
// that came with that release.
func TestOpensReleasedStandby(t *testing.T) {
	machine.Need(t, machine.FUSE)
	machine.Need(t, machine.Mounts)
	tree := expectedTree(t)
	t.Parallel()
	address := storedAddresses(t, standbySite)[0]
	archive := archiveSite(t, harness.Release08, "standby", func(s *site) { s.fillStandbyBox(address) })

	t.Run("the standby follows on", func(t *testing.T) {
		s := unpackLoneBox(t, archive, harness.Binary(t))
		s.startLoneBox()
		s.checkPooledTree(tree)
		s.checkShardsAreWhole(len(loneDisks))
		must(t, os.WriteFile(s.path("file"), filler, 0o644))
		s.run("cp file dfs:/new")
		s.waitStandby()
		s.stopAll()
		if found := s.glob("disk-*/standby-*"); !slices.Equal(found, []string{archivedStandby}) {
			t.Errorf("the standby was not continued: %q", found)
		}
		s.adoptStandby()
		checkFile(t, filepath.Join(s.mount(siteNodes[0]), "new"), filler)
	})
	t.Run("adopt", func(t *testing.T) {
		s := unpackLoneBox(t, archive, harness.Binary(t))
		s.adoptStandby()
		s.checkPooledTree(tree)
		s.checkShardsAreWhole(len(loneDisks))
	})
	t.Run("backups", func(t *testing.T) {
		s := unpackSite(t, archive, harness.Binary(t))
		for _, backup := range []string{s.path("repository"), s.path("chain")} {
			target := newSite(t, s.binary)
			target.found(harness.FreeAddress(t))
			target.runAll("backup verify "+backup, "restore "+backup)
			checkTree(t, tree, target.mount(siteNodes[0]))
			target.stopAll()
		}
	})
	t.Run("commands", func(t *testing.T) {
		checkBinary(t, "standby-commands.txt", func(t *testing.T, binary string) []string {
			s := unpackLoneBox(t, archive, binary)
			facts := s.lineFacts([]string{"salvage --json --disk disk-2 --disk disk-3 salvaged"}, strings.NewReplacer())
			s.startLoneBox()
			s.waitStandby()
			// The pool's other fields depend on the archive's age, and TestPoolCommands has them.
			pool := query[struct{ Standby any }](s, "pool status")
			facts = append(facts, jsonFacts("dfs pool status --json .standby", pool.Standby)...)
			return append(facts, s.lineFacts(standbyLines, strings.NewReplacer())...)
		})
	})
}

// rollBackStore leaves a store that is marked as old, and has only the file /older. The store with the expected tree lies
// in newer/data.
func (s *site) rollBackStore(address string) {
	s.t.Helper()
	s.foundLoneBox(address, "off")
	must(s.t, os.WriteFile(s.path("file"), filler, 0o644))
	s.runAll("autocheck --off", "cp file dfs:/older", "pool status --wait-idle")
	must(s.t, os.Remove(s.path("file")))
	s.stopAll()
	smalldisk.Run(s.t, "cp", "-a", s.path("a/data"), s.path("older"))

	s.startLoneBox()
	s.writePooledTree()
	s.runAll("snapshot create late", "rm /older")
	s.stopAll()
	must(s.t, os.Mkdir(s.path("newer"), 0o755))
	must(s.t, os.Rename(s.path("a/data"), s.path("newer/data")))
	must(s.t, os.Rename(s.path("older"), s.path("a/data")))

	s.startLoneBox()
	s.waitOldStore()
	s.stopAll()
}

func (s *site) waitOldStore() {
	s.t.Helper()
	s.poll("status to report an old store", func() bool {
		out, _ := s.try("status --json") // fails because of that fault
		return strings.Contains(out, `"`+string(admin.FaultOldStore)+`"`)
	})
}

// TestOpensReleasedOldStore honours the mark with which release 0.8 has protected newer files from an old store.
func TestOpensReleasedOldStore(t *testing.T) {
	machine.Need(t, machine.FUSE)
	machine.Need(t, machine.Mounts)
	tree := expectedTree(t)
	t.Parallel()
	address := storedAddresses(t, oldStoreSite)[0]
	archive := archiveSite(t, harness.Release08, "old-store", func(s *site) { s.rollBackStore(address) })
	s := unpackLoneBox(t, archive, harness.Binary(t))
	s.nodeFlags = []string{"--erase-after", "1ms"}
	s.startLoneBox()
	s.waitOldStore()
	if standby := query[report.Pool](s, "pool status").Standby; standby == nil || standby.State != report.StandbyOff {
		t.Errorf("the owner has turned the standby off, but it is %+v", standby)
	}
	checkFile(t, filepath.Join(s.mount(siteNodes[0]), "older"), filler)
	if _, err := s.try("fsck"); err == nil {
		t.Error("fsck passes an old store")
	}
	s.stopAll()

	must(t, os.RemoveAll(s.path("a/data")))
	must(t, os.Rename(s.path("newer/data"), s.path("a/data")))
	s.startLoneBox()
	s.waitOldStore() // the disks have the other store's mark
	s.runAll("pool resume --accept-old-store", "pool status --wait-idle")
	s.checkPooledTree(tree)
	s.checkShardsAreWhole(len(loneDisks))
}
