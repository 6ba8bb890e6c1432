package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"dfs/bench/lab"
	"dfs/cmd/dfs/cli/workload"
	"dfs/internal/base/retry"
	"dfs/pool/report"
)

const (
	growthFileBytes = mebi
	growthPause     = 250 * time.Millisecond // between two files
	safetyPause     = 100 * time.Millisecond // between two looks at the pool's status
	growthStepMax   = 5 * time.Minute
)

// growAndShrink replaces a dead disk, and goes from one box to three and back, under a writer. It then reads all files
// with another disk dead.
func (s *site) growAndShrink(f figures) error {
	_, err := s.enableAcrossDisks()
	if err = cmp.Or(err, s.cool()); err != nil {
		return err
	}
	size := s.scaled(192)
	if _, _, err := s.writeFiles(1, size); err != nil {
		return err
	}
	var written []string
	failed := 0
	stop := s.repeatBeside(growthPause, func() {
		path := s.work(0, fmt.Sprint("steady", len(written)+failed))
		if err := workload.WriteFile(s.ctx, path, growthFileBytes); err != nil {
			fmt.Fprintln(os.Stderr, "bench:", err)
			failed++
			return
		}
		written = append(written, path)
	})
	if err = s.replaceDeadDisk(); err == nil {
		f["unsafesteps"], err = s.countUnsafeSteps()
	}
	stop()
	f["steadyfiles"] = float64(len(written))
	f["failedcalls"] = float64(failed)
	if err != nil {
		return err
	}
	err = cmp.Or(s.cool(), s.boxes[0].disks[0].Fail(), workload.ReadFile(s.ctx, s.work(0, "0"), size))
	for i := 0; i < len(written) && err == nil; i++ {
		err = workload.ReadFile(s.ctx, written[i], growthFileBytes)
	}
	return err
}

// repeatBeside calls task again and again. stop waits for the last call.
func (s *site) repeatBeside(pause time.Duration, task func()) (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for retry.Sleep(ctx, pause) == nil {
			task()
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}

func (s *site) replaceDeadDisk() error {
	b := s.boxes[0]
	dead := b.disks[0]
	b.disks = b.disks[1:]
	isDegraded := func(p report.Pool) bool { return p.Safety.DegradedSegments > 0 }
	if err := cmp.Or(dead.Fail(), s.awaitPool("the loss", isDegraded)); err != nil {
		return err
	}
	fresh, err := s.addDisk(b)
	if err != nil {
		return err
	}
	if err := s.administer("disk", "add", fresh.Dir); err != nil {
		return err
	}
	return cmp.Or(s.awaitCopies(), s.administer("disk", "forget", b.name+":"+dead.Dir+"/pool"))
}

func (s *site) addDisk(b *box) (*lab.Disk, error) {
	disk, err := s.lab.AddDisk(s.path(b, "new"), 8*gibi, lab.Limits{BytesPerSecond: boxDiskBytesPerSecond})
	if err == nil {
		b.disks = append(b.disks, disk)
	}
	return disk, err
}

func (s *site) addBox() error {
	b := &box{name: fmt.Sprint("box", len(s.boxes))}
	_, err := s.addDisk(b)
	if err = cmp.Or(err, s.connect(b)); err != nil {
		return err
	}
	s.boxes = append(s.boxes, b)
	return cmp.Or(b.Throttle(), s.software.(siteOneBox).startNode(s, len(s.boxes)-1), s.awaitDisks())
}

// countUnsafeSteps counts the steps during which the leader has reported a segment that could not survive a dead disk.
func (s *site) countUnsafeSteps() (unsafe float64, _ error) {
	command := func(args ...string) func() error { return func() error { return s.administer(args...) } }
	watcher := *s // addBox changes the site's list of boxes
	for i, step := range []struct {
		run   func() error
		width int // that all data has afterwards; 0 for any
	}{
		{run: s.addBox},
		{run: command("pool", "set", "--across", "boxes"), width: 1},
		{run: s.addBox},
		{run: command("pool", "set", "--parity", "1"), width: 2},
		{run: command("pool", "set", "--across", "disks", "--on", "box0")},
		{run: command("node", "remove", "--force", "box2")},
		{run: command("node", "remove", "--force", "box1")},
	} {
		awaitsWidth := func(l report.Layout) bool { return step.width != 0 && l.Data != step.width }
		wasUnsafe := false
		look := func() error {
			p, err := watcher.poolStatus()
			if err == nil && !p.Settling && p.SurvivesDisks < 1 {
				wasUnsafe = true
			}
			if p.Settling || p.Switching || slices.ContainsFunc(p.Layouts, awaitsWidth) {
				return fmt.Errorf("the pool is not converted: %+v", p.Work)
			}
			return err
		}
		stop := s.repeatBeside(safetyPause, func() { _ = look() }) // only the result after the step counts
		err := step.run()
		stop()
		if err == nil {
			err = awaitWithin(growthStepMax, safetyPause, look)
		}
		if err != nil {
			return unsafe, fmt.Errorf("step %d: %w", i+1, err)
		}
		if wasUnsafe {
			fmt.Fprintf(os.Stderr, "bench: a dead disk could have lost data during step %d\n", i+1)
			unsafe++
		}
	}
	return unsafe, nil
}
