package away

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/internal/vocab/lockstate"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const refused = "Input/output error"

// startPair starts a site with one node, whose mounts have no option but a short lease.
func startPair(t *testing.T, folders ...string) *site {
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true, Hosts: true, Mounts: 1})
	s := &site{Cluster: c, t: t, desktop: c.Mounts[0]}
	for _, name := range folders {
		must(t, os.Mkdir(s.desktop.Path(name), 0o755))
	}
	for dir := s.Dir; dir != os.TempDir(); dir = filepath.Dir(dir) {
		must(t, os.Chmod(dir, 0o755)) // for other users
	}
	s.laptop = c.Mount("--lease", laptopLease.String())
	return s
}

// overtake fences the laptop in a dropout, runs meanwhile, and waits for the laptop's next session.
func (s *site) overtake(meanwhile func()) {
	s.t.Helper()
	s.writeSynced(s.laptop, "contested", "")
	restore := s.cutLink()
	s.writeSynced(s.desktop, "contested", "")
	s.checkFenced()
	meanwhile()
	restore()
	s.awaitSession(lockstate.Active)
}

// awaitRefused waits until status names just these programs, and returns its advice.
func (s *site) awaitRefused(names ...string) (advice string) {
	s.t.Helper()
	harness.Eventually(s.t, patience, fmt.Sprintf("status to name the refused programs %q", names), func() bool {
		warnings := slices.DeleteFunc(testcluster.Query[admin.Status](s.t, s.Cluster, "status").Warnings,
			func(w admin.Warning) bool { return w.Kind != admin.WarnRefused })
		advice = fmt.Sprint(warnings)
		return len(warnings) == len(names) && !slices.ContainsFunc(names, func(name string) bool { return !strings.Contains(advice, name) })
	})
	return advice
}

// script is an interpreter that runs in a directory of a mount.
type script struct {
	*program
	printDone string
}

func (s script) do(command string) string {
	s.t.Helper()
	return s.ask(command + "\n" + s.printDone)
}

func (s script) succeeds(command string) {
	s.t.Helper()
	expect.Match(s.t, `\A\z`, s.do(command))
}

func (s script) isRefused(command string) {
	s.t.Helper()
	expect.Contains(s.t, s.do(command), refused)
}

// startBash runs the command line shell, which must end with bash.
func startBash(t *testing.T, dir string, shell ...string) script {
	s := script{startProgram(t, "done\n", shell[0], shell[1:]...), "echo done"}
	s.succeeds("cd " + dir)
	return s
}

// pythonLoop has helpers that open a file by name for each change, as a service without file locks does.
const pythonLoop = `
import mmap, os, sys
def save(name, text):
    with open(name + ".tmp", "w") as f: f.write(text)
    os.rename(name + ".tmp", name)
def update(name, text):
    with open(name, "r+") as f: f.write(text)
def forked(call):
    if os.fork(): return os.wait()
    try: call()
    except OSError as e: print(e, flush=True)
    os._exit(0)
for line in sys.stdin:
    try: exec(line)
    except OSError as e: print(e)
    sys.stdout.flush()
`

func startPython(t *testing.T, dir, interpreter string) script {
	s := script{startProgram(t, "done\n", interpreter, "-c", pythonLoop), `print("done")`}
	s.succeeds(fmt.Sprintf("os.chdir(%q)", dir))
	return s
}

