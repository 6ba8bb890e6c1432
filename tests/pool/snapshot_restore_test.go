package pool

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// restored is a part of what dfs snapshot restore --json prints.
type restored struct {
	Undo                            string `json:"undo_snapshot"`
	Restored, Removed, Kept, Copied int
	Replaced, Skipped               int
	BroughtBack                     int                     `json:"brought_back"`
	ReplacedPaths                   []struct{ Path string } `json:"replaced_paths"`
	CopiedBytes                     int64                   `json:"copied_bytes"`
	Changes                         []struct{ Action, Path string }
}

func (s *site) restore(args ...string) restored {
	s.t.Helper()
	return testcluster.Query[restored](s.t, s.Cluster, append([]string{"snapshot", "restore"}, args...)...)
}

// writeAlbum returns once a snapshot named night has the photos in the pool.
func (s *site) writeAlbum(photos int, photoBytes int64) {
	must(s.t, os.Mkdir(s.mount.Path("album"), 0o755))
	for i := range photos {
		s.write(fmt.Sprint("album/", i), photoBytes)
	}
	s.WaitPooled(photos * int(photoBytes))
	s.Run("snapshot", "create", "night")
}

// removeSnapshots returns when the collector has freed what they held.
func (s *site) removeSnapshots() {
	for _, snapshot := range testcluster.Query[[]admin.Snapshot](s.t, s.Cluster, "snapshot", "ls") {
		s.Run("snapshot", "rm", snapshot.Name)
	}
	s.WaitPool("the dropped slots to be freed", func(p report.Pool) bool { return p.Idle && p.SnapshotBytes == 0 })
}

func TestRemovedTreeReturnsOnAFullPool(t *testing.T) {
	s := newSite(t, testcluster.Options{DiskBytes: 48 * mib})
	photos := int(s.PoolStatus().AvailableBytes * 7 / 10 / mib)
	s.writeAlbum(photos, mib)
	thin := s.Mount("-o", "via")
	s.write("album/newer", 100)
	must(t, os.WriteFile(s.mount.Path("album/0"), []byte("overwritten"), 0o644))
	for i := 1; i < photos; i++ {
		must(t, os.Remove(s.mount.Path("album", fmt.Sprint(i))))
	}
	damaged := harness.Hashes(t, thin.Dir)

	s.Says(t, `replace  /album/0\n.*restore  /album/1\n.*keep     /album/newer\n.*`+
		fmt.Sprintf("paths to bring back: %d, to replace: 1,", photos-1),
		"snapshot", "restore", "--dry-run", "--keep-added", "night", "/album")
	harness.SameTree(t, "after the dry run", damaged, harness.Hashes(t, s.mount.Dir))
	used := s.PoolStatus().UsedBytes
	result := s.restore("--keep-added", "night", "/album")
	if result.Restored != photos || result.Kept != 1 || s.PoolStatus().UsedBytes != used {
		t.Errorf("%+v, and the pool has gone from %d to %d bytes", result, used, s.PoolStatus().UsedBytes)
	}
	if result.BroughtBack != photos-1 || result.Replaced != 1 || fmt.Sprint(result.ReplacedPaths) != "[{/album/0}]" {
		t.Errorf("%+v", result)
	}
	harness.SameTree(t, "in the mount that has removed them", s.want, harness.Hashes(t, s.mount.Dir))
	if again := s.restore("night", "/album"); again.Undo != "" || again.Restored > 0 {
		t.Errorf("a second restore: %+v", again)
	}

	s.restore("--delete", result.Undo, "/album")
	harness.SameTree(t, "after the undo", damaged, harness.Hashes(t, thin.Dir))
	s.restore("--delete", "night", "/")
	delete(s.want, "album/newer")
	s.removeSnapshots()
	harness.SameTree(t, "without snapshots", s.want, harness.Hashes(t, thin.Dir))
	s.Run("fsck")
	s.CheckNoErrorLogged()
}

