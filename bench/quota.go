package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	quotaFiles     = 10_000
	quotaBytes     = 256 * mebi
	quotaFactorMax = 1.05
)

// benchQuota measures what a quota costs, and how exactly four mounts fill one.
func benchQuota(c config) ([]result, error) {
	return withFarm(c, "quota", 4, func(f *farm) (r []result, _ error) {
		files, bytes := quotaFiles/int(c.shrink), quotaBytes/c.shrink&^(mebi-1)+mebi
		err := cmp.Or(f.makeQuota("inside", 500<<30), f.makeQuota("full", bytes),
			os.Mkdir(filepath.Join(f.mounts[0].dir, "outside"), 0o755))
		if err != nil {
			return nil, err
		}
		creates, err := f.costOfQuota(fmt.Sprintf("create %d files of 4 KiB", files), func(path string) error {
			data, err := slices.Repeat([]byte{1}, 4096), os.Mkdir(path, 0o755)
			for i := 0; i < files && err == nil; i++ {
				err = os.WriteFile(filepath.Join(path, fmt.Sprint(i)), data, 0o644)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		writes, err := f.costOfQuota(fmt.Sprintf("write %d MiB", bytes/mebi), func(path string) error {
			_, err := writeFile(filepath.Dir(path), filepath.Base(path), bytes)
			return err
		})
		if err != nil {
			return nil, err
		}
		filled, err := f.fillQuota("full", bytes)
		return []result{creates, writes, filled}, err
	})
}

func (f *farm) makeQuota(name string, bytes int64) error {
	if err := os.Mkdir(filepath.Join(f.mounts[0].dir, name), 0o755); err != nil {
		return err
	}
	return execute(f.c.dfs, f.operatorArgs("quota", "set", "/"+name, "--size", fmt.Sprint(bytes))...)
}

// costOfQuota times a load until it is durable. The two sides take turns at going first.
func (f *farm) costOfQuota(name string, load func(path string) error) (result, error) {
	root, err := os.Open(f.mounts[0].dir)
	if err != nil {
		return result{}, err
	}
	defer root.Close()
	seconds := map[string][]float64{}
	turns := slices.Repeat([]string{"inside", "outside", "outside", "inside"}, f.c.rounds)
	for i, side := range append([]string{"outside"}, turns...) {
		path, start := filepath.Join(root.Name(), side, "load"), time.Now()
		if err := cmp.Or(load(path), root.Sync()); err != nil {
			return result{}, err
		}
		if i > 0 { // the first turn warms up
			seconds[side] = append(seconds[side], time.Since(start).Seconds())
		}
		if err := cmp.Or(os.RemoveAll(path), root.Sync()); err != nil {
			return result{}, err
		}
	}
	inside, outside := seconds["inside"], seconds["outside"]
	factor := median(inside) / median(outside)
	return result{
		name:    name + " inside a quota",
		value:   fmt.Sprintf("%.2f s = %.3f x (%.2f)", median(inside), factor, inside),
		against: fmt.Sprintf("outside: %.2f s (%.2f)", median(outside), outside),
		bound:   fmt.Sprintf("at most %.2f x", quotaFactorMax), met: factor <= quotaFactorMax,
	}, nil
}

// fillQuota counts the bytes that write(2) has accepted, so it does not depend on the cluster's own figures.
func (f *farm) fillQuota(name string, limit int64) (result, error) {
	var used atomic.Int64
	used.Store(int64(1+len(f.mounts)) * 4096) // the inodes
	left, failures := make([]int64, len(f.mounts)), make([]error, len(f.mounts))
	var writers sync.WaitGroup
	for i, m := range f.mounts {
		writers.Go(func() {
			file, err := os.Create(filepath.Join(m.dir, name, fmt.Sprint(i)))
			for data := slices.Repeat([]byte{1}, 128<<10); err == nil && left[i] >= 0; {
				var n int
				n, err = file.Write(data)
				left[i] = limit - used.Add(int64(n))
			}
			if failures[i] = file.Close(); !errors.Is(err, syscall.EDQUOT) {
				failures[i] = cmp.Or(err, failures[i])
			}
		})
	}
	writers.Wait()
	first, last := slices.Max(left), limit-used.Load()
	return result{
		name:    fmt.Sprintf("%d mounts fill one quota", len(f.mounts)),
		value:   fmt.Sprintf("%d KiB left at the first EDQUOT, %d KiB in the end", first>>10, last>>10),
		against: fmt.Sprintf("a limit of %d MiB", limit/mebi),
		bound:   "never above the limit; no EDQUOT while both 1% and 4 MiB are left",
		met:     last >= 0 && first < max(limit/100, 4*mebi),
	}, errors.Join(failures...)
}
