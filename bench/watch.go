package main

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"dfs/cmd/dfs/cli/workload"
)

const (
	watchChanges    = 1000
	watchMedianMax  = 200 * time.Millisecond
	watchWorstMax   = time.Second
	watchSpeedMin   = 0.95
	watchWriteBytes = 256 * mebi
)

// withWatchFarm runs measure on a farm on loopback. The first mount is the writer, and the second is not mounted yet.
func withWatchFarm(c config, measure func(*farm) ([]result, error)) (_ []result, err error) {
	f := &farm{c: c, dir: filepath.Join(c.dir, "watch"), host: "127.0.0.1"}
	defer func() { err = cmp.Or(err, f.stop()) }()
	second := &farmMount{dir: filepath.Join(f.dir, "mnt2"), log: filepath.Join(f.dir, "mnt2.log")}
	if err := cmp.Or(os.MkdirAll(second.dir, 0o755), f.startPlainNodes()); err != nil {
		return nil, err
	}
	if _, err := f.mount(); err != nil {
		return nil, err
	}
	f.mounts = append(f.mounts, second)
	return measure(f)
}

// benchWatchDelay makes one change at a time, and measures from the start of its system call to inotifywait's line.
func benchWatchDelay(c config) ([]result, error) {
	return withWatchFarm(c, func(f *farm) ([]result, error) {
		var delays []time.Duration
		err := f.withInotify(func(w *watcher) error {
			for len(delays) < watchChanges/int(c.shrink) {
				more, err := w.timeEachKind(fmt.Sprint("file", len(delays)))
				if err != nil {
					return err
				}
				delays = append(delays, more...)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		middle, worst := median(delays), slices.Max(delays)
		return []result{{
			name:  fmt.Sprintf("from a change to its event on another mount: median; worst of %d", len(delays)),
			value: fmt.Sprintf("%.3f s; %.3f s", middle.Seconds(), worst.Seconds()),
			bound: fmt.Sprintf("at most %v; %v", watchMedianMax, watchWorstMax),
			met:   middle <= watchMedianMax && worst <= watchWorstMax,
		}}, nil
	})
}

func (w *watcher) timeEachKind(name string) (delays []time.Duration, _ error) {
	path := filepath.Join(w.writerDir, name)
	var file *os.File
	defer func() { file.Close() }()
	for _, step := range []struct {
		event  string
		change func() error
	}{
		{"CREATE", func() (err error) { file, err = os.Create(path); return err }},
		{"MODIFY", func() error { _, err := file.WriteString(name); return err }},
		{"CLOSE_WRITE,CLOSE", func() error { return file.Close() }},
		{"ATTRIB", func() error { return os.Chmod(path, 0o600) }},
		{"MOVED_FROM", func() error { return os.Rename(path, path+".moved") }},
		{"DELETE", func() error { return os.Remove(path + ".moved") }},
		{"CREATE,ISDIR", func() error { return os.Mkdir(path+".dir", 0o755) }},
		{"DELETE,ISDIR", func() error { return os.Remove(path + ".dir") }},
	} {
		start := time.Now()
		if err := step.change(); err != nil {
			return nil, err
		}
		if _, err := w.until(step.event + " ./" + name); err != nil {
			return nil, err
		}
		delays = append(delays, time.Since(start))
	}
	return delays, nil
}

// benchWatchTree runs the row unpack, and counts the files for which a recursive watcher gets an event.
func benchWatchTree(c config) ([]result, error) {
	tree, err := c.packTree()
	if err != nil {
		return nil, err
	}
	defer func() { _ = tree.Close() }()
	row := workloadRow("unpack", tree)
	return withWatchFarm(c, func(f *farm) (r []result, _ error) {
		err := f.withTrial(func(t *workload.Trial) error {
			return f.withInotify(func(w *watcher) error {
				seconds, err := row.Run(t)
				if err != nil {
					return err
				}
				r, err = w.reportTree(seconds)
				return err
			})
		})
		return r, err
	})
}

func (w *watcher) reportTree(writerSeconds float64) ([]result, error) {
	end := time.Now()
	lines, err := w.catchUp()
	if err != nil {
		return nil, err
	}
	lag, hasEvent := time.Since(end), map[string]bool{}
	for _, line := range lines {
		_, name, _ := strings.Cut(line, " ./")
		hasEvent[name] = true
	}
	var files, reported int
	err = fs.WalkDir(os.DirFS(w.writerDir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files++
			if hasEvent[name] {
				reported++
			} else {
				fmt.Fprintln(os.Stderr, "no event for", name)
			}
		}
		return err
	})
	return []result{
		{name: "files that inotifywait -mr learns of while another mount unpacks a tree", value: fmt.Sprint(reported),
			against: fmt.Sprintf("%d files", files), bound: "all", met: reported == files},
		{name: "from the end of that unpacking to the last event", value: fmt.Sprintf("%.1f s", lag.Seconds()),
			against: fmt.Sprintf("the unpacking: %.1f s", writerSeconds), bound: "none", met: true},
	}, err
}

// benchWatchCost measures how much a subscriber slows the writer.
func benchWatchCost(c config) ([]result, error) {
	return withWatchFarm(c, func(f *farm) ([]result, error) {
		if _, err := writeFile(f.mounts[0].dir, "warm", c.warmMiB*mebi); err != nil {
			return nil, err
		}
		if err := removeSynced(f.mounts[0].dir, "warm"); err != nil {
			return nil, err
		}
		writes, err := f.costOfSubscribers(workloadRow("write", nil))
		if err != nil {
			return nil, err
		}
		creates, err := f.costOfSubscribers(workloadRow("create", nil))
		return append(writes, creates...), err
	})
}

// costOfSubscribers lets the sides take turns at going first.
func (f *farm) costOfSubscribers(row workload.Row) (r []result, _ error) {
	sides := []*struct {
		name     string
		around   func(load func() error) error
		speedMin float64
		speeds   []float64
	}{
		{name: "no subscriber", around: func(load func() error) error { return load() }},
		{name: "a stopped dfs watch", around: f.besideStoppedWatch, speedMin: watchSpeedMin},
		{name: "inotifywait -mr on another mount", around: f.besideInotify},
	}
	for round := range f.c.rounds {
		for turn := range sides {
			side := sides[(round+turn)%len(sides)]
			err := f.withTrial(func(t *workload.Trial) error {
				return side.around(func() error {
					speed, err := row.Run(t)
					side.speeds = append(side.speeds, speed)
					return err
				})
			})
			if err != nil {
				return nil, fmt.Errorf("%s with %s: %w", row.Name, side.name, err)
			}
		}
	}
	alone := sides[0]
	for _, side := range sides[1:] {
		ratio, bound := median(side.speeds)/median(alone.speeds), "none"
		if side.speedMin > 0 {
			bound = fmt.Sprintf("at least %.2f x the speed", side.speedMin)
		}
		r = append(r, result{
			name:    row.Name + " with " + side.name,
			value:   fmt.Sprintf("%s = %.2f x (%.0f)", row.Unit.Format(median(side.speeds)), ratio, side.speeds),
			against: fmt.Sprintf("%s: %s (%.0f)", alone.name, row.Unit.Format(median(alone.speeds)), alone.speeds),
			bound:   bound, met: ratio >= side.speedMin,
		})
	}
	return r, nil
}

func workloadRow(name string, tree *workload.Tree) workload.Row {
	rows := slices.Concat(workload.Groups(func() (*workload.Tree, error) { return tree, nil })...)
	return rows[slices.IndexFunc(rows, func(row workload.Row) bool { return row.Name == name })]
}

// withTrial calls use with a temporary directory on the first mount.
func (f *farm) withTrial(use func(*workload.Trial) error) (failure error) {
	site := workload.Site{Dir: f.mounts[0].dir, Sizes: f.c.sizes()}
	site.Sizes.LargeBytes = watchWriteBytes / f.c.shrink &^ (2*mebi - 1)
	group := workload.Group{{Run: func(t *workload.Trial) (float64, error) { return 0, use(t) }}}
	err := site.Run(context.Background(), group, func(_ workload.Row, _ float64, err error) { failure = err })
	return cmp.Or(failure, err)
}
