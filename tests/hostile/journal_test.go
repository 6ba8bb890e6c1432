package hostile

import (
	"bufio"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// begin leaves SQLite in a transaction, behind the statements first. commit runs those of rest and ends it, and tells what SQLite said if that failed.
func begin(t *testing.T, db, first, rest string) (commit func() error) {
	t.Helper()
	var said strings.Builder
	cmd := exec.CommandContext(t.Context(), "sqlite3", "-bail", db)
	cmd.Stderr = &said
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	_, err = fmt.Fprintf(in, ".timeout 100000\nbegin immediate; %s select count(*) from log;\n", first)
	must(t, err)
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatalf("no transaction began: %v: %s", cmd.Wait(), &said)
	}
	return func() error {
		_, _ = fmt.Fprintln(in, rest, "commit;") // Wait tells if it has ended
		_ = in.Close()
		if err := cmd.Wait(); err != nil {
			return fmt.Errorf("%w: %s", err, &said)
		}
		return nil
	}
}

// TestWokenBesideATransaction: a program that lost its file lock goes on while another is in its transaction. It cannot write the database.
// Nor can its rollback remove the other's journal.
func TestWokenBesideATransaction(t *testing.T) {
	tier.Long(t)
	c := harness.Start(t, harness.Options{})
	c.WaitReady()
	stopped, other := c.Mount("--lease", lease.String()), c.Mount()
	_, err := sh("/", `sqlite3 -bail "$1" 'create table log(who)'`, other.Path("db"))
	must(t, err)
	lockless := begin(t, stopped.Path("db"), "", "insert into log values('woken');") // it has its lock, and no journal yet
	stopped.Process().Signal(syscall.SIGSTOP)
	t.Cleanup(func() { stopped.Process().Signal(syscall.SIGCONT) })
	holder := begin(t, other.Path("db"), "insert into log values('other');", "") // when the lease is over
	stopped.Process().Signal(syscall.SIGCONT)
	if lockless() == nil {
		t.Error("a transaction was committed without its lock")
	}
	if err := holder(); err != nil {
		t.Errorf("the other transaction: %v", err)
	}
	for _, m := range []*harness.Mount{stopped, other} {
		if got, err := sh("/", `sqlite3 -bail "$1" 'pragma integrity_check; select who from log'`, m.Path("db")); got != "ok\nother\n" {
			t.Errorf("the database has %q: %v", got, err)
		}
		m.Unmount()
	}
	c.Check()
}
