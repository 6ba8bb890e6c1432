package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const (
	duFiles       = 200_000
	duFilesPerDir = 100
	duSpeedupMin  = 5
)

// benchDu compares dfs du with du on a new mount. The nodes' caches stay warm for both.
func benchDu(c config) (_ []result, err error) {
	f, err := startSingle(c, "du")
	defer func() { err = cmp.Or(err, f.stop()) }()
	if err != nil {
		return nil, err
	}
	m, err := f.mount()
	if err != nil {
		return nil, err
	}
	files := duFiles / int(c.shrink)
	if err := fillForDu(m.dir, files); err != nil {
		return nil, err
	}
	var ours, theirs []float64
	for range c.rounds {
		if err := cmp.Or(f.unmount(m), f.remount(m)); err != nil {
			return nil, err
		}
		start := time.Now()
		if err := execute(c.dfs, f.operatorArgs("du")...); err != nil {
			return nil, err
		}
		between := time.Now()
		if err := execute("du", "-s", m.dir); err != nil {
			return nil, err
		}
		ours, theirs = append(ours, between.Sub(start).Seconds()), append(theirs, time.Since(between).Seconds())
	}
	speedup := median(theirs) / median(ours)
	return []result{{
		name:    fmt.Sprintf("dfs du of %d files", files),
		value:   fmt.Sprintf("%.2f s = %.1f times as fast (%.2f)", median(ours), speedup, ours),
		against: fmt.Sprintf("du on a cold mount: %.2f s (%.2f)", median(theirs), theirs),
		bound:   fmt.Sprintf("at least %d times", duSpeedupMin), met: speedup >= duSpeedupMin,
	}}, nil
}

// fillForDu makes files that are too large for their inodes, so that each has an entry in the chunk map.
func fillForDu(root string, files int) error {
	data := bytes.Repeat([]byte{1}, 4096)
	for i := range files {
		n := i / duFilesPerDir
		dir := filepath.Join(root, fmt.Sprint(n/duFilesPerDir), fmt.Sprint(n))
		if i%duFilesPerDir == 0 {
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return err
			}
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), data, 0o644); err != nil {
			return err
		}
	}
	return nil
}
