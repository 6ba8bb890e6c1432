package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"dfs/bench/lab"
	"dfs/blockstore/standbydir"
	"dfs/pool/report"
)

const (
	ssdBytes       = 8 * gibi
	standbyWaitMax = 10 * time.Minute
	standbyPause   = 500 * time.Millisecond // between two looks at the standby's status
	memoryPause    = 50 * time.Millisecond  // between two looks at the standby's memory
)

// addSSD mounts an unthrottled disk.
func (s *site) addSSD() (*lab.Disk, error) {
	dir, err := os.MkdirTemp(s.path(s.boxes[0], ""), "ssd")
	if err != nil {
		return nil, err
	}
	return s.lab.AddDisk(dir, ssdBytes, lab.Limits{})
}

// awaitStandby waits until the standby is in a state, and lacks nothing.
func (s *site) awaitStandby(state report.StandbyState) (standby report.Standby, _ error) {
	err := awaitWithin(standbyWaitMax, standbyPause, func() error {
		status, err := s.poolStatus()
		if standby = *cmp.Or(status.Standby, &report.Standby{}); standby.State != state || standby.LagSeconds > 0 {
			err = cmp.Or(err, fmt.Errorf("the standby is not %s: %+v", state, standby))
		}
		if s.ctx.Err() != nil {
			return nil
		}
		return err
	})
	return standby, cmp.Or(err, s.ctx.Err())
}

// switchStandby turns the standby on or off, and waits for that.
func (s *site) switchStandby(on bool) error {
	place, state := "off", report.StandbyOff
	if on {
		place, state = "auto", report.StandbyFollowing
	}
	if err := s.administer("pool", "set", "--standby", place); err != nil {
		return err
	}
	_, err := s.awaitStandby(state)
	return err
}

func (s *site) enableWithStandby(on bool) error {
	if _, err := s.enableAcrossDisks(); err != nil {
		return err
	}
	return cmp.Or(s.switchStandby(on), s.cool())
}

