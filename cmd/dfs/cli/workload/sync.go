package workload

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// insertBatch is the number of transactions that sqlite3 gets at a time.
const insertBatch = 10

func syncRows() Group {
	return Group{
		{Name: "sync", Title: "4 KiB write + fdatasync, 1 job", Unit: OpsPerSecond, Run: syncedWrites(1)},
		{Name: "sync16", Title: "4 KiB write + fdatasync, 16 jobs", Unit: OpsPerSecond, Run: syncedWrites(16)},
		{Name: "sqlite", Title: "SQLite, one insert a transaction", Unit: OpsPerSecond, Run: insertRows},
	}
}

// syncedWrites gives each job a file of 1 MiB, which the job overwrites block by block.
func syncedWrites(jobs int) func(*Trial) (float64, error) {
	return func(t *Trial) (float64, error) {
		path := func(job int) string { return filepath.Join(t.Dir, fmt.Sprint("synced", job)) }
		if err := InParallel(jobs, func(job int) error { return WriteFile(t.Context, path(job), pieceBytes) }); err != nil {
			return 0, err
		}
		var writes atomic.Int64
		overwrite := func(f *os.File) error {
			buf := make([]byte, BlockBytes)
			n, err := t.Repeat(func(i int) error {
				if err := WriteBlock(f, buf, int64(i%(pieceBytes/BlockBytes)), uint64(i+1)); err != nil {
					return err
				}
				return fdatasync(f)
			})
			writes.Add(int64(n))
			return err
		}
		seconds, err := t.Time(func() error {
			return InParallel(jobs, func(job int) error { return WithFile(path(job), os.O_RDWR, overwrite) })
		})
		return float64(writes.Load()) / seconds, err
	}
}

// InParallel runs all jobs at once and returns the first error.
func InParallel(jobs int, work func(job int) error) error {
	var group errgroup.Group
	for job := range jobs {
		group.Go(func() error { return work(job) })
	}
	return group.Wait()
}

// insertRows drives the sqlite3 program with its default settings: a rollback journal and full synchronization.
func insertRows(t *Trial) (float64, error) {
	cmd := t.command("sqlite3", "-batch", "-bail", "-init", os.DevNull, "rows.db")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr, cmd.Start()); err != nil {
		return 0, commandError(cmd, err, nil)
	}
	replies := bufio.NewScanner(out)
	execute := func(statements string, wantRows int) error {
		if _, err := fmt.Fprintln(in, statements, "SELECT count(*) FROM t;"); err != nil {
			return err
		}
		if !replies.Scan() || replies.Text() != strconv.Itoa(wantRows) {
			return fmt.Errorf("sqlite3 counts %q rows, want %d", replies.Text(), wantRows)
		}
		return nil
	}
	batch := strings.Repeat("INSERT INTO t(v) VALUES (randomblob(100));", insertBatch)
	batches, seconds := 0, 0.0
	err := execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v BLOB);", 0)
	if err == nil {
		seconds, err = t.Time(func() (err error) {
			batches, err = t.Repeat(func(i int) error { return execute(batch, (i+1)*insertBatch) })
			return err
		})
	}
	_ = in.Close()
	if err := cmd.Wait(); err != nil {
		return 0, commandError(cmd, err, stderr.Bytes())
	}
	return float64(batches*insertBatch) / seconds, err
}