// TestOvertakenProgramsCannotWrite has one fence. The desktop takes the work of some programs over, and leaves the others alone.
func TestOvertakenProgramsCannotWrite(t *testing.T) {
	machine.Need(t, machine.Program("sqlite3"), machine.Program("python3"), machine.Program("flock"), machine.Program("git"))
	s := startPair(t, "job", "idiom", "daemon", "results", "service", "app", "db", "home")
	s.writeSynced(s.desktop, "service/data", "first")
	job := startBash(t, s.laptop.Path("job"), "flock", s.laptop.Path("job/lock"), "bash")
	idiom := startBash(t, s.laptop.Path("idiom"), "bash")
	idiom.succeeds("exec 9>lock; flock 9")
	daemon := startBash(t, s.laptop.Path("daemon"), "flock", s.laptop.Path("daemon/lock"), "setsid", "--fork", "bash")
	_, err := daemon.cmd.Process.Wait()
	must(t, err)
	service := startPython(t, s.laptop.Path("service"), "python3")
	service.succeeds(`forked(lambda: update("data", "old"))`)
	app := startPython(t, s.laptop.Path("app"), "python3")
	app.succeeds(`save("state", "old")`)
	run(t, "sqlite3", s.laptop.Path("db/db"), "CREATE TABLE notes AS SELECT zeroblob(500) AS body FROM generate_series(1, 2000)")
	transaction := beginTransaction(t, s.laptop.Path("db/db"), 1)
	bystanders := startBystanders(t, s.laptop.Path("home"))
	s.laptop.Sync()
	s.CheckNoErrorLogged()

	var rival *database
	s.overtake(func() {
		for _, name := range []string{"job", "idiom", "daemon"} {
			run(t, "flock", s.desktop.Path(name, "lock"), "sh", "-c", "echo new >"+s.desktop.Path("results", name))
		}
		s.writeSynced(s.desktop, "service/data", "new")
		s.writeSynced(s.desktop, "app/state", "new")
		rival = beginTransaction(t, s.desktop.Path("db/db"), 2000)
	})

	for name, shell := range map[string]script{"job": job, "idiom": idiom, "daemon": daemon} {
		shell.isRefused("sh -c 'echo old >../results/" + name + "'")
		expect.Content(t, s.desktop.Path("results", name), "new\n")
	}
	service.isRefused(`open("data").read(); forked(lambda: update("data", "old"))`)
	service.isRefused(`save("beside", "old")`)
	service.succeeds(`save("../results/saved as", "old")`)
	expect.Content(t, s.desktop.Path("service/data"), "new")
	app.isRefused(`save("state", "old")`)
	expect.Content(t, s.desktop.Path("app/state"), "new")
	expect.Contains(t, transaction.query("ROLLBACK; SELECT count(*) FROM notes;"), "I/O error")
	must(t, rival.cmd.Process.Kill())
	expect.Match(t, `\Aok\n0\n\z`, run(t, "sqlite3", "-cmd", ".timeout 30000", s.desktop.Path("db/db"),
		"PRAGMA integrity_check; SELECT count(*) FROM notes WHERE body != zeroblob(500);"))
	bystanders()
	advice := s.awaitRefused("flock (pid", "bash (pid", "bash (pid", "python3 (pid", "python3 (pid", "sqlite3 (pid")
	expect.Contains(t, advice, "stop the program", "read that file again", "close that file")
	expect.Contains(t, expect.ReadFile(t, s.laptop.Log), fmt.Sprintf("python3 (pid %d)", service.cmd.Process.Pid), "/service/data")

	app.succeeds(`open("state").read(); save("state", "merged")`)
	idiom.isRefused("exec 9>&-") // the close reports the lost lock
	idiom.succeeds("echo again >../results/idiom")
	startPython(t, s.laptop.Path("service"), "python3").succeeds(`update("data", "restarted")`)
	for _, p := range []*program{job.program, daemon.program, service.program, transaction.program} {
		must(t, p.input.Close())
		_ = p.cmd.Wait() // some report their errors again
	}
	s.awaitRefused()
}

// beginTransaction changes rows. Many overflow SQLite's cache, so that only the journal can take them back.
func beginTransaction(t *testing.T, path string, rows int) *database {
	d := &database{program: startProgram(t, "done\n", "sqlite3", path)}
	expect.Match(t, `\A\z`, d.query(fmt.Sprintf("PRAGMA cache_size=5; BEGIN; UPDATE notes SET body = randomblob(500) WHERE rowid <= %d;", rows)))
	return d
}

// startBystanders starts the usual programs of a laptop. The result has each write again.
func startBystanders(t *testing.T, dir string) (work func()) {
	shell := startBash(t, dir, "bash")
	shell.succeeds("git init -q; exec 7>>log")
	editor := startPython(t, dir, "python3")
	editor.succeeds(`swap = os.open(".letter.swp", os.O_RDWR | os.O_CREAT); save("letter", "")`)
	must(t, os.Mkdir(filepath.Join(dir, "wal"), 0o755))
	idle := openDatabase(t, filepath.Join(dir, "wal/db"))
	work = func() {
		shell.succeeds("echo $RANDOM >notes; echo line >&7; git add notes; git -c user.name=a -c user.email=a@example.org commit -qm $RANDOM --allow-empty")
		editor.succeeds(`os.pwrite(swap, b"typed", 0); os.rename("letter", "letter~"); save("letter", "dear"); os.remove("letter~")`)
		idle.insert()
	}
	work()
	work()
	return work
}

// The fence undoes their last changes, and catches rsync in the middle of a file.
func TestUntouchedProgramsGoOnAfterAFence(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Program("sqlite3"), machine.Program("python3"), machine.Program("git"), machine.Program("rsync"))
	s := startPair(t, "home", "docs", "copy")
	bystanders := startBystanders(t, s.laptop.Path("home"))
	editor := startPython(t, s.laptop.Path("docs"), "python3")
	editor.succeeds(`save("letter", "first"); save("index", "first"); update("index", "second")`)
	source := filepath.Join(t.TempDir(), "film")
	expect.WriteFile(t, source, strings.Repeat("f", 2<<20))
	shell := startBash(t, s.laptop.Path("copy"), "bash")
	shell.succeeds("setsid rsync --bwlimit=400 " + source + " . & until [ -s .film.* ]; do sleep 0.01; done; kill -STOP -- -$!")
	s.writeSynced(s.laptop, "contested", "")
	s.laptop.Sync()
	restore := s.cutLink()
	editor.succeeds(`save("letter", "undone"); update("index", "undone")`)
	s.writeSynced(s.desktop, "contested", "")
	s.checkFenced()
	restore()
	s.awaitSession(lockstate.Active)
	harness.Eventually(t, patience, "the rescue", func() bool { return len(s.rescued("0", "docs/*")) == 2 })

	bystanders()
	editor.succeeds(`save("letter", "third"); update("index", "third")`)
	expect.Match(t, `\A0\n\z`, shell.do("kill -CONT -- -$!; wait $!; echo $?"))
	s.awaitRefused()
}
