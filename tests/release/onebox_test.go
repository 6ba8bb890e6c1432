package release

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"dfs/admin"
	"dfs/internal/base/hostfile/unsent"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
)

var (
	// oneBoxDisks are the pool disks of the archive. The first two have replaced deadDisks.
	oneBoxDisks = []string{"disk-4", "disk-5", "disk-3"}
	deadDisks   = []string{"disk-1", "disk-2"}
	// oneBoxTargets are its repository and its chain.
	oneBoxTargets = []string{"repository", "chain"}
	// zeroedContents are those of /zeroed before its disks died.
	zeroedContents = pattern("zeroed", 1<<20)
)

// oneBoxLines run in order on the archive, once /zeroed is whole again. LATER stands for a time of day.
var oneBoxLines = []string{
	"pool status --json", "autocheck --json --every 30d --at LATER", "backup ls --json repository",
	"pool set --across racks", "pool set --across boxes", "pool set --across disks --on no-such-node", "node remove --force a",
	"autocheck --at 25:00", "autocheck --off", "fsck --accept-loss /missing", "compare --repair",
	"restore --lost --at 1 repository", "restore --lost repository",
	"snapshot create late", "rm /large", "snapshot restore --json --dry-run late /large", "snapshot restore --json late /large",
	"snapshot restore no-such-snapshot /large", "snapshot restore late /missing", "snapshot restore late",
	"cp -T --update dfs:/large copy",
}

// salvageLines run on the archive after its node has stopped.
var salvageLines = []string{
	"salvage --json --store a/data --disk disk-3 --disk disk-4 --snapshot late whole",
	"salvage --store a/data --store a/data twice", "salvage --store missing nothing",
}

// TestOpensReleasedOneBox opens a lone box of release 0.7. It also covers the exit codes and JSON fields of the commands
// that came with that release, because they need such a box.
func TestOpensReleasedOneBox(t *testing.T) {
	machine.Need(t, machine.FUSE)
	machine.Need(t, machine.Mounts)
	t.Parallel()
	address := storedAddresses(t, oneBoxSite)[0]
	archive := archiveSite(t, harness.Release07, "one-box", func(s *site) { s.fillOneBox(address) })
	checkBinary(t, "one-box-commands.txt", func(t *testing.T, binary string) []string {
		s := unpackSite(t, archive, binary)
		s.keepOwnUnsentFiles()
		for _, disk := range oneBoxDisks {
			s.moveToOwnFileSystem(disk, tightDiskBytes)
		}
		s.startNodes(siteNodes[0])
		s.waitVoters(1)
		s.waitDisks(len(oneBoxDisks))
		checkLongLived(t, s)
		s.checkOneBoxRecords()
		facts := s.restoreZeroedFile()
		s.checkOneBoxFiles()
		facts = append(facts, s.lineFacts(oneBoxLines, strings.NewReplacer("LATER", notSoon()))...)
		s.processes[0].Stop()
		facts = append(facts, s.lineFacts(salvageLines, strings.NewReplacer())...)
		return append(facts, s.failureFacts("salvage --json --store a/data --snapshot late partial")...)
	})
}

func (s *site) keepOwnUnsentFiles() {
	s.processEnv = []string{unsent.Variable + "=" + s.path("unsent")}
}

// moveToOwnFileSystem mounts a copy of a directory over it, because two disks of a node cannot share a file system.
func (s *site) moveToOwnFileSystem(name string, bytes int) {
	s.t.Helper()
	dir, own := s.path(name), smalldisk.New(s.t, strconv.Itoa(bytes))
	smalldisk.Run(s.t, "cp", "-aT", dir, own)
	smalldisk.Run(s.t, "mount", "--bind", own, dir)
	s.t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }) // fails if the disk has died
}

func (s *site) addOwnDisks(bytes int, names ...string) {
	s.t.Helper()
	for _, name := range names {
		must(s.t, os.Mkdir(s.path(name), 0o755))
		s.moveToOwnFileSystem(name, bytes)
		s.run("disk add " + s.path(name))
	}
}

// fillOneBox makes the archive's contents. It ends with a killed node, whose log has the last changes.
func (s *site) fillOneBox(address string) {
	s.t.Helper()
	s.keepOwnUnsentFiles()
	s.found(address)
	s.addOwnDisks(tightDiskBytes, "disk-1", "disk-2", "disk-3")
	s.waitDisks(3)
	s.runAll("pool enable --parity 1 --across disks --store-is-mirrored", "upgrade finish --revival")
	s.leaveZeroedFile()
	s.leaveRevivedFile()
	s.run("autocheck --every 30d")
	s.poll("the scheduled checks", func() bool {
		record := query[admin.CheckRecord](s, "autocheck")
		return !record.Compare.Ended.IsZero() && record.Fsck.Ended.After(record.Compare.Ended)
	})
	s.run("autocheck --off") // or they would be due whenever the archive is opened
	s.leaveUnsentFile()
}

