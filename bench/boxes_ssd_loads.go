package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"dfs/cmd/dfs/cli/workload"
	"dfs/internal/base/hostfile/durable"
)

const importBatchFiles = 1000

// importBatch returns the files that an import creates between two fsyncs.
func (s *site) importBatch(i int) workload.FileSet {
	return workload.FileSet{Dir: s.work(0, fmt.Sprint(i)), Count: importBatchFiles}
}

// importFiles returns the time at which each batch was synced.
func (s *site) importFiles(files int) (synced []time.Time, _ error) {
	for i := range max(1, files/importBatchFiles/int(s.c.shrink)) {
		if err := cmp.Or(s.importBatch(i).Create(s.ctx, 1), durable.SyncDir(s.desks[0].mnt)); err != nil {
			return nil, err
		}
		synced = append(synced, time.Now())
	}
	return synced, nil
}

// countImported returns the number of whole batches. Nothing may follow the first one that is not whole.
func (s *site) countImported() (int, error) {
	for i := 0; ; i++ {
		err := s.importBatch(i).Verify(s.ctx)
		if err == nil {
			continue
		}
		if _, next := os.Stat(s.importBatch(i + 1).Dir); !errors.Is(next, fs.ErrNotExist) || s.ctx.Err() != nil {
			return i, err
		}
		return i, nil
	}
}

// loseSSDInImport cuts the power at the end of an import, when the standby has had the most time to fall behind.
func (s *site) loseSSDInImport(f figures) error {
	if err := s.enableWithStandby(true); err != nil {
		return err
	}
	var synced []time.Time
	var shownLag uint64
	stop := s.repeatBeside(time.Second, func() {
		if status, _ := s.poolStatus(); status.Standby != nil { // it is nil after the power cut
			shownLag = max(shownLag, status.Standby.LagSeconds)
		}
	})
	err := s.watchStandbyMemory(f, "import", func() (err error) {
		synced, err = s.importFiles(manyFilesCount)
		return err
	})
	cut, cutErr := s.destroySSD()
	stop()
	if err = cmp.Or(err, cutErr); err != nil {
		return err
	}
	f["importlag"] = float64(shownLag)
	if f["importadopt"], err = s.adoptAgainstCopy(); err != nil {
		return err
	}
	whole, err := s.countImported()
	f["importlost"] = ageOfFirst(synced[whole:], cut)
	return err
}

// ageOfFirst returns the seconds from the first of the lost changes to the power cut, or 0 if none is lost.
func ageOfFirst(lost []time.Time, cut time.Time) float64 {
	if len(lost) == 0 {
		return 0
	}
	return max(0, cut.Sub(lost[0]).Seconds())
}

// loseSSDAtRest builds the first standby of a store with many files, and recovers all of them from it.
func (s *site) loseSSDAtRest(f figures) error {
	batches, err := s.importWithoutStandby(manyFilesCount)
	if err != nil {
		return err
	}
	if err := s.watchStandbyMemory(f, "build", func() error { return s.switchStandby(true) }); err != nil {
		return err
	}
	if _, err := s.destroySSD(); err != nil {
		return err
	}
	if f["adopt"], err = s.adoptAgainstCopy(); err != nil {
		return err
	}
	return s.expectImported(batches)
}

// loseSSDWithSeeks is loseSSDAtRest for disks that seek. Each small file costs them an operation, so it has fewer files.
func (s *site) loseSSDWithSeeks(f figures) error {
	batches, err := s.importWithoutStandby(manyFilesCount / 20)
	if err != nil {
		return err
	}
	files, start := float64(batches*importBatchFiles), time.Now()
	if err := s.switchStandby(true); err != nil {
		return err
	}
	f["buildrate"] = files / time.Since(start).Seconds()
	if _, err := s.destroySSD(); err != nil {
		return err
	}
	seconds, err := s.adopt()
	if err != nil {
		return err
	}
	f["adoptrate"] = files / seconds
	return s.expectImported(batches)
}

func (s *site) importWithoutStandby(files int) (batches int, _ error) {
	if err := s.enableWithStandby(false); err != nil {
		return 0, err
	}
	synced, err := s.importFiles(files)
	return len(synced), err
}

func (s *site) expectImported(batches int) error {
	whole, err := s.countImported()
	if whole < batches {
		return cmp.Or(err, fmt.Errorf("a standby without a lag had only %d of %d batches", whole, batches))
	}
	return err
}
