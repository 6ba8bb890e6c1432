package pool

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/backup/lost"
	"dfs/pool/report"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const lostDiskBytes = 256 * mib

// loseTwoDisks replaces two of the three disks of a pool with parity 1.
func (s *site) loseTwoDisks() {
	for _, n := range s.Nodes[:2] {
		id := s.id(n.Disks[0])
		n.Disks[0].Lose()
		s.Run("disk", "forget", "--accept-loss", id)
	}
	for _, n := range s.Nodes[:2] {
		n.AddDisk(s.NewDisk(lostDiskBytes))
	}
}

func (s *site) rename(from, to string) {
	must(s.t, os.Rename(s.mount.Path(from), s.mount.Path(to)))
	s.want[to] = s.want[from]
	delete(s.want, from)
}

// restoreLost returns the outcomes by path.
func (s *site) restoreLost(args ...string) map[string]lost.File {
	s.t.Helper()
	out, _ := s.Try(append([]string{"restore", "--lost", "--json"}, args...)...) // exits with 1 unless all are whole
	var result struct{ Files []lost.File }
	if err := json.NewDecoder(strings.NewReader(out[max(0, strings.Index(out, "{")):])).Decode(&result); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
	files := map[string]lost.File{}
	for _, f := range result.Files {
		files[f.Path] = f
	}
	return files
}

func TestRestoreLostFiles(t *testing.T) {
	s := newSite(t, testcluster.Options{Plain: true, Parity: 1, DiskBytes: lostDiskBytes})
	target := filepath.Join(t.TempDir(), "backups")
	names := []string{"film", "renamed", "changed\x1b", "new"}
	for _, name := range names[:3] {
		s.write(name, mib)
	}
	s.Run("backup", target)
	s.Says(t, "no file has lost data", "restore", "--lost", target)
	s.write("new", mib)
	s.WaitPooled(4 * mib)
	s.rename("renamed", "movie")
	f, err := os.OpenFile(s.mount.Path(names[2]), os.O_WRONLY|os.O_APPEND, 0)
	must(t, err)
	_, err = f.WriteString("more")
	must(t, err)
	must(t, f.Close())
	s.CheckNoErrorLogged()
	s.loseTwoDisks()

	s.Refuses(t, "dfs restore -c [^ ]+ --lost TARGET", "pool", "status", "--lost")
	s.Refuses(t, `would restore "/film".*2 of 4 files with lost data would be whole`, "restore", "--lost", "-n", target)
	s.Refuses(t, `restored "/film" from backup 1.*restored "/movie".*2 of 4 files with lost data are whole\n`+
		`not whole: "/changed\\x1b".* is beside it as "/changed\\x1b.backup-1", because it has changed.*`+
		`not whole: "/new".* in no backup`, "restore", "--lost", target)
	s.rename(names[2]+".backup-1", "old")
	s.want["old"] = s.want[names[2]]
	s.remove(names[2])
	s.remove("new")
	s.Says(t, `"whole": 0,.*"files": \[\]`, "restore", "--lost", "--json", target)
	s.verify("after the restore")

	s.Refuses(t, "--dry-run needs --lost", "restore", "--dry-run", target)
	s.Refuses(t, "exclude each other", "restore", "--lost", "--at", "1", target)
	s.Refuses(t, "reads no pipe", "restore", "--lost", "-")
}

func TestRestoreLostFilesAfterARepair(t *testing.T) {
	tier.Long(t)
	const photos, photoBytes, filmBytes = 40, 300 << 10, 40 * mib
	s := newSite(t, testcluster.Options{Parity: 1, DiskBytes: lostDiskBytes})
	target, key := filepath.Join(t.TempDir(), "backups"), filepath.Join(t.TempDir(), "key")
	s.Do(t, "backup", "init", "--recipient", strings.TrimSpace(s.Do(t, "backup", "keygen", key)), target)
	must(t, os.Mkdir(s.mount.Path("home"), 0o755))
	s.write("home/video", 4*mib)
	s.write("film", filmBytes)
	for i := range photos {
		s.write(fmt.Sprint("photo-", i), photoBytes)
	}
	s.WaitPooled(4*mib + filmBytes + photos*photoBytes)
	s.WaitIdle()
	s.Run("backup", target)
	s.CheckNoErrorLogged()
	s.loseTwoDisks()
	expect.Match(t, "restore --lost TARGET", s.advice(admin.FaultLost).Next)
	s.Refuses(t, "--identity", "restore", "--lost", target)

	s.Refuses(t, "stays unreadable.*restore .*--lost TARGET.*--accept-loss PATH", "fsck", "--repair")
	_, _ = s.Try("fsck", "--repair", "--accept-loss", "/") // the advice shows what it has done
	expect.Match(t, "restore --lost TARGET", s.advice(admin.WarnZeroed).Next)
	s.Run("backup", target) // it has the zeros
	s.rename("photo-0", "renamed")
	s.Run("quota", "set", "/home", "--size", "3M")
	files := s.restoreLost("--identity", key, target)
	for path, f := range files {
		if f.Outcome != lost.Restored || f.Backup != 1 {
			expect.Match(t, "^/home/video lost 0 .*raise the quota", fmt.Sprintln(path, f.Outcome, f.Refilled, f.Reason))
		}
	}
	if len(files) != photos+2 || files["/home/video"].Outcome != lost.Lost {
		t.Errorf("%d files; the video: %+v", len(files), files["/home/video"])
	}
	s.Run("quota", "set", "/home", "--size", "5M")
	s.Says(t, "1 of 1 files with lost data are whole", "restore", "--lost", "--identity", key, target)
	s.Says(t, "no file has lost data", "pool", "status", "--lost")
	s.verify("after the restore")

	for _, snapshot := range testcluster.Query[[]admin.Snapshot](t, s.Cluster, "snapshot", "ls") {
		s.Run("snapshot", "rm", snapshot.Name)
	}
	s.WaitPool("no loss", func(p report.Pool) bool { return p.ZeroedFiles == 0 && p.Safety.LostBytes == 0 })
	s.Run("fsck")
}
