package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/internal/base/retry"
	"dfs/internal/vocab/away"
)

const (
	// The defaults of a mount.
	awayLease      = 10 * time.Second
	awayQuorumWait = time.Minute

	// copyBeforeGap is how long the copy has run when the link goes.
	copyBeforeGap = 2 * time.Second
	copyPause     = 50 * time.Millisecond // between two files
	// An early rival waits for the laptop's lease. A late one finds the laptop absent.
	earlyRival = time.Second
	lateRival  = awayLease + 5*time.Second
)

// gap is one loss of a laptop's link, during a copy into a folder that only this laptop uses.
type gap struct {
	length time.Duration
	rival  time.Duration // when another mount creates a file in the folder, from the gap's start; 0: never
	laptop *box

	closed      []int // the numbers of the files for which every call has succeeded
	failedFiles int   // of the copy
	failedSyncs int
	firstSync   time.Duration // from the link's return
	rivalWait   time.Duration
	lost        int
	rescued     int
}

func (g *gap) fileName(n int) string { return filepath.Join(g.laptop.name, fmt.Sprint("file", n)) }

// content returns 32 KiB. Every 20th file has 2 MiB, and goes to the pool.
func (g *gap) content(n int) []byte {
	size := 32 << 10
	if n%20 == 19 {
		size = 2 * mebi
	}
	data := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(g.fileName(n)))).Read(data) // it never fails
	return data
}

// run returns after the first synced write. other is the rival's mount point.
func (g *gap) run(ctx context.Context, other string) error {
	copying, stopCopy := context.WithCancel(ctx)
	defer stopCopy()
	var tasks errgroup.Group
	tasks.Go(func() error { g.copyFiles(copying); return nil })
	err := cmp.Or(retry.Sleep(ctx, copyBeforeGap), g.laptop.Unplug())
	if err == nil && g.rival > 0 {
		tasks.Go(func() error { return g.compete(ctx, other) })
	}
	if err == nil {
		err = retry.Sleep(ctx, g.length)
	}
	err = cmp.Or(err, g.laptop.Plug())
	if err == nil {
		err = g.timeFirstSync()
	}
	stopCopy()
	return cmp.Or(err, tasks.Wait())
}

func (g *gap) copyFiles(ctx context.Context) {
	for n := 0; retry.Sleep(ctx, copyPause) == nil; n++ {
		if os.WriteFile(filepath.Join(g.laptop.mnt, g.fileName(n)), g.content(n), 0o644) == nil {
			g.closed = append(g.closed, n)
		} else {
			g.failedFiles++
		}
	}
}

func (g *gap) compete(ctx context.Context, mnt string) error {
	if err := retry.Sleep(ctx, g.rival); err != nil {
		return err
	}
	start := time.Now()
	err := os.WriteFile(filepath.Join(mnt, g.laptop.name, "rival"), nil, 0o644)
	g.rivalWait = time.Since(start)
	return err
}

func (g *gap) timeFirstSync() error {
	start := time.Now()
	err := await(func() error {
		f, err := os.CreateTemp(filepath.Join(g.laptop.mnt, g.laptop.name), "synced")
		if err == nil {
			_, err = f.Write(make([]byte, 4096))
			err = cmp.Or(err, f.Sync(), f.Close())
		}
		if err != nil {
			g.failedSyncs++
		}
		return err
	})
	g.firstSync = time.Since(start)
	return err
}

// count looks for the closed files through another mount. A file that is not rescued within await's time is lost.
func (g *gap) count(mnt string) {
	has := func(path string, n int) bool {
		data, err := os.ReadFile(path)
		return err == nil && bytes.Equal(data, g.content(n))
	}
	missing := slices.DeleteFunc(slices.Clone(g.closed), func(n int) bool { return has(filepath.Join(mnt, g.fileName(n)), n) })
	g.rescued = len(missing)
	_ = await(func() error { // missing has the outcome
		missing = slices.DeleteFunc(missing, func(n int) bool {
			copies, _ := filepath.Glob(filepath.Join(mnt, away.RescueFolder, "0", "*", g.fileName(n))) // the pattern is valid
			return slices.ContainsFunc(copies, func(path string) bool { return has(path, n) })
		})
		if len(missing) > 0 {
			return os.ErrNotExist
		}
		return nil
	})
	g.lost = len(missing)
	g.rescued -= g.lost
}
