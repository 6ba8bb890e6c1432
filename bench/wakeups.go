package main

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/procfs"
)

const wakeupsSettle, wakeupsWatch = 10 * time.Second, 20 * time.Second

// benchWakeups counts the context switches of idle nodes with TLS, a pool and one mount. They depend on the machine, so
// the only yardstick is the binary of -before.
func benchWakeups(c config) ([]result, error) {
	rates, err := idleWakeups(c)
	if err != nil {
		return nil, err
	}
	line := result{"idle: each node's context switches per second", fmt.Sprintf("%.0f", rates), "-", "none", true}
	if c.before != "" {
		c.dfs = c.before
		rates, err = idleWakeups(c)
		line.against = fmt.Sprintf("before: %.0f", rates)
	}
	return []result{line}, err
}

// idleWakeups returns the nodes' context switches per second in ascending order, so that the leader's come last.
func idleWakeups(c config) (rates []float64, err error) {
	s := &dfsSystem{c: c, tls: true, pool: true}
	defer func() { err = cmp.Or(err, s.stop()) }()
	if err := s.start(filepath.Join(c.dir, "wakeups")); err != nil {
		return nil, err
	}
	if _, err := s.mount(0); err != nil {
		return nil, err
	}
	time.Sleep(wakeupsSettle)
	rates = make([]float64, farmNodes)
	err = inParallel(farmNodes, func(i int) error {
		pid := s.farm.nodes[i].Process.Pid
		before, beforeErr := contextSwitches(pid)
		time.Sleep(wakeupsWatch)
		after, afterErr := contextSwitches(pid)
		rates[i] = float64(after-before) / wakeupsWatch.Seconds()
		return cmp.Or(beforeErr, afterErr)
	})
	slices.Sort(rates)
	return rates, err
}

// contextSwitches adds up those of all threads of a process.
func contextSwitches(pid int) (total int64, _ error) {
	threads, err := procfs.AllThreads(pid)
	if err != nil {
		return 0, err
	}
	for _, thread := range threads {
		status, err := thread.NewStatus()
		if err != nil {
			return 0, err
		}
		total += int64(status.TotalCtxtSwitches())
	}
	return total, nil
}
