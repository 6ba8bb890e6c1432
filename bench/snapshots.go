package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const (
	snapshotPauseMax  = 100 * time.Millisecond
	snapshotFactorMax = 1.3
	snapshotCount     = 100
	snapshotFileBytes = 128 << 20
	snapshotFiles     = 2000
	snapshotWrites    = 500
	pauseSamples      = 10
	// pauseAfter is how long the writer is watched after a snapshot, because the first writes then begin new layers.
	pauseAfter = 100 * time.Millisecond
)

// agedStore is a cluster whose files have been changed in snapshotCount steps, with or without a snapshot after each.
type agedStore struct {
	*farm
	keepsSnapshots bool
	costs          map[int][]float64 // of each load, in milliseconds, one for each round
}

// snapshotCosts are the loads, in the order of a round. The first two need a cold mount.
var snapshotCosts = [...]struct {
	name    string
	measure func(*agedStore) (time.Duration, error)
}{
	{"cold stat of small files", (*agedStore).statFiles},
	{"cold sequential read", func(s *agedStore) (time.Duration, error) { return readWhole(s.path("aged"), s.fileBytes()) }},
	{"random 4 KiB write + fdatasync, median", (*agedStore).randomWrites},
	{"sequential overwrite + fsync", func(s *agedStore) (time.Duration, error) { return writeInPlace(s.path("bulk"), s.fileBytes()) }},
}

// benchSnapshots compares a cluster that has snapshots with one that has none. Both get the same writes, and take turns.
func benchSnapshots(c config) (r []result, err error) {
	without, with := &agedStore{}, &agedStore{keepsSnapshots: true}
	stores := []*agedStore{without, with}
	for i, s := range stores {
		s.costs = map[int][]float64{}
		s.farm, err = startSingle(c, fmt.Sprint("snapshots", i))
		defer func() { err = cmp.Or(err, s.stop()) }()
		if err != nil {
			return nil, err
		}
		if err := s.prepare(); err != nil {
			return nil, err
		}
	}
	for range c.rounds {
		for _, s := range stores {
			if err := s.round(); err != nil {
				return nil, err
			}
		}
	}
	for i, load := range snapshotCosts {
		ours, theirs := with.costs[i], without.costs[i]
		factor := median(ours) / median(theirs)
		r = append(r, result{
			name:    fmt.Sprintf("%d snapshots: %s", snapshotCount, load.name),
			value:   fmt.Sprintf("%.2f ms = %.2f x (%.2f)", median(ours), factor, ours),
			against: fmt.Sprintf("no snapshots: %.2f ms (%.2f)", median(theirs), theirs),
			bound:   fmt.Sprintf("at most %.1f x", snapshotFactorMax), met: factor <= snapshotFactorMax,
		})
	}
	pause, err := with.writerPause()
	return append(r, pause), err
}

func (s *agedStore) path(name string) string { return filepath.Join(s.mounts[0].dir, name) }
func (s *agedStore) smallFile(i int) string  { return s.path(fmt.Sprintf("small/%04d", i)) }
func (s *agedStore) fileBytes() int64        { return snapshotFileBytes / s.c.shrink }
func (s *agedStore) fileCount() int          { return snapshotFiles / int(s.c.shrink) }

func (s *agedStore) snapshot(verb string) error {
	return execute(s.c.dfs, s.operatorArgs("snapshot", verb)...)
}

// prepare makes the files and ages them. Each step overwrites 1% of the blocks of one large file, and 1% of the small
// files. So the live version of each chunk ends up spread over many layers.
func (s *agedStore) prepare() error {
	if _, err := s.mount(); err != nil {
		return err
	}
	for _, name := range []string{"aged", "bulk"} {
		if _, err := writeInPlace(s.path(name), s.fileBytes()); err != nil {
			return err
		}
	}
	if err := cmp.Or(os.Mkdir(s.path("small"), 0o755), s.writeSmallFiles(0, 1)); err != nil {
		return err
	}
	for step := range snapshotCount {
		err := withScatter(s.path("aged"), uint64(step), func(w *scatter) error { return w.writeShare(snapshotCount) })
		if err = cmp.Or(err, s.writeSmallFiles(step, snapshotCount)); err == nil && s.keepsSnapshots {
			err = s.snapshot("create")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *agedStore) writeSmallFiles(from, stride int) error {
	for i := from; i < s.fileCount(); i += stride {
		if err := os.WriteFile(s.smallFile(i), fmt.Appendln(nil, "version", stride), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// round measures each load once. It takes one more snapshot first, so that every overwrite meets a held block.
func (s *agedStore) round() error {
	if s.keepsSnapshots {
		if err := s.snapshot("create"); err != nil {
			return err
		}
	}
	if err := s.dropCaches(); err != nil {
		return err
	}
	for i, load := range snapshotCosts {
		took, err := load.measure(s)
		if err != nil {
			return fmt.Errorf("%s: %w", load.name, err)
		}
		s.costs[i] = append(s.costs[i], took.Seconds()*1e3)
	}
	return nil
}

func (s *agedStore) statFiles() (time.Duration, error) {
	start := time.Now()
	for i := range s.fileCount() {
		if _, err := os.Stat(s.smallFile(i)); err != nil {
			return 0, err
		}
	}
	return time.Since(start), nil
}

func (s *agedStore) randomWrites() (time.Duration, error) {
	times := make([]time.Duration, snapshotWrites/s.c.shrink)
	err := withScatter(s.path("aged"), snapshotCount+uint64(len(s.costs[0])), func(w *scatter) (err error) {
		for i := 0; i < len(times) && err == nil; i++ {
			times[i], err = w.syncedWrite()
		}
		return err
	})
	return median(times), err
}

// writerPause finds a writer's slowest write while snapshots are taken. The yardstick lists them instead, which starts
// a process too.
func (s *agedStore) writerPause() (result, error) {
	slowest := map[string][]time.Duration{}
	err := withScatter(s.path("aged"), 0, func(w *scatter) error {
		for range pauseSamples {
			for _, verb := range []string{"ls", "create"} {
				took, err := w.slowestDuring(func() error {
					defer time.Sleep(pauseAfter)
					return s.snapshot(verb)
				})
				if err != nil {
					return err
				}
				slowest[verb] = append(slowest[verb], took.Round(10*time.Microsecond))
			}
		}
		return nil
	})
	if err != nil {
		return result{}, err
	}
	ours, theirs := slices.Max(slowest["create"]), slices.Max(slowest["ls"])
	return result{
		name:    fmt.Sprintf("slowest 4 KiB write + fdatasync while %d snapshots are taken", pauseSamples),
		value:   fmt.Sprintf("%v = %.2f x", ours, float64(ours)/float64(theirs)),
		against: fmt.Sprintf("while they are only listed: %v", theirs),
		bound:   fmt.Sprintf("under %v", snapshotPauseMax), met: ours < snapshotPauseMax,
	}, nil
}
