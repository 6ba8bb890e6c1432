package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"dfs/internal/base/hostfile/durable"
)

// Bounds of the scenarios.
const (
	idleBytesMax     = 150 << 20
	idleCPUMax       = 0.04
	mountExtraMax    = 100 << 20
	restartMax       = 10 * time.Second
	mountCacheBytes  = 256 << 20
	idleWatch        = 20 * time.Second
	syncWrites       = 1500
	memoryBytes      = 4 << 30
	mebi             = 1 << 20
	restartLogMiB    = 1024
	restartFileBytes = 4096
	warmBytes        = 512 << 20 // what bench/bareraft writes before it measures, too
)

// syncedWrites is the median of some 4 KiB writes to the file at path, each with its fdatasync.
func syncedWrites(path string, count int) (time.Duration, error) {
	f, err := os.Create(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	block := bytes.Repeat([]byte{7}, 4096)
	var times []time.Duration
	for i := range count {
		start := time.Now()
		if _, err := f.WriteAt(block, int64(i%256)*4096); err != nil {
			return 0, err
		}
		if err := syscall.Fdatasync(int(f.Fd())); err != nil {
			return 0, err
		}
		times = append(times, time.Since(start))
	}
	return median(times), nil
}

// warm writes and removes what the yardstick writes before it measures: the log has segments to use again then.
func warm(mnt string) error {
	if _, err := writeFile(mnt, "warm", warmBytes); err != nil {
		return err
	}
	return removeSynced(mnt, "warm")
}

// removeSynced removes a file and fsyncs the root.
func removeSynced(mnt, name string) error {
	if err := os.Remove(filepath.Join(mnt, name)); err != nil {
		return err
	}
	return durable.SyncDir(mnt)
}

// writeFile writes n bytes in 1 MiB pieces and fsyncs the file and the root.
func writeFile(mnt, name string, n int64) (time.Duration, error) {
	piece := bytes.Repeat([]byte("dfs bench "), mebi/10+1)[:mebi]
	start := time.Now()
	f, err := os.Create(filepath.Join(mnt, name))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	for done := int64(0); done < n; done += mebi {
		if _, err := f.Write(piece); err != nil {
			return 0, err
		}
	}
	if err := f.Sync(); err != nil {
		return 0, err
	}
	if err := durable.SyncDir(mnt); err != nil {
		return 0, err
	}
	return time.Since(start), nil
}

func benchIdle(c config) (r []result, err error) {
	d, err := startDev(c, "idle")
	if err != nil {
		return nil, err
	}
	defer func() { err = cmp.Or(err, d.stop()) }()
	time.Sleep(10 * time.Second) // elections and first checkpoints are over
	before := map[int]time.Duration{}
	for _, pid := range d.pids() {
		if before[pid], err = cpu(pid); err != nil {
			return nil, err
		}
	}
	time.Sleep(idleWatch)
	var used time.Duration
	var memory int64
	for _, pid := range d.pids() {
		now, err := cpu(pid)
		if err != nil {
			return nil, err
		}
		used += now - before[pid]
		bytes, err := pss(pid)
		if err != nil {
			return nil, err
		}
		memory += bytes
	}
	share := float64(used) / float64(idleWatch)
	return []result{
		{"dfs dev idle: memory (PSS) of all processes", fmt.Sprintf("%d MiB", memory/mebi), "", "under 150 MB", memory < idleBytesMax},
		{"dfs dev idle: processor", fmt.Sprintf("%.1f%% of a core", 100*share), "", "under 4%", share < idleCPUMax},
	}, nil
}

func benchMemory(c config) (r []result, err error) {
	d, err := startDev(c, "memory", "--mount-option=--cache=256M")
	if err != nil {
		return nil, err
	}
	defer func() { err = cmp.Or(err, d.stop()) }()
	stop, most := make(chan struct{}), make(chan int64)
	go func() {
		var peak int64
		for {
			select {
			case <-stop:
				most <- peak
				return
			case <-time.After(100 * time.Millisecond):
				if now, err := pss(d.state.MountPID); err == nil {
					peak = max(peak, now)
				}
			}
		}
	}()
	_, err = writeFile(d.mnt, "copy", memoryBytes)
	close(stop)
	peak := <-most
	if err != nil {
		return nil, err
	}
	extra := peak - mountCacheBytes
	return []result{{"memory of a mount (cache 256 MiB) while it copies 4 GiB", fmt.Sprintf("%d MiB", peak/mebi), "", "cache + 100 MB", extra <= mountExtraMax}}, nil
}

// benchRestart fills the log with 1 GiB, kills everything at once, and times the way back to the first read.
func benchRestart(c config) (r []result, err error) {
	d, err := startDev(c, "restart")
	if err != nil {
		return nil, err
	}
	defer func() { err = cmp.Or(err, d.stop()) }()
	if err := os.WriteFile(filepath.Join(d.mnt, "first"), bytes.Repeat([]byte{1}, restartFileBytes), 0o644); err != nil {
		return nil, err
	}
	if _, err := writeFile(d.mnt, "fill", restartLogMiB*mebi); err != nil {
		return nil, err
	}
	d.kill()
	start := time.Now()
	if err := d.start(); err != nil {
		return nil, err
	}
	b, err := os.ReadFile(filepath.Join(d.mnt, "first"))
	took := time.Since(start)
	if err != nil || len(b) != restartFileBytes {
		return nil, fmt.Errorf("the first read after the restart: %d bytes, %w", len(b), err)
	}
	return []result{{"start after kill -9 of all with 1 GiB just written, to the first read", took.Round(10 * time.Millisecond).String(), "", "under 10 s", took < restartMax}}, nil
}
