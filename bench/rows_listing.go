package main

import (
	"path/filepath"

	"dfs/cmd/dfs/cli/workload"
)

// listingGroups returns two harder cases of the row list. In that row, the inodes of each directory lie together, and
// no mount holds their locks.
func (m *mounted) listingGroups() []workload.Group {
	const unit = workload.FilesPerSecond
	return []workload.Group{{
		{Name: "makemixed", Run: func(t *workload.Trial) (float64, error) {
			return t.TimeDurable(func() error { return listedFiles(t, t.Dir).CreateMixed(t.Context) })
		}},
		{Name: "listmixed", Title: "list and stat small files whose directories were filled in turn", Unit: unit,
			Cold: true, Needs: "makemixed", Run: func(t *workload.Trial) (float64, error) { return timeListing(t, t.Dir) }},
	}, {
		{Name: "makeother", Run: func(t *workload.Trial) (float64, error) {
			return t.TimeDurable(func() error { return listedFiles(t, t.Dir).Create(t.Context, 1) })
		}},
		{Name: "listother", Title: "list and stat small files that another mount has just created, cold", Unit: unit,
			Needs: "makeother", Run: m.listOnSecondMount},
	}}
}

func listedFiles(t *workload.Trial, dir string) workload.FileSet {
	return workload.FileSet{Dir: filepath.Join(dir, "small"), Count: t.Files}
}

// timeListing returns the files that are listed in a second.
func timeListing(t *workload.Trial, dir string) (float64, error) {
	seconds, err := t.Time(func() error { return listedFiles(t, dir).List(t.Context) })
	return float64(t.Files) / seconds, err
}

func (m *mounted) listOnSecondMount(t *workload.Trial) (rate float64, err error) {
	err = m.withSecondMount(t.Dir, func(other string) (err error) {
		if err := dropKernelCaches(); err != nil {
			return err
		}
		rate, err = timeListing(t, other)
		return err
	})
	return rate, err
}