func TestSnapshotRestoreRefusals(t *testing.T) {
	tier.Long(t)
	const photos = 8
	s := newSite(t, testcluster.Options{DiskBytes: 64 * mib})
	s.writeAlbum(photos, mib)
	must(t, os.Mkdir(s.mount.Path("trash"), 0o755))
	must(t, os.Rename(s.mount.Path("album/0"), s.mount.Path("trash/0")))
	s.want["trash/0"] = s.want["album/0"]
	for i := 1; i < photos; i++ {
		must(t, os.Remove(s.mount.Path("album", fmt.Sprint(i))))
	}
	command := func(args ...string) []string { return append([]string{"snapshot", "restore"}, args...) }
	s.Refuses(t, "no snapshot", command("nite", "/album")...)
	s.Refuses(t, "give a path from the root", command("night", "album")...)
	s.Refuses(t, "without the mount point", command("night", "/mnt/absent/album")...)
	s.Refuses(t, "the snapshot lacks", command("night", "/trash")...)
	for _, role := range []string{"mount", "client", "monitor"} {
		s.Refuses(t, "role", command("--config", s.Login(t, role, "--role", role), "night", "/album")...)
	}
	if list := testcluster.Query[[]admin.Snapshot](t, s.Cluster, "snapshot", "ls"); len(list) != 1 {
		t.Errorf("the refusals have left snapshots: %+v", list)
	}
	s.Says(t, `copy     /album/0 \(1.0 MiB; it lives on outside`, command("--dry-run", "night", "/album")...)

	s.Run("quota", "set", "/album", "--size", "4MiB")
	before := harness.Hashes(t, s.mount.Dir)
	for _, flags := range [][]string{nil, {"--dry-run"}, {"--json"}} {
		code, out := s.Exit(command(append(flags, "night", "/album")...)...)
		expect.Match(t, `nothing was restored: the quota of "/album" allows 4.0 MiB, .* 8.0 MiB.*dfs quota set /album --size`, out)
		if code != 1 {
			t.Errorf("exit code %d with %q", code, flags)
		}
	}
	harness.SameTree(t, "after the refusal", before, harness.Hashes(t, s.mount.Dir))

	s.Run("quota", "rm", "/album")
	s.restore("night", "/album")
	s.removeSnapshots()
	s.verify("with room")
	s.Run("fsck")
}

func TestSnapshotRestoreRefusesCopiesThatDoNotFit(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{DiskBytes: 48 * mib, NodeFlags: []string{"--capacity", "16MiB"}})
	photos := int(s.PoolStatus().AvailableBytes * 8 / 10 / mib)
	must(t, os.Mkdir(s.mount.Path("album"), 0o755))
	for i := range photos {
		s.write(fmt.Sprint("album/", i), mib)
	}
	s.WaitPooled(photos * mib)
	s.Run("snapshot", "create", "night")
	wantRefusal := func(remedy string) {
		s.Refuses(t, "nothing was restored: the restore needs .*"+remedy, "snapshot", "restore", "night", "/album")
		if _, err := os.Stat(s.mount.Path("album")); !os.IsNotExist(err) {
			t.Fatalf("the album after the refusal: %v", err)
		}
	}
	must(t, os.Rename(s.mount.Path("album"), s.mount.Path("trash")))
	wantRefusal(`"/album/0", which live on outside the path, as in a trash: move them back`)
	must(t, os.RemoveAll(s.mount.Path("trash")))
	if list := testcluster.Query[[]admin.Snapshot](t, s.Cluster, "snapshot", "ls"); len(list) != 1 {
		t.Errorf("the refusals have left snapshots: %+v", list)
	}
	s.restore("night", "/album")
	s.verify("after the remedy")
}

func TestSnapshotRestoreKeepsMendedFiles(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{Parity: 1, DiskBytes: lostDiskBytes})
	target := filepath.Join(t.TempDir(), "backups")
	s.writeAlbum(4, mib)
	s.Run("backup", target)
	s.write("album/note", 100)
	s.write("album/unsaved", mib)
	s.WaitPooled(5 * mib)
	s.Run("snapshot", "create", "morning")
	s.loseTwoDisks()
	s.restoreLost(target)
	must(t, os.Chmod(s.mount.Path("album/1"), 0o600)) // a new ctime, as a repair gives it; 2 keeps its old one
	s.remove("album/0")
	s.write("album/0", mib)
	must(t, os.Remove(s.mount.Path("album/note")))
	must(t, os.Remove(s.mount.Path("album/3")))

	const paths = `skipped: /album/0: [^\n]*lost data\nskipped: /album/1: .*` +
		`not whole: /album/3: .*not whole: /album/unsaved: .*`
	s.Refuses(t, paths+"bring back: 2, to replace: 0,.* to skip: 2;", "snapshot", "restore", "--dry-run", "morning", "/album")
	s.Refuses(t, paths+"brought back: 2, replaced: 0,.* skipped: 2;", "snapshot", "restore", "morning", "/album")
	s.remove("album/3")
	s.remove("album/unsaved")
	s.verify("after the restore")
}