// leaveZeroedFile backs up a file, loses two of its three disks, and repairs it.
func (s *site) leaveZeroedFile() {
	s.t.Helper()
	must(s.t, os.WriteFile(s.path("zeroed"), zeroedContents, 0o644))
	s.runAll("cp zeroed dfs:/zeroed", "pool status --wait-idle", "backup init repository", "backup repository", "backup chain")
	must(s.t, os.Remove(s.path("zeroed")))
	must(s.t, os.Remove(s.path("repository/ballast"))) // it does not compress
	s.processes[0].Stop()
	s.processes = nil
	for _, disk := range deadDisks {
		must(s.t, syscall.Unmount(s.path(disk), syscall.MNT_DETACH))
	}
	s.startNodes(siteNodes[0])
	for _, disk := range deadDisks {
		s.poll(disk+" to be forgotten", func() bool {
			_, err := s.try("disk forget --accept-loss a:" + s.path(disk))
			return err == nil
		})
	}
	s.addOwnDisks(tightDiskBytes, oneBoxDisks[:2]...)
	s.waitDisks(3)
	s.run("fsck --repair")
	s.removeSnapshots() // they have lost data too
}

func (s *site) removeSnapshots() {
	s.t.Helper()
	for _, snapshot := range query[[]struct{ Name string }](s, "snapshot ls") {
		s.run("snapshot rm " + snapshot.Name)
	}
}

// leaveRevivedFile removes a pooled file, and gets it back from a snapshot without a copy.
func (s *site) leaveRevivedFile() {
	s.t.Helper()
	dir := s.mount(siteNodes[0])
	writeLargeFiles(s.t, dir)
	s.runAll("umount "+dir, "pool status --wait-idle", "snapshot create early", "rm /large", "pool status --wait-idle")
	result := query[struct {
		Restored     int
		WrittenBytes int `json:"written_bytes"`
	}](s, "snapshot restore early /large")
	if result.Restored != 1 || result.WrittenBytes > largeFiles["large"]/4 {
		s.t.Fatalf("the restore has not revived the file: %+v", result)
	}
}

// leaveUnsentFile kills the node, and ends a mount that has changed a file since.
func (s *site) leaveUnsentFile() {
	s.t.Helper()
	dir := s.mount(siteNodes[0], "--lease", "3s") // the next leader waits that long
	letter := filepath.Join(dir, "letter")
	expect.WriteFile(s.t, letter, "old")
	must(s.t, harness.SyncPath(dir))
	s.processes[0].Kill()
	expect.WriteFile(s.t, letter, "unsent")
	s.processes[len(s.processes)-1].Stop()
	if s.glob("unsent/*.unsent") == nil {
		s.t.Fatal("the mount has saved no files")
	}
}

// checkOneBoxRecords checks the features, the pool's settings, the results of checks and the marks of backups.
func (s *site) checkOneBoxRecords() {
	s.t.Helper()
	active := query[struct{ Active []string }](s, "upgrade status").Active
	if !slices.Contains(active, "one-box") || !slices.Contains(active, "revival") {
		s.t.Errorf("the active features are %q", active)
	}
	p := query[report.Pool](s, "pool status")
	if p.Home != siteNodes[0] || p.MirroredStore != siteNodes[0] || !hasOnlyLayout(p, 2, 1) {
		s.t.Errorf("the pool is %+v", p)
	}
	record := query[admin.CheckRecord](s, "autocheck")
	if record.Schedule.EverySeconds != 0 || record.Fsck.SoundIndex == 0 || record.Compare.Ended.IsZero() {
		s.t.Errorf("the record of checks is %+v", record)
	}
	for _, target := range oneBoxTargets {
		if list := query[[]struct{ Fsck string }](s, "backup ls "+target); len(list) != 1 || list[0].Fsck != "passed" {
			s.t.Errorf("the %s has the backups %+v", target, list)
		}
	}
}

// restoreZeroedFile finds that file in the list of zeroed files, and restores it. It returns the JSON fields.
func (s *site) restoreZeroedFile() []string {
	s.t.Helper()
	if out, err := s.try("pool status --lost"); err == nil || !strings.Contains(out, "/zeroed") {
		s.t.Errorf("the files with lost data are: %s (%v)", out, err)
	}
	facts := s.failureFacts("pool status --lost --json")
	return append(facts, s.lineFacts([]string{"restore --lost --json repository"}, strings.NewReplacer())...)
}

// failureFacts describes the JSON of a command line that must exit with 1.
func (s *site) failureFacts(line string) []string {
	s.t.Helper()
	out, err := s.try(line)
	if err == nil || !strings.Contains(err.Error(), "exit status 1\n") {
		s.t.Errorf("dfs %s should exit with 1: %v", line, err)
	}
	return fieldFacts(s.t, "dfs "+line, out)
}

// checkOneBoxFiles reads the files once no snapshot keeps the revived data, and waits for the rescue of the unsent one.
func (s *site) checkOneBoxFiles() {
	s.t.Helper()
	s.removeSnapshots()
	s.run("pool status --wait-idle")
	dir := s.mount(siteNodes[0])
	checkEarlyFiles(s.t, dir)
	checkFile(s.t, filepath.Join(dir, "zeroed"), zeroedContents)
	s.checkRescuedLetter(dir)
	s.run("umount " + dir)
	s.checkShardsAreWhole(len(oneBoxDisks))
}

// checkRescuedLetter waits until the mount at dir has rescued the file of leaveUnsentFile.
func (s *site) checkRescuedLetter(dir string) {
	s.t.Helper()
	s.poll("the rescue", func() bool { return s.glob("unsent/*.unsent") == nil })
	copies := expect.Value(filepath.Glob(filepath.Join(dir, "dfs-rescued", "*", "*", "letter")))
	if len(copies) != 1 {
		s.t.Fatalf("the rescued copies are %q", copies)
	}
	expect.Content(s.t, copies[0], "unsent")
}
