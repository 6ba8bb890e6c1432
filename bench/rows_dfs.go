package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"dfs/cmd/dfs/cli/workload"
)

const (
	copyFiles = 3000

	// The large tree of the scale rows has two parts. findmem walks only the first.
	scaleSmallFiles  = 50_000
	scaleLargeFiles  = 500_000
	scaleMemoryFiles = 275_000
	// The fill files together are larger than a mount's cache. Each one is smaller, or its read would bypass the cache.
	cacheFillFiles, cacheFillBytes = 5, mountCacheBytes / 4
)

// withSecondMount calls use with the path of dir, a directory at the top of mount 0, on a new second mount.
func (m *mounted) withSecondMount(dir string, use func(other string) error) error {
	root, err := m.system.mount(1)
	if err != nil {
		return err
	}
	return cmp.Or(use(filepath.Join(root, filepath.Base(dir))), m.system.unmount(1))
}

// withCPURow adds a row that reports the processor time of the named row, and so must follow it directly.
func (m *mounted) withCPURow(g workload.Group, name, verb string) workload.Group {
	i := slices.IndexFunc(g, func(row workload.Row) bool { return row.Name == name })
	return slices.Insert(g, i+1, workload.Row{
		Name: name + "cpu", Title: "processor time per GiB " + verb + ", mount and nodes together",
		Unit: workload.Seconds, Needs: name,
		Run: func(t *workload.Trial) (total float64, _ error) {
			for _, seconds := range m.last.cpu {
				total += seconds
			}
			return total * gibi / float64(t.LargeBytes), nil
		}})
}

// withPooledFile adds a step before randread. On a dfsSystem with a pool, it fails unless the large file gets there.
func (m *mounted) withPooledFile(g workload.Group) workload.Group {
	i := slices.IndexFunc(g, func(row workload.Row) bool { return row.Name == "randread" })
	step := workload.Row{Name: "pooled", Needs: g[i].Needs, Run: func(t *workload.Trial) (float64, error) {
		if s, ok := m.system.(*dfsSystem); ok {
			return 0, s.awaitPooled(t.LargeBytes)
		}
		return 0, nil
	}}
	g[i].Needs = step.Name
	return slices.Insert(g, i, step)
}

func (m *mounted) copyRows() workload.Group {
	return workload.Group{{Name: "cp", Title: "time of dfs cp -r for 3,000 small files, against cp -r on a mount",
		Unit: unitTimes, Run: m.compareCopies}}
}

func (m *mounted) compareCopies(t *workload.Trial) (float64, error) {
	s := m.system.(*dfsSystem)
	source := workload.FileSet{Dir: filepath.Join(m.c.dir, "cp-source"), Count: copyFiles / int(m.c.shrink)}
	defer func() { _ = os.RemoveAll(source.Dir) }()
	if err := source.Create(t.Context, 1); err != nil {
		return 0, err
	}
	mountSeconds, err := t.TimeDurable(func() error { return t.ExpectLines(0, "cp", "-r", source.Dir, "by-mount") })
	if err != nil {
		return 0, err
	}
	// The file service of a plain cluster acts as the user nobody.
	if err := os.Chmod(t.Dir, 0o777); err != nil {
		return 0, err
	}
	args := slices.Concat([]string{"cp", "-r"}, s.clientFlags(), []string{source.Dir, "dfs:/" + filepath.Base(t.Dir) + "/by-command"})
	commandSeconds, err := t.Time(func() error {
		_, err := t.Output(s.c.dfs, args...)
		return err
	})
	if err != nil {
		return 0, err
	}
	copied := workload.FileSet{Dir: filepath.Join(t.Dir, "by-command"), Count: source.Count}
	return commandSeconds / mountSeconds, copied.Verify(t.Context)
}

// scaleRows compares the cost per file of a cold find, and of the removal after it, in a small and a large tree.
func (m *mounted) scaleRows() workload.Group {
	shrink := int(m.c.shrink)
	small, part, large := scaleSmallFiles/shrink, scaleMemoryFiles/shrink, scaleLargeFiles/shrink
	var smallFind, smallRemove float64
	return workload.Group{
		{Name: "makesmall", Run: func(t *workload.Trial) (float64, error) { return 0, createEmpty(t, "tree", small) }},
		{Name: "findsmall", Cold: true, Needs: "makesmall", Run: func(t *workload.Trial) (_ float64, err error) {
			smallFind, err = findPerFile(t, small)
			return 0, err
		}},
		{Name: "rmsmall", Needs: "findsmall", Run: func(t *workload.Trial) (_ float64, err error) {
			smallRemove, err = removePerFile(t, small)
			return 0, err
		}},
		{Name: "makelarge", Needs: "rmsmall", Run: func(t *workload.Trial) (float64, error) {
			if err := createEmpty(t, "tree/a", part); err != nil {
				return 0, err
			}
			return 0, createEmpty(t, "tree/b", large-part)
		}},
		{Name: "makefill", Needs: "makelarge", Run: func(t *workload.Trial) (float64, error) {
			return 0, eachFillFile(t, workload.WriteFile)
		}},
		{Name: "findmem", Title: "a mount's memory beyond its full cache, after find over 275,000 files", Unit: unitMiB,
			Cold: true, Needs: "makefill", Run: func(t *workload.Trial) (float64, error) { return m.memoryAfterFind(t, part) }},
		{Name: "findscale", Title: "cost per file of a cold find, at 500,000 files against 50,000", Unit: unitTimes,
			Cold: true, Needs: "makelarge", Run: func(t *workload.Trial) (float64, error) {
				seconds, err := findPerFile(t, large)
				return seconds / smallFind, err
			}},
		{Name: "rmscale", Title: "cost per file of the removal after it, at 500,000 files against 50,000", Unit: unitTimes,
			Needs: "findscale", Run: func(t *workload.Trial) (float64, error) {
				seconds, err := removePerFile(t, large)
				return seconds / smallRemove, err
			}},
	}
}

func eachFillFile(t *workload.Trial, use func(ctx context.Context, path string, size int64) error) error {
	for i := range cacheFillFiles {
		if err := use(t.Context, filepath.Join(t.Dir, fmt.Sprint("fill", i)), cacheFillBytes); err != nil {
			return err
		}
	}
	return nil
}

func createEmpty(t *workload.Trial, dir string, files int) error {
	return workload.FileSet{Dir: filepath.Join(t.Dir, dir), Count: files, Empty: true}.Create(t.Context, 1)
}

func findPerFile(t *workload.Trial, files int) (float64, error) {
	seconds, err := t.Time(func() error { return t.ExpectLines(files, "find", "tree", "-type", "f") })
	return seconds / float64(files), err
}

func removePerFile(t *workload.Trial, files int) (float64, error) {
	seconds, err := t.TimeDurable(func() error { return t.ExpectLines(0, "rm", "-rf", "tree") })
	return seconds / float64(files), err
}

func (m *mounted) memoryAfterFind(t *workload.Trial, files int) (float64, error) {
	if err := eachFillFile(t, workload.ReadFile); err != nil {
		return 0, err
	}
	if _, err := t.Time(func() error { return t.ExpectLines(files, "find", "tree/a", "-type", "f") }); err != nil {
		return 0, err
	}
	for _, p := range m.system.processes() {
		if p.name == "mount" {
			bytes, err := pss(p.pid)
			if err == nil && bytes < mountCacheBytes {
				return 0, fmt.Errorf("the mount uses %d bytes, so its cache is not full", bytes)
			}
			return float64(bytes-mountCacheBytes) / mebi, err
		}
	}
	return 0, fmt.Errorf("the mount has no process")
}
