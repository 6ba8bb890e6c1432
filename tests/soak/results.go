package soak

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile/durable"
)

// wanted are the totals that runs should add up to.
var wanted = map[string]int64{"leader pauses": 1000, "cuts": 300, "kills": 300, "power losses of all nodes": 50}

// Tally counts what was done and found. That of a soak goes on from a file, DFS_SOAK_RESULTS or out/soak-results.json, and is
// added to it by each Save, so that runs of any length add up, one after the other or side by side.
type Tally struct {
	t      testing.TB
	path   string // "" outside a soak
	counts map[string]int64
	fresh  []figure // that are not in the file yet
}

// figure changes a count: it adds to it, say, or keeps the greater of both.
type figure struct {
	name string
	n    int64
	how  func(known, n int64) int64
}

// Open returns the tally of a test, whose package lies two directories below the module.
func Open(t testing.TB) *Tally {
	t.Helper()
	y := &Tally{t: t, counts: map[string]int64{}}
	if Time() > 0 {
		if y.path = os.Getenv("DFS_SOAK_RESULTS"); y.path == "" {
			y.path = filepath.Join("..", "..", "out", "soak-results.json")
		}
	}
	y.Save()
	return y
}

func (y *Tally) note(f figure) {
	y.fresh = append(y.fresh, f)
	f.into(y.counts)
}

func (f figure) into(counts map[string]int64) {
	if known, is := counts[f.name]; is {
		counts[f.name] = f.how(known, f.n)
	} else {
		counts[f.name] = f.n
	}
}

// Count is what the file had at the last Save, with what was noted since; 0 where there is nothing.
func (y *Tally) Count(name string) int64 { return y.counts[name] }

// Add adds to a count.
func (y *Tally) Add(name string, n int) {
	y.note(figure{name, int64(n), func(known, n int64) int64 { return known + n }})
}

// Set notes where the next run goes on.
func (y *Tally) Set(name string, n int64) {
	y.note(figure{name, n, func(_, n int64) int64 { return n }})
}

// Most keeps the greatest of a time. Those of a machine that was shared stand by themselves.
func (y *Tally) Most(name string, n int64) {
	y.note(figure{name + shared(), n, func(known, n int64) int64 { return max(known, n) }})
}

// Least keeps the smallest of a part, as Most does the greatest.
func (y *Tally) Least(name string, n int64) {
	y.note(figure{name + shared(), n, func(known, n int64) int64 { return min(known, n) }})
}

func shared() string {
	if Worlds() > 1 {
		return ", machine shared"
	}
	return ""
}

// Save adds to the results file what was noted since the last time. An error fails the test.
func (y *Tally) Save() {
	y.t.Helper()
	if y.path == "" {
		return
	}
	if err := y.save(); err != nil {
		y.t.Errorf("the results of soaks: %v", err)
	}
}

// save reads and writes the file as a whole under a lock of its directory.
func (y *Tally) save() error {
	if err := os.MkdirAll(filepath.Dir(y.path), 0o755); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(y.path))
	if err != nil {
		return err
	}
	defer dir.Close() // and let go of the lock
	for err = unix.EINTR; errors.Is(err, unix.EINTR); {
		err = unix.Flock(int(dir.Fd()), unix.LOCK_EX)
	}
	if err != nil {
		return err
	}
	counts := map[string]int64{}
	b, err := os.ReadFile(y.path)
	if err == nil {
		err = json.Unmarshal(b, &counts)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%s: %w", y.path, err)
	}
	for _, f := range y.fresh {
		f.into(counts)
	}
	if b, err = json.MarshalIndent(counts, "", "  "); err != nil {
		return err
	}
	if err := durable.Replace(y.path, append(b, '\n'), 0o644); err != nil {
		return err
	}
	y.counts, y.fresh = counts, nil
	return nil
}

// Log saves, and prints the totals.
func (y *Tally) Log() {
	y.t.Helper()
	y.Save()
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(y.counts)) {
		fmt.Fprintf(&b, "\n  %s: %d", name, y.counts[name])
		if n := wanted[name]; n > 0 && y.path != "" {
			fmt.Fprintf(&b, " of %d", n)
		}
	}
	y.t.Logf("in all:%s", b.String())
}
