package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"slices"
	"syscall"

	"dfs/bench/lab"
)

// fillDiskBytes is the smallest XFS.
const fillDiskBytes = 300 * mebi

// fillFiles are files with sizes from sizeMin to sizeMax.
type fillFiles struct {
	name             string
	sizeMin, sizeMax int
	large            bool // df promises room for such files
}

var fillLoads = []fillFiles{
	{name: "2 MB", sizeMin: 2e6, sizeMax: 2e6, large: true},
	{name: "100 KiB", sizeMin: 100 << 10, sizeMax: 100 << 10},
	{name: "70 to 400 KiB", sizeMin: 70 << 10, sizeMax: 400 << 10},
}

// benchFill compares df with what fits, on pool disks with each file system.
func benchFill(c config) (all []result, _ error) {
	for _, c.fileSystem = range []lab.FileSystem{lab.Ext4, lab.XFS, lab.Btrfs} {
		for _, files := range fillLoads {
			lines, err := files.measure(c)
			if err != nil {
				return nil, fmt.Errorf("files of %s on %s: %w", files.name, c.fileSystem, err)
			}
			all = append(all, lines...)
		}
	}
	return all, nil
}

func (f fillFiles) measure(c config) (lines []result, err error) {
	disks := slices.Repeat([][]int64{{fillDiskBytes}}, farmNodes)
	s, err := startSite(context.Background(), c, siteDFS{pool: true, storeSize: "32M"}, disks, lab.Limits{})
	defer func() { err = cmp.Or(err, s.stop()) }()
	if err != nil {
		return nil, err
	}
	dir := s.work(0, "") // absent from the bare mount point, so the writes end with the mount
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, err
	}
	promised, dfErr := freeBytes(dir)
	written, fillErr := f.fill(dir)
	var after syscall.Statfs_t
	if err := cmp.Or(dfErr, fillErr, syscall.Statfs(dir, &after)); err != nil {
		return nil, err
	}
	what := fmt.Sprintf("files of %s on %s", f.name, c.fileSystem)
	ratio, left := float64(written)/float64(promised), 100*float64(after.Bavail)/float64(after.Blocks)
	if f.large {
		lines = append(lines, result{"space: written before ENOSPC, " + what,
			fmt.Sprintf("%d MiB = %.3f x", written/mebi, ratio), fmt.Sprintf("df: %d MiB", promised/mebi),
			"0.95 to 1.05 x", ratio >= 0.95 && ratio <= 1.05})
	}
	return append(lines, result{"space: df after ENOSPC, " + what, fmt.Sprintf("%.2f%% of the size", left),
		fmt.Sprintf("%d of %d MiB fit", written/mebi, promised/mebi), "under 2%", left < 2}), nil
}

// fill writes files until ENOSPC, and returns the bytes of the whole ones.
func (f fillFiles) fill(dir string) (written int64, _ error) {
	data := make([]byte, f.sizeMax)
	_, _ = rand.Read(data) // never fails
	for i := 0; ; i++ {
		size := f.sizeMin + mathrand.IntN(f.sizeMax-f.sizeMin+1)
		err := os.WriteFile(fmt.Sprint(dir, "/", i), data[:size], 0o644)
		if errors.Is(err, syscall.ENOSPC) {
			return written, nil
		}
		if err != nil {
			return 0, err
		}
		written += int64(size)
	}
}
