package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"dfs/bench/lab"
	"dfs/cmd/dfs/cli/workload"
	"dfs/internal/base/hostfile/durable"
)

// commitJobs has the number of writers in each row of synced writes.
var commitJobs = map[string]int{"standbysync": 1, "standbysync16": 16}

// samples has the measurements of each row.
type samples map[string][]float64

// compareWithoutStandby divides the median speeds with a standby by those without.
func (s *site) compareWithoutStandby(f figures) error {
	if err := s.enableWithStandby(false); err != nil {
		return err
	}
	return s.alternateStandby(f, s.timeCopies)
}

// compareFastCommits is compareWithoutStandby for synced writes that do not wait for the standby.
func (s *site) compareFastCommits(f figures) error {
	if err := cmp.Or(s.enableWithStandby(false), s.administer("pool", "set", "--fast-commits")); err != nil {
		return err
	}
	return s.alternateStandby(f, func(seconds samples) error {
		return s.timeLoad(seconds, "fastsync", func() error {
			_, err := syncedWrites(s.work(0, "synced"), 15_000/int(s.c.shrink))
			return err
		})
	})
}

// alternateStandby takes a turn to warm up. The order of the others keeps a steady drift from favouring one side. Each
// turn with a standby gets a new one, whose log is empty.
func (s *site) alternateStandby(f figures, turn func(seconds samples) error) error {
	seconds := map[bool]samples{false: {}, true: {}}
	if err := turn(samples{}); err != nil {
		return err
	}
	for _, on := range []bool{false, true, true, false, false, true} {
		if err := cmp.Or(s.switchStandby(false), s.switchStandby(on), s.cool()); err != nil {
			return err
		}
		if err := turn(seconds[on]); err != nil {
			return err
		}
	}
	for row, without := range seconds[false] {
		fmt.Fprintf(os.Stderr, "  %s took %.1f s with a standby, and %.1f s without\n", row, seconds[true][row], without)
		f[row] = median(without) / median(seconds[true][row])
	}
	return nil
}

func (s *site) timeLoad(seconds samples, row string, load func() error) error {
	start := time.Now()
	err := cmp.Or(load(), durable.SyncDir(s.desks[0].mnt))
	seconds[row] = append(seconds[row], time.Since(start).Seconds())
	fmt.Fprintf(os.Stderr, "  %s: %.1f s\n", row, seconds[row][len(seconds[row])-1])
	return err
}

// timeCopies writes the large file second, so that it meets the work that the small files have left to the standby.
func (s *site) timeCopies(seconds samples) error {
	small := workload.FileSet{Dir: s.work(0, "small"), Count: manyFilesCount / int(s.c.shrink)}
	if err := s.timeLoad(seconds, "standbycreate", func() error { return small.Create(s.ctx, 1) }); err != nil {
		return err
	}
	err := s.timeLoad(seconds, "standbywrite", func() error { return workload.WriteFile(s.ctx, s.work(0, "large"), s.scaled(1024)) })
	return cmp.Or(err, s.switchStandby(false), os.RemoveAll(small.Dir), removeSynced(s.work(0, ""), "large"))
}

// compareCommits divides the rate of synced writes by that of the faster of mergerfs and btrfs. mergerfs has the pool's
// own disks. btrfs has one such disk, because a second copy would only add writes.
func (s *site) compareCommits(f figures) error {
	const rounds = 3
	merged, err := s.mountMergerFS()
	if err != nil {
		return err
	}
	defer func() { _ = execute("umount", merged) }() // the lab's end reports a disk that is still in use
	s.lab.FileSystem = lab.Btrfs
	btrfs, err := s.lab.AddDisk(s.path(s.boxes[0], "btrfs"), gibi,
		lab.Limits{BytesPerSecond: boxDiskBytesPerSecond, OperationsPerSecond: hardDiskOperationsPerSecond})
	if err = cmp.Or(err, s.enableWithStandby(true)); err != nil {
		return err
	}
	for row, jobs := range commitJobs {
		rates := samples{}
		for range rounds {
			for name, dir := range map[string]string{"dfs": s.work(0, ""), "mergerfs": merged, "btrfs": btrfs.Dir} {
				rate, err := s.commitRate(dir, jobs)
				if err != nil {
					return err
				}
				rates[name] = append(rates[name], rate)
			}
		}
		fmt.Fprintf(os.Stderr, "  %s, writes per second: dfs %.0f, mergerfs %.0f, btrfs %.0f\n", row,
			rates["dfs"], rates["mergerfs"], rates["btrfs"])
		f[row] = median(rates["dfs"]) / max(median(rates["mergerfs"]), median(rates["btrfs"]))
	}
	return nil
}

func (s *site) mountMergerFS() (dir string, _ error) {
	var branches []string
	for _, d := range s.boxes[0].disks {
		branches = append(branches, filepath.Join(d.Dir, "branch"))
	}
	dir = s.path(s.boxes[0], "merged")
	if err := execute("mkdir", append([]string{dir}, branches...)...); err != nil {
		return "", err
	}
	err := s.spawn(s.boxes[0], "mergerfs", "-f", "-o", mergerOptions, strings.Join(branches, ":"), dir)
	return dir, cmp.Or(err, awaitMount(dir))
}

// commitRate has each job overwrite a file of its own with O_DSYNC, in blocks of 4 KiB. They run on the box, where the
// disks' limits apply to them.
func (s *site) commitRate(dir string, jobs int) (float64, error) {
	const fileBlocks, duration = 64, 5 * time.Second
	pass := func(flags string) error {
		const script = `seq $1 | xargs -P $1 -I {} dd if=/dev/urandom of="$0/job{}" bs=4096 count=$2 $3 status=none`
		_, err := s.boxes[0].Output("sh", "-ec", script, dir, fmt.Sprint(jobs), fmt.Sprint(fileBlocks), flags)
		return err
	}
	err := pass("conv=notrunc,fsync")
	start, writes := time.Now(), 0
	for ; err == nil && time.Since(start) < duration/time.Duration(s.c.shrink); writes += jobs * fileBlocks {
		err = pass("conv=notrunc oflag=dsync")
	}
	return float64(writes) / time.Since(start).Seconds(), err
}
