package command

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// undoSite is one box. Each story has a directory of its own.
type undoSite struct {
	*testcluster.Cluster
	m *harness.Mount
}

func TestGettingFilesBack(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	s := undoSite{c, c.Mount()}
	t.Run("two times", s.testTwoTimes)
	t.Run("taken name", s.testTakenName)
	t.Run("no snapshot stays", s.testNoSnapshotStays)
	t.Run("quota", s.testQuota)
	t.Run("open file", s.testOpenFile)
	t.Run("renamed subdir", s.testRenamedSubdir)
	t.Run("move across a quota", s.testMoveAcrossQuota)
	t.Run("diff", s.testDiff)
}

// write gives each file the same text.
func (s undoSite) write(t *testing.T, text string, names ...string) {
	for _, name := range names {
		must(t, os.MkdirAll(s.m.Path(name, ".."), 0o755))
		must(t, os.WriteFile(s.m.Path(name), []byte(text), 0o644))
	}
}

func (s undoSite) snapshots(t *testing.T) []admin.Snapshot {
	return testcluster.Query[[]admin.Snapshot](t, s.Cluster, "snapshot", "ls")
}

func (s undoSite) testTwoTimes(t *testing.T) {
	s.write(t, "old", "wiki/db")
	s.Do(t, "snapshot", "create", "wiki")
	s.write(t, "newer", "wiki/db", "wiki/db-wal")
	before := len(s.snapshots(t))
	const refusal = `nothing was restored: .*"/wiki/db".*"/wiki/db-wal".*--delete.*--keep-added`
	s.Refuses(t, refusal, "snapshot", "restore", "wiki", "/wiki")
	s.Refuses(t, "keep +/wiki/db-wal.*"+refusal, "snapshot", "restore", "--dry-run", "wiki", "/")
	s.Refuses(t, `"refusal": `, "snapshot", "restore", "--json", "wiki", "/wiki")
	s.Refuses(t, "exclude each other", "snapshot", "restore", "--keep-added", "--delete", "wiki", "/wiki")
	expect.Content(t, s.m.Path("wiki/db"), "newer")
	if list := s.snapshots(t); len(list) != before {
		t.Errorf("the refusals have left snapshots: %+v", list)
	}
	s.Says(t, "--delete auto-before-restore-", "snapshot", "restore", "--keep-added", "wiki", "/wiki")
	expect.Content(t, s.m.Path("wiki/db"), "old")
	s.write(t, "newer", "wiki/db")
	s.Do(t, "snapshot", "restore", "--delete", "wiki", "/wiki")
	expect.Names(t, s.m.Path("wiki"), "db")

	s.write(t, "newer", "wiki/added") // with no replaced contents, nothing is mixed
	must(t, os.Chmod(s.m.Path("wiki/db"), 0o600))
	s.Do(t, "snapshot", "restore", "wiki", "/wiki")
}

func (s undoSite) testTakenName(t *testing.T) {
	s.write(t, "old", "app/db", "app/config")
	s.Do(t, "snapshot", "create", "app")
	must(t, os.RemoveAll(s.m.Path("app")))
	s.write(t, "", "app/db")
	s.Do(t, "snapshot", "create", "app-again")
	const command = "dfs snapshot restore app /app/db"
	s.Says(t, `"/app/db".*`+command+"\n", "snapshot", "undelete", "/app")
	expect.Content(t, s.m.Path("app/db"), "")
	_, out := s.Exit("snapshot", "undelete", "/app") // finds no other removed file
	expect.Match(t, command, out)
	s.Do(t, strings.Fields(command)[1:]...)
	expect.Content(t, s.m.Path("app/db"), "old")
	if _, out := s.Exit("snapshot", "undelete", "/app"); regexp.MustCompile(command + "|/app/config").MatchString(out) {
		t.Errorf("a file that is back is named: %s", out)
	}
}

func (s undoSite) testNoSnapshotStays(t *testing.T) {
	s.write(t, "old", "notes/one")
	s.Do(t, "snapshot", "create", "notes")
	must(t, os.Remove(s.m.Path("notes/one")))
	must(t, os.Rename(s.m.Path("notes"), s.m.Path("diary")))
	before := len(s.snapshots(t))
	s.Refuses(t, "give the new name", "snapshot", "undelete", "/notes")
	s.Do(t, "snapshot", "undelete", "/diary")
	expect.Content(t, s.m.Path("diary/one"), "old")
	if list := s.snapshots(t); len(list) != before {
		t.Errorf("the undelete has left a snapshot: %+v", list)
	}
}

