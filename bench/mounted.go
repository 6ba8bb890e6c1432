package main

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"dfs/cmd/dfs/cli/workload"
)

// mounted runs rows on a file system.
type mounted struct {
	c        config
	name     string
	tree     func() (*workload.Tree, error)
	postgres func() (*postgres, error)
	system   system
	dir      string // of mount 0
	lost     error  // why mount 0 is gone; rows would then measure the directory beneath it
	warmed   bool
	last     costs // of the latest timed part
}

func (m *mounted) start(context.Context) error {
	dir := filepath.Join(m.c.dir, "system-"+m.name)
	s, err := newSystem(m.c, m.name)
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	m.system = s
	if err := s.start(dir); err != nil {
		return err
	}
	m.dir, err = s.mount(0)
	return err
}

func (m *mounted) stop() error {
	if m.system == nil {
		return nil
	}
	return m.system.stop()
}

func (m *mounted) supports(row workload.Row) bool { return rowRunsOn(row.Name, m.name) }

// cold replaces mount 0 by a new one, and drops the kernel's caches in between.
func (m *mounted) cold(string) error { return m.remount(dropKernelCaches) }

func (m *mounted) remount(between func() error) error {
	err := cmp.Or(m.system.unmount(0), between())
	_, m.lost = m.system.mount(0)
	return cmp.Or(err, m.lost)
}

// warm writes and removes as much as bare Raft writes before it is measured. Both logs then reuse their segments.
func (m *mounted) warm(ctx context.Context) {
	m.warmed = true
	path := filepath.Join(m.dir, "warm")
	_ = workload.WriteFile(ctx, path, m.c.warmMiB*mebi) // the rows report a mount that cannot be written
	_ = removeSynced(m.dir, "warm")
}

func (m *mounted) measure(ctx context.Context, plan workload.Group, report reporter) error {
	if m.lost != nil {
		for _, row := range plan {
			report(row, 0, costs{}, m.lost)
		}
		return nil
	}
	if !m.warmed && slices.ContainsFunc(plan, func(row workload.Row) bool { return raftLoads[row.Name] != "" }) {
		m.warm(ctx)
	}
	syscall.Sync() // the previous system's dirty pages must not slow this one
	site := workload.Site{Dir: m.dir, Sizes: m.c.sizes(), Cold: m.cold, Observe: m.observe, Disposable: true}
	return site.Run(ctx, plan, func(row workload.Row, value float64, err error) {
		used := m.last
		if row.Unit == workload.OpsPerSecond && used.operations == 0 {
			used.operations = value * used.seconds
		}
		report(row, value, used, err)
	})
}

func (m *mounted) observe(row workload.Row) func() {
	prefix := ""
	if m.c.profiles != "" {
		prefix = filepath.Join(m.c.profiles, row.Name+"-"+m.name+"-")
	}
	end := observe(m.system.processes(), m.dir, prefix)
	return func() { m.last = end() }
}
