package thin

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

func TestSharedMappings(t *testing.T) {
	machine.Need(t, machine.Linux(6, 6))
	c := harness.Start(t, harness.Options{Nodes: 1})
	expect.WriteFile(t, c.Mount().Path("f"), "text")
	for options, want := range map[string]error{"via": unix.ENODEV, "via,shared-mmap": nil, "via,ro": nil} {
		m := c.Mount("-o", options)
		f, err := os.Open(m.Path("f"))
		must(t, err)
		for sharing, want := range map[int]error{unix.MAP_SHARED: want, unix.MAP_PRIVATE: nil} {
			page, err := unix.Mmap(int(f.Fd()), 0, 4, unix.PROT_READ, sharing)
			if err != want {
				t.Errorf("with %s, mmap with the flag %d: %v, want %v", options, sharing, err, want)
			}
			if err == nil {
				must(t, unix.Munmap(page))
			}
		}
		must(t, f.Close())
		if namesOption := strings.Contains(expect.ReadFile(t, m.Log), "shared-mmap"); namesOption != (want != nil) {
			t.Errorf("with %s, the log is:\n%s", options, harness.Tail(m.Log, 5))
		}
	}
}

// sqlite keeps a database open, as a program does.
type sqlite struct {
	input  io.Writer
	output *bufio.Reader
}

func openSQLite(t *testing.T, path string) sqlite {
	cmd := exec.Command("sh", "-c", `exec sqlite3 -batch "$0" 2>&1`, path)
	input, err := cmd.StdinPipe()
	must(t, err)
	output, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = input.Close()
		_ = cmd.Wait() // it fails if any statement has
	})
	return sqlite{input, bufio.NewReader(output)}
}

// run returns what a statement prints, with its errors.
func (s sqlite) run(t *testing.T, statement string) string {
	_, err := fmt.Fprintf(s.input, "%s\n.print $\n", statement)
	must(t, err)
	text, err := s.output.ReadString('$')
	must(t, err)
	return strings.Trim(text, "$\n")
}

// TestSQLiteWALBesideFullMount: each acknowledged commit stays, although the two mounts commit in turn.
func TestSQLiteWALBesideFullMount(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Program("sqlite3"))
	c := harness.Start(t, harness.Options{Nodes: 1})
	fullMount, thinMount := c.Mount(), c.Mount("-o", "via")
	expect.WriteFile(t, fullMount.Path("db"), "")
	must(t, os.Chmod(fullMount.Path("db"), 0o666)) // the node takes the thin mount's users for nobody
	must(t, os.Chmod(fullMount.Dir, 0o777))
	full := openSQLite(t, fullMount.Path("db"))
	expect.Match(t, "^wal$", full.run(t, "PRAGMA journal_mode=WAL; CREATE TABLE t(n);"))
	thin := openSQLite(t, thinMount.Path("db"))
	const rounds, insert = 20, "INSERT INTO t VALUES(1);"
	commits := 0
	for range rounds {
		expect.Match(t, "^$", full.run(t, insert))
		commits++
		if failure := thin.run(t, insert); failure == "" {
			commits++
		} else {
			expect.Contains(t, failure, "disk I/O error")
		}
	}
	expect.Match(t, fmt.Sprintf(`^%d\nok$`, commits), full.run(t, "SELECT count(*) FROM t; PRAGMA integrity_check;"))
}
