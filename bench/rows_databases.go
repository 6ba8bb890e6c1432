package main

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"dfs/cmd/dfs/cli/workload"
)

// databaseGroups returns the rows of programs that wait for each request.
func (m *mounted) databaseGroups() []workload.Group {
	const unit = workload.OpsPerSecond
	return []workload.Group{{
		{Name: "sqlitewal", Title: "SQLite in WAL mode with synchronous=full, one insert a commit", Unit: unit,
			Run: commitInWALMode},
	}, {
		{Name: "pgcopy", Run: m.copyDatabase},
		{Name: "pgbench1", Title: "pgbench, 1 client", Unit: unit, Needs: "pgcopy", Run: m.pgbench(1)},
		{Name: "pgbench8", Title: "pgbench, 8 clients", Unit: unit, Needs: "pgcopy", Run: m.pgbench(8)},
	}, m.removalRows()}
}

// removalRows differ from the row rm in that nothing comes between git and rm: no fsync, and no git status.
func (m *mounted) removalRows() workload.Group {
	shared := slices.Concat(workload.Groups(m.tree)...)
	runOf := func(name string) func(*workload.Trial) (float64, error) {
		return shared[slices.IndexFunc(shared, func(row workload.Row) bool { return row.Name == name })].Run
	}
	return workload.Group{
		{Name: "maketree", Run: runOf("unpack")},
		{Name: "committree", Needs: "maketree", Run: commitTree},
		{Name: "rmgit", Title: "rm -rf of the Go source tree, right after its git add and commit", Unit: workload.Seconds,
			Needs: "committree", Run: runOf("rm")},
	}
}

// commitTree commits the only directory of the trial. Git's maintenance is off, because it would race with rm.
func commitTree(t *workload.Trial) (float64, error) {
	_, err := t.Output("sh", "-ec", `cd ./*/; git init -q; git add --all --force
git -c gc.auto=0 -c maintenance.auto=false -c user.name=bench -c user.email=bench@example.invalid commit -qm all`)
	return 0, err
}

const (
	walDatabase = "wal.db"
	walBatch    = 10 // the commits that sqlite3 gets at a time
)

// commitInWALMode times one sqlite3. Another one then counts the rows and checks the database.
func commitInWALMode(t *workload.Trial) (float64, error) {
	flags := []string{"-batch", "-bail", "-init", os.DevNull, walDatabase}
	cmd := exec.CommandContext(t.Context, "sqlite3", flags...)
	var complaints strings.Builder
	cmd.Dir = t.Dir
	cmd.Stderr = &complaints
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr, startChild(cmd)); err != nil {
		return 0, err
	}
	commits, seconds, err := sqliteSession{in, bufio.NewScanner(out)}.insertRows(t)
	_ = in.Close()
	if err := cmd.Wait(); err != nil {
		return 0, fmt.Errorf("sqlite3: %w: %s", err, lastLine([]byte(complaints.String())))
	}
	if err != nil {
		return 0, err
	}
	found, err := t.Output("sqlite3", append(flags, "SELECT count(*) FROM t; PRAGMA integrity_check;")...)
	if want := fmt.Sprintf("%d\nok\n", commits); err == nil && string(found) != want {
		return 0, fmt.Errorf("the count of rows and the integrity check give %q, want %q", found, want)
	}
	return float64(commits) / seconds, err
}

// sqliteSession is a running sqlite3.
type sqliteSession struct {
	in      io.Writer
	replies *bufio.Scanner
}

// expect runs statements that print one line.
func (s sqliteSession) expect(statements, want string) error {
	if _, err := fmt.Fprintln(s.in, statements); err != nil {
		return err
	}
	if !s.replies.Scan() || s.replies.Text() != want {
		return fmt.Errorf("sqlite3 replies %q to %.40q, want %q", s.replies.Text(), statements, want)
	}
	return nil
}

func (s sqliteSession) insertRows(t *workload.Trial) (commits int, seconds float64, err error) {
	const full = "2"
	err = cmp.Or(s.expect("PRAGMA journal_mode=wal;", "wal"),
		s.expect("PRAGMA synchronous=full; CREATE TABLE t(id INTEGER PRIMARY KEY, v BLOB); PRAGMA synchronous;", full))
	if err != nil {
		return 0, 0, err
	}
	batch := strings.Repeat("INSERT INTO t(v) VALUES (randomblob(100));", walBatch) + "SELECT last_insert_rowid();"
	seconds, err = t.Time(func() error {
		_, err := t.Repeat(func(int) error {
			commits += walBatch
			return s.expect(batch, strconv.Itoa(commits))
		})
		return err
	})
	return commits, seconds, err
}
