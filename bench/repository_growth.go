package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
)

const (
	yearRuns, yearFiles, yearKept = 365, 500, 7
	yearSizeMax, yearRestoreMax   = 2.5, 1.5
	// A run depends only on the newest backup, so rare prunes leave the same repository as daily ones.
	yearPruneEvery = 60
	memoryFiles    = 2000
)

// benchRepoYear replaces 2% of the files before each of a year's backups. -shrink shortens the year.
func benchRepoYear(c config) (results []result, err error) {
	runs, files := max(yearRuns/int(c.shrink), yearKept), max(yearFiles/int(c.shrink), 50)
	err = withSource(c, "year", func(s source) error {
		r, err := s.initRepository(s.dir + "/year")
		first, firstErr := s.initRepository(s.dir + "/first")
		if err := cmp.Or(err, firstErr, s.fill(files, mebi)); err != nil {
			return err
		}
		_, err = s.transfer("backup", first.target)
		if err := cmp.Or(err, liveYear(s, r, runs, files)); err != nil {
			return err
		}
		var restores duel
		for range c.rounds {
			early, earlyErr := first.restore(c)
			late, err := r.restore(c)
			if err := cmp.Or(earlyErr, err); err != nil {
				return err
			}
			restores.add(late.took, early.took)
		}
		size, err := bytesBelow(r.target)
		contained := files + (yearKept-1)*(files/50)
		factor := float64(size) / mebi / float64(contained)
		results = []result{{
			name:    fmt.Sprintf("a repository after %d runs that each replace 2%% of %d files of 1 MiB", runs, files),
			value:   fmt.Sprintf("%d MiB = %.2f x", size/mebi, factor),
			against: fmt.Sprintf("the %d kept backups contain %d MiB", yearKept, contained),
			bound:   fmt.Sprintf("at most %.1f x", yearSizeMax), met: factor <= yearSizeMax,
		}, restores.row("restore of the last of those backups", "of the first", 1/yearRestoreMax)}
		return err
	})
	return results, err
}

func liveYear(s source, r repository, runs, files int) error {
	random := rand.New(rand.NewPCG(1, 1))
	_, err := s.transfer("backup", r.target)
	for left := runs - 1; left >= 0 && err == nil; left-- {
		if err = s.write(random.Perm(files)[:files/50], mebi); err == nil {
			_, err = s.transfer("backup", r.target)
		}
		if err == nil && left%yearPruneEvery == 0 {
			_, err = r.prune(s.c, yearKept)
		}
	}
	return err
}

func bytesBelow(dir string) (size int64, err error) {
	err = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			size += info.Size()
		}
		return err
	})
	return size, err
}

func benchRepoMemory(c config) (results []result, _ error) {
	files := memoryFiles / int(c.shrink)
	small, smallErr := repositoryPeaks(c, files/10)
	large, err := repositoryPeaks(c, files)
	for i, command := range []string{"backup", "prune", "restore"} {
		results = append(results, result{
			name:    fmt.Sprintf("peak memory of a repository's %s for %d MiB", command, files),
			value:   fmt.Sprintf("%d MiB", large[i]/mebi),
			against: fmt.Sprintf("for a tenth of the data: %d MiB", small[i]/mebi),
			bound:   fmt.Sprintf("under %d MiB", backupMemoryMax/mebi), met: max(small[i], large[i]) < backupMemoryMax,
		})
	}
	return results, cmp.Or(smallErr, err)
}

// repositoryPeaks returns the memory of backup, prune and restore.
func repositoryPeaks(c config, files int) (peaks [3]int64, err error) {
	err = withSource(c, "peaks", func(s source) error {
		r, err := s.initRepository(s.dir + "/repository")
		if err != nil {
			return err
		}
		for _, written := range []int{files, files / 50} {
			fillErr := s.fill(written, mebi)
			saved, err := s.transfer("backup", r.target)
			if err := cmp.Or(fillErr, err); err != nil {
				return err
			}
			peaks[0] = max(peaks[0], saved.peakBytes)
		}
		pruned, pruneErr := r.prune(c, 1)
		restored, err := r.restore(c)
		peaks[1], peaks[2] = pruned.peakBytes, restored.peakBytes
		return cmp.Or(pruneErr, err)
	})
	return peaks, err
}