func (s undoSite) testQuota(t *testing.T) {
	s.write(t, "old", "home/letter")
	s.Do(t, "quota", "set", "/home", "--size", "5M", "--files", "100")
	s.Do(t, "snapshot", "create", "home")
	for _, command := range [][]string{{"snapshot", "undelete", "/home"}, {"snapshot", "restore", "home", "/home"}} {
		must(t, os.RemoveAll(s.m.Path("home")))
		s.Do(t, command...)
		list := testcluster.Query[[]admin.Quota](t, s.Cluster, "quota", "ls")
		if len(list) != 1 || list[0].Path != "/home" || list[0].LimitBytes != 5<<20 || list[0].LimitFiles != 100 {
			t.Errorf("the quotas after %q: %+v", command, list)
		}
	}
}

func (s undoSite) testOpenFile(t *testing.T) {
	for kind, m := range map[string]*harness.Mount{"full": s.m, "thin": s.Mount("-o", "via")} {
		s.write(t, "old", kind+"/db", kind+"/config")
		s.Do(t, "snapshot", "create", kind)
		s.write(t, "newer", kind+"/db", kind+"/config")
		db := expect.Value(os.OpenFile(m.Path(kind, "db"), os.O_RDWR, 0))
		before := len(s.snapshots(t))
		s.Refuses(t, `nothing was restored: "/`+kind+`/db".*--replace-open`, "snapshot", "restore", kind, "/"+kind)
		expect.Value(db.WriteString("later"))
		expect.Content(t, s.m.Path(kind, "db"), "later")
		expect.Content(t, s.m.Path(kind, "config"), "newer")
		if list := s.snapshots(t); len(list) != before {
			t.Errorf("the refusal has left a snapshot: %+v", list)
		}
		s.Do(t, "snapshot", "restore", "--replace-open", kind, "/"+kind)
		expect.Content(t, s.m.Path(kind, "db"), "old")
		must(t, db.Close())
	}
}

func (s undoSite) testRenamedSubdir(t *testing.T) {
	s.write(t, "old", "sites/blog/page")
	part := s.Mount("--subdir", "/sites/blog")
	s.Do(t, "snapshot", "create", "sites")
	must(t, os.Rename(s.m.Path("sites/blog"), s.m.Path("sites/journal")))
	must(t, os.WriteFile(part.Path("page"), []byte("newer"), 0o644))
	s.Do(t, "snapshot", "restore", "--delete", "sites", "/sites")
	expect.Content(t, part.Path("page"), "old")
	must(t, os.WriteFile(part.Path("next"), nil, 0o644))
	expect.Names(t, s.m.Path("sites/blog"), "next", "page")
}

func (s undoSite) testMoveAcrossQuota(t *testing.T) {
	s.write(t, "old", "shared/diary/may", "shared/wanted", "anna/letter")
	s.Do(t, "quota", "set", "/anna", "--size", "5M")
	s.Do(t, "snapshot", "create", "shared")
	testcluster.RunProgram(t, "mv", s.m.Path("shared/diary"), s.m.Path("anna"))
	must(t, os.Remove(s.m.Path("shared/wanted")))
	s.Says(t, `count as moved: [12], such as "/shared/diary"`, "snapshot", "undelete", "/shared")
	expect.Names(t, s.m.Path("shared"), "wanted")
	s.Do(t, "snapshot", "undelete", "--with-copied", "/shared")
	expect.Names(t, s.m.Path("shared"), "diary", "wanted")
}

func (s undoSite) testDiff(t *testing.T) {
	text := strings.Repeat("a", 10_000)
	s.write(t, text, "music/equal", "music/linked", "music/private", "music/tagged", "music/retagged", "other")
	must(t, os.Symlink("equal", s.m.Path("music/symlink")))
	s.Do(t, "snapshot", "create", "music")
	for _, name := range []string{"music/equal", "music/retagged", "music/symlink", "other"} {
		must(t, os.Remove(s.m.Path(name)))
	}
	s.Do(t, "snapshot", "undelete", "/music")
	must(t, os.Link(s.m.Path("music/linked"), s.m.Path("link")))
	must(t, os.Chmod(s.m.Path("music/private"), 0o600))
	for _, name := range []string{"music/tagged", "music/retagged"} { // a tag editor keeps the size and the mtime
		info := expect.Value(os.Stat(s.m.Path(name)))
		s.write(t, "b"+text[1:], name)
		must(t, os.Chtimes(s.m.Path(name), info.ModTime(), info.ModTime()))
	}
	const changed = "M /music/private\nM /music/retagged\nM /music/tagged\n"
	s.Says(t, `^\+ /link\n`+changed+"- /other\n$", "snapshot", "diff", "music")
	s.Says(t, "^"+changed+"$", "snapshot", "diff", "music", "/music")
	s.Do(t, "snapshot", "create", "tagged")
	s.Says(t, "^- /other\n$", "snapshot", "diff", "music", "tagged", "/other")
	s.Refuses(t, `neither .* has "/absent"`, "snapshot", "diff", "music", "/absent")
}
