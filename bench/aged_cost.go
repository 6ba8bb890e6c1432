package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"
)

const bystanderPause = 100 * time.Millisecond

// jobCost is what a job has cost the nodes, the mounts, the share and its command. It includes the bystander's work.
type jobCost struct {
	took, cpu   time.Duration
	readBytes   uint64 // by the nodes, from files and sockets
	peakBytes   int64  // of the largest node
	longestWait time.Duration
}

func (c jobCost) String() string {
	return fmt.Sprintf("%.1f s, %.2f s of CPU, %.1f MiB read, %d MiB of memory, a wait of %.2f s", c.took.Seconds(),
		c.cpu.Seconds(), float64(c.readBytes)/mebi, c.peakBytes/mebi, c.longestWait.Seconds())
}

// measure runs a job beside a bystander. The job may start a node, but must not stop one.
func (a *agedCluster) measure(name string, job func() error) (jobCost, error) {
	for _, node := range a.farm.nodes { // this resets the peak; a stopped node has none
		_ = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", node.Process.Pid), []byte("5"), 0)
	}
	if a.c.profiles != "" {
		defer observe(a.processes(), "", filepath.Join(a.c.profiles, fmt.Sprintf("aged%d-%s-", a.files, name)))()
	}
	var bystander errgroup.Group
	var longestWait time.Duration
	done := make(chan struct{})
	bystander.Go(func() (err error) {
		longestWait, err = saveUntil(a.path(1, "bystander/note"), done)
		return err
	})
	before, start := a.totals(), time.Now()
	err := job()
	took, after := time.Since(start), a.totals()
	close(done)
	err = cmp.Or(err, bystander.Wait())
	return jobCost{took: took, cpu: after.cpu - before.cpu, readBytes: after.readBytes - before.readBytes,
		peakBytes: after.peakBytes, longestWait: longestWait}, err
}

// totals returns the counters of the running processes, and the processor time of those that have ended.
func (a *agedCluster) totals() (c jobCost) {
	var ended syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_CHILDREN, &ended) // it fails only for wrong arguments
	c.cpu = time.Duration(ended.Utime.Nano() + ended.Stime.Nano())
	running := a.processes()
	for _, server := range a.share.servers {
		running = append(running, process{name: "share", pid: server.Process.Pid})
	}
	for _, used := range cpuTimes(running) {
		c.cpu += used
	}
	for _, node := range a.farm.nodes {
		c.readBytes += bytesReadBy(node.Process.Pid)
		c.peakBytes = max(c.peakBytes, peakResident(node.Process.Pid))
	}
	return c
}

// bytesReadBy returns 0 for a process that has ended.
func bytesReadBy(pid int) uint64 {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return 0
	}
	counters, _ := p.IO()
	return counters.RChar
}

// saveUntil saves a small file as an editor does, again and again, and returns the time of the slowest save.
func saveUntil(path string, done <-chan struct{}) (longest time.Duration, _ error) {
	for {
		start := time.Now()
		f, err := os.Create(path + ".new")
		if err != nil {
			return 0, err
		}
		_, err = f.WriteString(start.String())
		if err := cmp.Or(err, f.Sync(), f.Close(), os.Rename(f.Name(), path)); err != nil {
			return 0, err
		}
		longest = max(longest, time.Since(start))
		select {
		case <-done:
			return longest, nil
		case <-time.After(bystanderPause):
		}
	}
}
