package main

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"

	"dfs/cmd/dfs/cli/workload"
)

func databaseDir(t *workload.Trial) string { return filepath.Join(t.Dir, "pgdata") }

// copyDatabase puts a copy of the prepared database on the mount.
func (m *mounted) copyDatabase(t *workload.Trial) (float64, error) {
	p, err := m.postgres()
	if err != nil {
		return 0, err
	}
	defer syscall.Sync() // for the systems that leave dirty pages
	return t.TimeDurable(func() error {
		return cmp.Or(os.Chmod(t.Dir, othersMayPass), t.ExpectLines(0, "cp", "-a", p.template(), databaseDir(t)))
	})
}

// pgbench returns a row that starts a server on that copy, and runs pgbench's default transaction.
func (m *mounted) pgbench(clients int) func(*workload.Trial) (float64, error) {
	return func(t *workload.Trial) (float64, error) {
		p, err := m.postgres()
		if err != nil {
			return 0, err
		}
		var run pgbenchRun
		err = p.withServer(databaseDir(t), nil, func() (err error) {
			run, err = p.timeTransactions(t, clients)
			return err
		})
		m.last.operations = float64(run.transactions) // the timed part also has the connections, but the rate has not
		return run.perSecond, err
	}
}

// pgbenchRun is what pgbench reports.
type pgbenchRun struct {
	transactions int
	perSecond    float64
}

func (p *postgres) timeTransactions(t *workload.Trial, clients int) (pgbenchRun, error) {
	before, err := p.countTransactions(t)
	if err != nil {
		return pgbenchRun{}, err
	}
	var report string
	_, err = t.Time(func() (err error) {
		report, err = p.output(t.Context, "pgbench", "--no-vacuum", "--client", fmt.Sprint(clients),
			"--time", fmt.Sprint(math.Ceil(t.Duration.Seconds())))
		return err
	})
	if err != nil {
		return pgbenchRun{}, err
	}
	run, parseErr := parsePgbench(report)
	after, err := p.countTransactions(t)
	if err := cmp.Or(parseErr, err); err != nil {
		return run, err
	}
	if after-before != run.transactions {
		return run, fmt.Errorf("pgbench reports %d transactions, but the database has %d", run.transactions, after-before)
	}
	return run, nil
}

// countTransactions also checks the balances. Each transaction adds the same amount to each of four tables.
func (p *postgres) countTransactions(t *workload.Trial) (count int, _ error) {
	out, err := p.output(t.Context, "psql", "--no-psqlrc", "--tuples-only", "--no-align", "--command", `
		SELECT count(*), coalesce(sum(delta), 0) = ALL (
			SELECT sum(abalance) FROM pgbench_accounts UNION SELECT sum(tbalance) FROM pgbench_tellers
			UNION SELECT sum(bbalance) FROM pgbench_branches) FROM pgbench_history`)
	if err != nil {
		return 0, err
	}
	if _, err := fmt.Sscanf(out, "%d|t", &count); err != nil {
		return 0, fmt.Errorf("the balances differ from the history of the transactions: psql prints %q", out)
	}
	return count, nil
}

var (
	pgbenchProcessed = regexp.MustCompile(`(?m)^number of transactions actually processed: ([1-9]\d*)$`)
	pgbenchFailed    = regexp.MustCompile(`(?m)^number of failed transactions: [1-9].*`)
	pgbenchRate      = regexp.MustCompile(`(?m)^tps = ([\d.]+) \((without initial connection|excluding connections)`)
)

func parsePgbench(report string) (pgbenchRun, error) {
	if failed := pgbenchFailed.FindString(report); failed != "" {
		return pgbenchRun{}, fmt.Errorf("pgbench: %s", failed)
	}
	processed, rate := pgbenchProcessed.FindStringSubmatch(report), pgbenchRate.FindStringSubmatch(report)
	if processed == nil || rate == nil {
		return pgbenchRun{}, fmt.Errorf("pgbench reports no transactions: %q", report)
	}
	transactions, countErr := strconv.Atoi(processed[1])
	perSecond, rateErr := strconv.ParseFloat(rate[1], 64)
	return pgbenchRun{transactions, perSecond}, cmp.Or(countErr, rateErr)
}
