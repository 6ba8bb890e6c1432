package away

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/internal/base/chans"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

const (
	nobody       = 65534 // PostgreSQL refuses root
	rowsOfEach   = 1000
	postgresGlob = "/usr/lib/postgresql/*/bin"
)

// postgres is one instance of PostgreSQL. It listens only on a Unix socket.
type postgres struct {
	t       *testing.T
	sockets string
	server  *exec.Cmd
	ended   chan struct{}
}

func postgresCommand(t *testing.T, program string, args ...string) *exec.Cmd {
	found := expect.Value(filepath.Glob(filepath.Join(postgresGlob, program)))
	if len(found) == 0 {
		machine.LeaveOut(t, "needs PostgreSQL")
	}
	cmd := exec.Command(found[len(found)-1], args...)
	cmd.Dir = "/"
	cmd.Env = []string{"LC_ALL=C"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}, Setpgid: true}
	return cmd
}

// startPostgres gives the server its own System V memory, as another box would.
func startPostgres(t *testing.T, m *harness.Mount) *postgres {
	p := &postgres{t: t, sockets: expect.Value(os.MkdirTemp("", "pg")), ended: make(chan struct{})}
	must(t, os.Chown(p.sockets, nobody, nobody))
	log := expect.Value(os.Create(filepath.Join(p.sockets, "log")))
	defer log.Close()
	p.server = postgresCommand(t, "postgres", "-D", m.Path("pg"), "-k", p.sockets, "--listen-addresses=", "--dynamic-shared-memory-type=sysv")
	p.server.SysProcAttr.Cloneflags = syscall.CLONE_NEWIPC
	p.server.Stderr = log
	must(t, p.server.Start())
	go func() {
		_ = p.server.Wait() // an overtaken server fails
		close(p.ended)
	}()
	t.Cleanup(func() {
		p.stop(syscall.SIGQUIT)
		if t.Failed() {
			t.Log(harness.Tail(log.Name(), 30))
		}
		must(t, os.RemoveAll(p.sockets))
	})
	harness.Eventually(t, patience, "PostgreSQL", func() bool { return p.client("SELECT 1").Run() == nil })
	return p
}

func (p *postgres) client(sql string) *exec.Cmd {
	cmd := postgresCommand(p.t, "psql", "-Atq", "-v", "ON_ERROR_STOP=1", "-h", p.sockets, "postgres")
	cmd.Stdin = strings.NewReader(sql)
	return cmd
}

func (p *postgres) query(sql string) string {
	p.t.Helper()
	out, err := p.client(sql).CombinedOutput()
	if err != nil {
		p.t.Fatalf("psql: %v\n%s", err, out)
	}
	return strings.TrimSpace(string(out))
}

func inserts(writer string, rows int) string {
	return strings.Repeat(fmt.Sprintf("INSERT INTO rows VALUES ('%s');\n", writer), rows)
}

func (p *postgres) stop(signal syscall.Signal) {
	_ = p.server.Process.Signal(signal) // it may have ended
	select {
	case <-p.ended:
	case <-time.After(patience):
		p.t.Error("PostgreSQL does not stop")
		must(p.t, syscall.Kill(-p.server.Process.Pid, syscall.SIGKILL))
	}
}

// A box returns after its PostgreSQL has moved. Then the service moves back, to the same mount.
func TestReturningPostgreSQLLosesNoRow(t *testing.T) {
	tier.Long(t)
	for name, isBusy := range map[string]bool{"idle": false, "busy": true} {
		t.Run(name, func(t *testing.T) {
			s := startPair(t, "pg")
			must(t, os.Chown(s.desktop.Path("pg"), nobody, nobody))
			if out, err := postgresCommand(t, "initdb", "--auth=trust", "--no-sync", s.laptop.Path("pg")).CombinedOutput(); err != nil {
				t.Fatalf("initdb: %v\n%s", err, out)
			}
			old := startPostgres(t, s.laptop)
			old.query("CREATE TABLE rows (writer text);\n" + inserts("old", rowsOfEach))
			load := old.client("SELECT 1")
			if isBusy {
				load = old.client(inserts("busy", 100*rowsOfEach))
			}
			must(t, load.Start())
			var successor *postgres
			s.overtake(func() {
				must(t, os.Remove(s.desktop.Path("pg/postmaster.pid"))) // on another box, its pid would not exist
				successor = startPostgres(t, s.desktop)
				successor.query(inserts("new", rowsOfEach))
			})
			_ = load.Wait() // a busy one is cut off
			if isBusy {
				harness.Eventually(t, patience, "the old instance to recover or to end", func() bool {
					return chans.Closed(old.ended) || old.client("CHECKPOINT").Run() == nil
				})
			}
			old.stop(syscall.SIGINT)
			successor.query(inserts("last", 1))
			successor.stop(syscall.SIGQUIT) // like a crash, so that the next instance needs the WAL

			counted := startPostgres(t, s.laptop).query("SELECT count(*) FROM rows WHERE writer != 'busy'")
			expect.Match(t, fmt.Sprintf(`\A%d\z`, 2*rowsOfEach+1), counted)
			expect.Contains(t, expect.ReadFile(t, s.laptop.Log), fmt.Sprintf("postgres (pid %d)", old.server.Process.Pid))
		})
	}
}
