// Package workload holds the benchmark workloads that `dfs bench` and the bench module share. A workload uses only a
// directory, so it runs alike on every file system. It verifies what it reads.
//
// A Row is one figure. The rows of a Group share their files and run in order, in a temporary directory that is
// removed afterwards. A row that changes files ends with an fsync of the mount's root, inside the timed part,
// because sync(2) does not reach a FUSE server.
package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"time"
)

// Unit is the unit of a row's figure.
type Unit string

// The units. The first three are rates.
const (
	MBPerSecond    Unit = "MB/s"
	OpsPerSecond   Unit = "ops/s"
	FilesPerSecond Unit = "files/s"
	Seconds        Unit = "s"
)

// Format returns value with at least three significant digits, and the unit.
func (u Unit) Format(value float64) string {
	decimals := 0
	for limit := 100.0; value < limit && decimals < 3; limit /= 10 {
		decimals++
	}
	return fmt.Sprintf("%.*f %s", decimals, value, u)
}

// Sizes scales the workloads.
type Sizes struct {
	LargeBytes int64         // the size of the large file; a multiple of 2 MiB
	Files      int           // the number of small files
	Duration   time.Duration // the length of a row that is bounded by time
}

// Row is one workload.
type Row struct {
	Name  string
	Title string // empty for a step that only prepares other rows
	Unit  Unit
	Cold  bool   // Site.Cold is called first
	Needs string // an earlier row of the group that must have succeeded
	After string // an earlier row of the group that sets the state of the caches; it may have failed
	Run   func(*Trial) (float64, error)
}

// Group is a list of rows that share their files.
type Group []Row

// Site is a directory to measure.
type Site struct {
	Dir   string
	Root  string // the root of the FUSE mount that holds Dir; empty means Dir
	Sizes Sizes
	// Cold empties the caches of the files below dir, as far as the caller can. No file is open during the call.
	Cold func(dir string) error
	// Starting is called before each row, with its preparation still to come. It may be nil.
	Starting func(Row)
	// Observe is called before a row's timed part, and the function that it returns afterwards. It may be nil.
	Observe func(Row) (done func())
	// Disposable means that the caller destroys Dir, so an interrupted group need not remove its files.
	Disposable bool
}

// Run runs the rows of g and reports each one's figure or error. A failed row stops only the rows that need it.
// An interrupted row is not reported. Run returns an error only if it leaves files behind.
func (s *Site) Run(ctx context.Context, g Group, report func(Row, float64, error)) error {
	dir, err := os.MkdirTemp(s.Dir, "dfs-bench-")
	if err != nil {
		err = fmt.Errorf("cannot create a directory in %s: %w", s.Dir, cmp.Or(errors.Unwrap(err), err))
		for _, row := range g {
			report(row, 0, err)
		}
		return nil
	}
	failures := map[string]error{}
	for _, row := range g {
		value, err := 0.0, failures[row.Needs]
		if err == nil {
			value, err = s.runRow(&Trial{Sizes: s.Sizes, Context: ctx, Dir: dir, site: s, row: row})
		}
		if ctx.Err() != nil {
			break
		}
		failures[row.Name] = err
		report(row, value, err)
	}
	if ctx.Err() != nil && s.Disposable {
		return nil
	}
	if err := os.RemoveAll(dir); err != nil {
		return fmt.Errorf("cannot remove the benchmark's files in %s: %w", dir, err)
	}
	_ = s.sync() // keeps the removal out of the next group's time
	return nil
}

// sync makes all changes of a dfs mount durable. An fsync of any other directory would cover only that directory.
func (s *Site) sync() error { return WithFile(cmp.Or(s.Root, s.Dir), os.O_RDONLY, (*os.File).Sync) }

func (s *Site) runRow(t *Trial) (float64, error) {
	if s.Starting != nil {
		s.Starting(t.row)
	}
	if t.row.Cold {
		if err := s.Cold(t.Dir); err != nil {
			return 0, fmt.Errorf("emptying the caches: %w", err)
		}
	}
	return t.row.Run(t)
}

// Trial is one run of one row.
type Trial struct {
	Sizes
	Context context.Context
	Dir     string // the group's temporary directory

	site *Site
	row  Row
}

// Time runs the timed part of the row and returns its duration in seconds.
func (t *Trial) Time(work func() error) (float64, error) {
	if t.site.Observe != nil {
		defer t.site.Observe(t.row)()
	}
	start := time.Now()
	err := work()
	return time.Since(start).Seconds(), err
}

// TimeDurable is Time for work that changes files. It includes the final fsync.
func (t *Trial) TimeDurable(work func() error) (float64, error) {
	return t.Time(func() error {
		if err := work(); err != nil {
			return err
		}
		return t.site.sync()
	})
}

// Repeat calls op with 0, 1, 2 and so on for the trial's duration, and at least once. It returns the number of calls.
func (t *Trial) Repeat(op func(i int) error) (int, error) { return t.repeatUpTo(math.MaxInt, op) }

// repeatUpTo is Repeat with a limit on the number of calls.
func (t *Trial) repeatUpTo(limit int, op func(i int) error) (int, error) {
	start := time.Now()
	for calls := 1; ; calls++ {
		if err := cmp.Or(op(calls-1), t.Context.Err()); err != nil || calls == limit || time.Since(start) > t.Duration {
			return calls, err
		}
	}
}

// Groups returns the workloads that need only one directory. The source tree is packed when a row first needs it.
func Groups(tree func() (*Tree, error)) []Group {
	return slices.Concat([]Group{largeFileRows(), syncRows()}, smallFileRows(), []Group{treeRows(tree)})
}