// A new leader counts no data as unreachable while it waits for the report of a disk.
func TestSnapshotRestoreSeesAnOutageUnderANewLeader(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{Parity: 1, DiskBytes: lostDiskBytes})
	s.writeAlbum(1, mib)
	must(t, os.WriteFile(s.mount.Path("album/0"), []byte("overwritten"), 0o644))
	s.Run("snapshot", "create", "morning") // flushes the mount
	s.Followers()[0].Disks[0].Lose()
	s.WaitPool("the loss of a disk", func(p report.Pool) bool { return p.Safety.DegradedSegments > 0 })
	s.WaitLeader().Kill()
	s.Refuses(t, "skipped: /album/0: [^\n]*pool disks that do not work", "snapshot", "restore", "night", "/album")
}

func TestSnapshotRestoreSaysWhatItReplacesAndLeaves(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{DiskBytes: 64 * mib})
	must(t, os.Mkdir(s.mount.Path("my home"), 0o755))
	s.Run("quota", "set", "/my home", "--size", "5M", "--files", "100")
	s.write("my home/db", 100)
	s.write("my home/picture", 100)
	s.Run("snapshot", "create", "night")
	s.remove("my home/db")
	s.write("my home/db", 200)
	s.write("my home/db-wal", 100)
	must(t, os.Remove(s.mount.Path("my home/picture")))
	command := func(flags ...string) []string {
		return append([]string{"snapshot", "restore", "night", "/my home"}, flags...)
	}

	s.Refuses(t, "exclude each other", command("--only-missing", "--delete")...)
	s.Says(t, "brought back: 1, replaced: 0, removed: 0, kept as newer: 2,", command("--only-missing")...)
	s.verify("after the undelete")
	s.Says(t, `replaced: /my home/db\nkept as newer: /my home/db-wal\n.*brought back: 0, replaced: 1,`,
		command("--keep-added")...)
	must(t, os.Mkdir(s.mount.Path("my home/summer"), 0o755))
	s.write("my home/summer/photo", 100)
	s.Run("snapshot", "create", "morning")
	must(t, os.Rename(s.mount.Path("my home/summer"), s.mount.Path("my home/winter")))
	s.Says(t, `brought back: /my home/summer/ \(moved back from /my home/winter\)\n`,
		"snapshot", "restore", "morning", "/my home")
	must(t, os.RemoveAll(s.mount.Path("my home")))
	must(t, os.Mkdir(s.mount.Path("my home"), 0o755))
	s.Says(t, `run: dfs quota set '/my home' --size 5M --files 100\n$`, command("--only-missing")...)
}

// startRestore returns once the command has brought the album's directory back. It may have finished too.
func (s *site) startRestore() *harness.Process {
	p := harness.StartProcess(s.t, filepath.Join(s.Dir, "restore.log"), harness.Binary(s.t),
		"snapshot", "restore", "--config", s.Config, "night", "/album")
	harness.Eventually(s.t, patience, "the restore to begin", func() bool {
		_, err := os.Stat(s.mount.Path("album"))
		return err == nil
	})
	return p
}

func (s *site) wantPartOfAlbum() {
	present := harness.Hashes(s.t, s.mount.Dir)
	s.t.Logf("%d of %d photos are back", len(present), len(s.want))
	for name, hash := range present {
		if hash != s.want[name] {
			s.t.Errorf("%s is not whole", name)
		}
	}
}

func TestInterruptedSnapshotRestore(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{DiskBytes: 256 * mib})
	s.writeAlbum(600, 64<<10)
	must(t, os.RemoveAll(s.mount.Path("album")))
	s.startRestore().Kill()
	s.wantPartOfAlbum()
	s.restore("night", "/album")
	s.verify("after the second run")

	must(t, os.RemoveAll(s.mount.Path("album")))
	paused := s.startRestore()
	paused.Signal(syscall.SIGSTOP)
	s.removeSnapshots()
	paused.Signal(syscall.SIGCONT)
	if !paused.Wait(patience) {
		t.Fatal("the restore does not end")
	}
	if paused.ExitCode() != 0 {
		expect.Match(t, "was removed meanwhile", harness.Tail(filepath.Join(s.Dir, "restore.log"), 5))
	}
	s.wantPartOfAlbum()
	s.Run("fsck")
	s.Run("status", "--wait-healthy", "--wait", patience.String())
}