// children returns the processes that the box's processes have started. That of a node runs its standby.
func (b *box) children() (pids []int) {
	for _, cmd := range b.processes {
		lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", cmd.Process.Pid)) // the pattern is valid
		for _, list := range lists {
			text, _ := os.ReadFile(list) // the thread may have ended
			for field := range strings.FieldsSeq(string(text)) {
				pid, _ := strconv.Atoi(field)
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// watchStandbyMemory runs work, and sets the rows PREFIXmemory and PREFIXresident. The latter includes mapped files,
// whose pages the kernel can take back.
func (s *site) watchStandbyMemory(f figures, prefix string, work func() error) error {
	var anonymous, resident uint64
	stop := s.repeatBeside(memoryPause, func() {
		for _, pid := range s.boxes[0].children() {
			if p, err := procfs.NewProc(pid); err == nil {
				status, _ := p.NewStatus() // zero if the process has just ended
				anonymous = max(anonymous, status.RssAnon)
				resident = max(resident, status.VmHWM)
			}
		}
	})
	err := work()
	stop()
	if anonymous == 0 {
		return cmp.Or(err, errors.New("the node had no child"))
	}
	f[prefix+"memory"] = float64(anonymous) / mebi
	f[prefix+"resident"] = float64(resident) / mebi
	return err
}

// destroySSD cuts the power, and returns the time of that. The disks lose what they have not synced.
// The processes get their signal first, so that none of them sees a disk fail.
func (s *site) destroySSD() (time.Time, error) {
	b := s.boxes[0]
	pids := b.children()
	for _, cmd := range slices.Concat(b.processes, s.desks[0].processes) {
		pids = append(pids, cmd.Process.Pid)
	}
	cut := time.Now()
	for _, pid := range pids {
		_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended by itself
	}
	disks := append([]*lab.Disk{b.ssd}, b.disks...)
	err := inParallel(len(disks), func(i int) error { return disks[i].Fail() })
	b.end(syscall.SIGKILL)
	s.desks[0].end(syscall.SIGKILL)
	err = cmp.Or(err, await(func() error { // the standby's process has lost its parent, so nobody can wait for it
		if slices.ContainsFunc(pids, isRunning) {
			return errors.New("the standby's process has outlived the power cut")
		}
		return nil
	}))
	return cut, cmp.Or(err, os.RemoveAll(s.path(b, "config")), os.RemoveAll(s.path(s.desks[0], "config")))
}

// destroySSDUnder calls destroySSD after a while, beside a writer that runs until it fails.
func (s *site) destroySSDUnder(write func() error, wait time.Duration) (time.Time, error) {
	ended := make(chan error, 1)
	go func() { ended <- write() }()
	select {
	case err := <-ended:
		_, cutErr := s.destroySSD() // it also ends a standby that hangs
		return time.Time{}, errors.Join(fmt.Errorf("the writer has failed before the power cut: %w", err), cutErr)
	case <-time.After(wait):
	}
	cut, err := s.destroySSD()
	if <-ended == nil {
		err = cmp.Or(err, errors.New("the writer has ended without an error"))
	}
	return cut, err
}

// isRunning is false for a process that has ended and only awaits its parent. Its first thread may end before the others.
func isRunning(pid int) bool {
	threads, _ := procfs.AllThreads(pid) // none after the end
	return slices.ContainsFunc(threads, func(thread procfs.Proc) bool {
		stat, err := thread.Stat()
		return err == nil && stat.State != "Z"
	})
}

func (b *box) remountDisks() error {
	return inParallel(len(b.disks), func(i int) error { return b.disks[i].Remount() })
}

// adopt recovers the box on a new SSD. It returns the seconds until a new mount has listed the load's directory.
func (s *site) adopt() (seconds float64, err error) {
	b, desk := s.boxes[0], s.desks[0]
	b.ssd, err = s.addSSD()
	if err = cmp.Or(err, b.remountDisks()); err != nil {
		return 0, err
	}
	args := []string{"node", "adopt", "--no-start", "--listen", b.Address + ":7470", "--data", b.ssd.Dir}
	for _, disk := range b.disks {
		args = append(args, "--disk", filepath.Join(disk.Dir, "pool"))
	}
	isClosed := func(d report.Disk) bool { return d.State != report.OK && d.State != report.Full }
	areOpen := func(p report.Pool) bool { return !p.Settling && !slices.ContainsFunc(p.Nodes[0].Disks, isClosed) }
	start := time.Now()
	for _, step := range []struct {
		name string
		run  func() error
	}{
		{"adopt", func() error { return s.administer(args...) }},
		{"start", func() error { return cmp.Or(s.spawnDFS(b, "server"), s.enrol(desk, "mount", "login")) }},
		{"disks", func() error { return s.awaitPool("the disks", areOpen) }},
		{"fsck", func() error { return s.administer("fsck") }}, // which adopt leaves out with --no-start
		{"mount", func() error { return s.software.mount(s, desk) }},
		{"ls", func() error { return execute("ls", s.work(0, "")) }},
	} {
		if err := step.run(); err != nil {
			return 0, err
		}
		seconds = time.Since(start).Seconds()
		fmt.Fprintf(os.Stderr, "  %s ended after %.1f s\n", step.name, seconds)
	}
	return seconds, nil
}

// copyStandby returns the seconds of a cold copy of the standby to a new SSD.
func (s *site) copyStandby() (float64, error) {
	b := s.boxes[0]
	target, err := s.addSSD()
	if err = cmp.Or(err, b.remountDisks()); err != nil {
		return 0, err
	}
	var standbys []string
	for _, disk := range b.disks {
		found, listErr := standbydir.List(filepath.Join(disk.Dir, "pool"))
		standbys = append(standbys, found.Whole...)
		err = cmp.Or(err, listErr)
	}
	if len(standbys) != 1 {
		return 0, cmp.Or(err, fmt.Errorf("the disks have the standbys %q instead of one", standbys))
	}
	start := time.Now()
	_, err = b.Output("sh", "-ec", `cp -a "$0" "$1"; sync --file-system "$1"`, standbys[0], target.Dir)
	return time.Since(start).Seconds(), err
}

// adoptAgainstCopy divides the time of adopt by that of copyStandby.
func (s *site) adoptAgainstCopy() (float64, error) {
	copied, err := s.copyStandby()
	if err != nil {
		return 0, err
	}
	fmt.Fprintf(os.Stderr, "  cp -a took %.1f s\n", copied)
	adopted, err := s.adopt()
	return adopted / copied, err
}
