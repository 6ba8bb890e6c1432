package main

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const (
	leftOutTotalBytes = 2 << 30
	leftOutPhotoBytes = 4 << 20
	leftOutFilms      = 4
	leftOutSizeMax    = 1.1
)

// benchLeaveOut backs up photos beside a few large films, and then beside many small ones.
func benchLeaveOut(c config) (results []result, _ error) {
	err := withSource(c, "leaveout", func(s source) error {
		r, size, err := s.compareWithPhotosAlone()
		if err != nil {
			return err
		}
		results = append(results, size)
		made := 0
		for _, step := range []struct {
			files int
			limit time.Duration
		}{{20_000, 5 * time.Second}, {200_000, 30 * time.Second}} {
			files := step.files / int(c.shrink)
			if err := s.makeClips(made, files); err != nil {
				return err
			}
			made = files
			took, err := s.timeOnePhoto(r)
			if err != nil {
				return err
			}
			results = append(results, result{name: fmt.Sprintf("a run with one changed photo, beside %d left-out files", files),
				value: fmt.Sprintf("%.2f s (%.2f)", median(took), took), bound: fmt.Sprint("at most ", step.limit),
				met: median(took) <= step.limit.Seconds()})
		}
		return nil
	})
	return results, err
}

// compareWithPhotosAlone returns the repository that leaves the films out. They are 95% of the data.
func (s source) compareWithPhotosAlone() (repository, result, error) {
	total := int(leftOutTotalBytes / s.c.shrink)
	alone, err := s.initRepository(s.dir + "/alone")
	beside, besideErr := s.initRepository(s.dir + "/beside")
	if err := cmp.Or(err, besideErr, s.fill(max(1, total/20/leftOutPhotoBytes), leftOutPhotoBytes)); err != nil {
		return beside, result{}, err
	}
	photos, err := s.transfer("backup", alone.target)
	films := source{s.farm, filepath.Join(s.root, "films")}
	if err := cmp.Or(err, films.fill(leftOutFilms, total/20*19/leftOutFilms), execute("sync", s.root)); err != nil {
		return beside, result{}, err
	}
	both, err := s.transfer("backup", "--leave-out", "/films", beside.target)
	ratio := float64(both.BytesWritten) / float64(photos.BytesWritten)
	return beside, result{name: fmt.Sprintf("the repository, with 95%% of %d MiB left out", total/mebi),
		value:   fmt.Sprintf("%.3f times; the run reads %.1f MiB", ratio, float64(both.BytesRead)/mebi),
		against: fmt.Sprintf("the photos alone: %.1f MiB", float64(photos.BytesWritten)/mebi),
		bound:   fmt.Sprint("at most ", leftOutSizeMax, " times"), met: ratio <= leftOutSizeMax}, err
}

// makeClips adds sparse files to the films. A run reads only their inodes, so their contents would only fill the disk.
func (s source) makeClips(first, end int) error {
	for i := first; i < end; i++ {
		dir := filepath.Join(s.root, "films", fmt.Sprint("clips", i/filesPerDir))
		if i == first || i%filesPerDir == 0 {
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return err
			}
		}
		f, err := os.Create(filepath.Join(dir, rand.Text()))
		if err != nil {
			return err
		}
		if err := cmp.Or(f.Truncate(mebi), f.Close()); err != nil {
			return err
		}
	}
	return execute("sync", s.root)
}

// timeOnePhoto does not count its first run, which stores the new inodes.
func (s source) timeOnePhoto(r repository) (seconds []float64, _ error) {
	for range s.c.rounds + 1 {
		if err := s.fill(1, leftOutPhotoBytes); err != nil {
			return nil, err
		}
		run, err := s.transfer("backup", "--leave-out", "/films", r.target)
		if err != nil {
			return nil, err
		}
		seconds = append(seconds, run.took.Seconds())
	}
	return seconds[1:], nil
}
