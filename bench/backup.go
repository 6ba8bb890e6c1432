package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	backupShareMin      = 0.7
	incrementalShareMax = 0.03
	backupMemoryMax     = 256 << 20
	// backupGrowthMax is how much more memory ten times the data may take. It allows for the garbage collector's timing.
	backupGrowthMax = 1.25
	backupBytes     = 1000 << 20
)

// transfer is one run of dfs backup or dfs restore.
type transfer struct {
	BytesRead    uint64 `json:"bytes_read"`
	BytesWritten uint64 `json:"bytes_written"`
	output       []byte
	took         time.Duration
	peakBytes    int64
}

// backupSample is one round at one size.
type backupSample struct {
	write, read                time.Duration // of the file, through a mount
	full, incremental, restore transfer
}

// benchBackup backs up and restores one large file, and once a file of a tenth of that size.
func benchBackup(c config) ([]result, error) {
	size := backupBytes / c.shrink
	small, err := sampleBackup(c, size/10)
	if err != nil {
		return nil, err
	}
	var reads, writes, backups, restores []float64
	var large backupSample
	var backupPeak, restorePeak int64
	rate := func(d time.Duration) float64 { return float64(size) / 1e6 / d.Seconds() }
	for range c.rounds {
		if large, err = sampleBackup(c, size); err != nil {
			return nil, err
		}
		reads, writes = append(reads, rate(large.read)), append(writes, rate(large.write))
		backups, restores = append(backups, rate(large.full.took)), append(restores, rate(large.restore.took))
		backupPeak, restorePeak = max(backupPeak, large.full.peakBytes), max(restorePeak, large.restore.peakBytes)
	}
	share := float64(large.incremental.BytesRead) / float64(large.full.BytesRead)
	return []result{
		rateRow("full backup", backups, "cold sequential read", reads),
		rateRow("restore", restores, "sequential write + fsync", writes),
		{
			name:    "incremental backup after 1% of the blocks changed: bytes read",
			value:   fmt.Sprintf("%d = %.2f%%", large.incremental.BytesRead, 100*share),
			against: fmt.Sprintf("the full backup: %d", large.full.BytesRead),
			bound:   fmt.Sprintf("at most %.0f%%", 100*incrementalShareMax), met: share <= incrementalShareMax,
		},
		memoryRow("backup", size, backupPeak, small.full.peakBytes),
		memoryRow("restore", size, restorePeak, small.restore.peakBytes),
	}, nil
}

func rateRow(name string, ours []float64, yardstick string, theirs []float64) result {
	share := median(ours) / median(theirs)
	return result{
		name:    name,
		value:   fmt.Sprintf("%.0f MB/s = %.2f (%.0f)", median(ours), share, ours),
		against: fmt.Sprintf("%s: %.0f MB/s (%.0f)", yardstick, median(theirs), theirs),
		bound:   fmt.Sprintf("at least %.1f", backupShareMin), met: share >= backupShareMin,
	}
}

func memoryRow(command string, size, large, small int64) result {
	factor := float64(large) / float64(small)
	return result{
		name:    fmt.Sprintf("peak memory of dfs %s for %d MiB", command, size/mebi),
		value:   fmt.Sprintf("%d MiB = %.2f x", large/mebi, factor),
		against: fmt.Sprintf("for a tenth of the data: %d MiB", small/mebi),
		bound:   fmt.Sprintf("under %d MiB, at most %.2f x", backupMemoryMax/mebi, backupGrowthMax),
		met:     large < backupMemoryMax && factor <= backupGrowthMax,
	}
}

// sampleBackup uses two new clusters, so that the write and the restore both meet an empty one.
func sampleBackup(c config, size int64) (s backupSample, err error) {
	dir := filepath.Join(c.dir, "backups")
	defer func() { err = cmp.Or(err, os.RemoveAll(dir)) }()
	if err := s.backUp(c, dir, size); err != nil {
		return s, err
	}
	f, err := startSingle(c, "restore")
	defer func() { err = cmp.Or(err, f.stop()) }()
	if err != nil {
		return s, err
	}
	// The listing waits for the first election, which is no part of a restore.
	if err := execute(c.dfs, f.operatorArgs("snapshot", "ls")...); err != nil {
		return s, err
	}
	s.restore, err = f.transfer("restore", "--at", "1", dir)
	return s, err
}

func (s *backupSample) backUp(c config, dir string, size int64) (err error) {
	f, err := startSingle(c, "backup")
	defer func() { err = cmp.Or(err, f.stop()) }()
	if err != nil {
		return err
	}
	m, err := f.mount()
	if err != nil {
		return err
	}
	path := filepath.Join(m.dir, "file")
	if s.write, err = writeInPlace(path, size); err != nil {
		return err
	}
	if err := f.dropCaches(); err != nil {
		return err
	}
	if s.read, err = readWhole(path, size); err != nil {
		return err
	}
	if s.full, err = f.transfer("backup", dir); err != nil {
		return err
	}
	if err := withScatter(path, 0, func(w *scatter) error { return w.writeShare(100) }); err != nil {
		return err
	}
	s.incremental, err = f.transfer("backup", dir)
	return err
}

// transfer runs a dfs command, and reads its report.
func (f *farm) transfer(args ...string) (transfer, error) {
	t, err := watchCommand(exec.Command(f.c.dfs, f.operatorArgs(append(args, "--json")...)...))
	if err == nil {
		err = json.Unmarshal(t.output, &t)
	}
	return t, err
}

// watchCommand takes a command's time and memory. The figure of wait4 would include this process's memory at the fork.
func watchCommand(cmd *exec.Cmd) (t transfer, err error) {
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	start := time.Now()
	if err := cmd.Start(); err != nil {
		return t, err
	}
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	for {
		t.peakBytes = max(t.peakBytes, peakResident(cmd.Process.Pid))
		select {
		case <-time.After(20 * time.Millisecond):
		case err := <-done:
			if err != nil {
				return t, fmt.Errorf("%v: %w\n%s", cmd, err, &stderr)
			}
			t.took, t.output = time.Since(start), stdout.Bytes()
			return t, nil
		}
	}
}

// peakResident returns the most bytes that a process has had in memory, or 0 if it has ended.
func peakResident(pid int) int64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib int64
	_, _ = fmt.Sscan(rest, &kib)
	return kib << 10
}
