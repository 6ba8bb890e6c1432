package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"dfs/cmd/dfs/cli/workload"
)

const (
	followWritePause = 2 * time.Millisecond
	// followReadPause lets the writer change the file between two reads.
	followReadPause = 10 * time.Millisecond

	uploads        = 4
	uploadBytesMax = 1 << 30 // for each file
	uploadListings = 3
)

// secondMount calls use with the path of dir on another mount of the same file system.
type secondMount func(dir string, use func(other string) error) error

// sharingGroups returns the workloads in which one mount reads what another is writing.
func sharingGroups(second secondMount) []workload.Group {
	with := func(run func(t *workload.Trial, other string) (float64, error)) func(*workload.Trial) (float64, error) {
		return func(t *workload.Trial) (value float64, err error) {
			err = second(t.Dir, func(other string) (err error) {
				value, err = run(t, other)
				return err
			})
			return value, err
		}
	}
	return []workload.Group{
		{{Name: "follow", Title: "a read of a file that another mount writes every 2 ms", Unit: unitMilliseconds,
			Run: with(follow)}},
		{{Name: "uploadls", Title: "ls -l of four files that another mount is uploading", Unit: workload.Seconds,
			Run: with(listUploads)}},
	}
}

// timeBeside is runBeside, and times foreground.
func timeBeside(t *workload.Trial, background func(context.Context) error, foreground func() error) error {
	return runBeside(t.Context, background, func() error {
		_, err := t.Time(foreground)
		return err
	})
}

// runBeside calls foreground while background runs. It cancels background's context afterwards.
func runBeside(ctx context.Context, background func(context.Context) error, foreground func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- background(ctx) }()
	err := foreground()
	cancel()
	if backgroundErr := <-ended; !errors.Is(backgroundErr, context.Canceled) {
		return cmp.Or(backgroundErr, err)
	}
	return err
}

// follow returns the median time to open, read and close the file. A read must see every write that has returned.
func follow(t *workload.Trial, other string) (float64, error) {
	const name = "followed"
	var written atomic.Uint64
	var millis []float64
	readBuf, writeBuf := make([]byte, workload.BlockBytes), make([]byte, workload.BlockBytes)
	read := func(int) error {
		time.Sleep(followReadPause)
		oldest, start := written.Load(), time.Now()
		err := workload.WithFile(filepath.Join(other, name), os.O_RDONLY, func(f *os.File) error {
			_, err := f.ReadAt(readBuf, 0)
			return err
		})
		millis = append(millis, time.Since(start).Seconds()*1e3)
		if err != nil {
			return err
		}
		version := binary.LittleEndian.Uint64(readBuf[8:])
		if version < oldest {
			return errors.New("a read returned stale data: it missed a write that had completed on the other mount")
		}
		return workload.Verify(name, readBuf, 0, version)
	}
	err := workload.WithFile(filepath.Join(t.Dir, name), os.O_RDWR|os.O_CREATE|os.O_TRUNC, func(f *os.File) error {
		if err := cmp.Or(workload.WriteBlock(f, writeBuf, 0, 0), f.Sync()); err != nil {
			return err
		}
		return timeBeside(t, func(ctx context.Context) error {
			for ; ctx.Err() == nil; time.Sleep(followWritePause) {
				if err := workload.WriteBlock(f, writeBuf, 0, written.Load()+1); err != nil {
					return err
				}
				written.Add(1)
			}
			return nil
		}, func() error {
			_, err := t.Repeat(read)
			return err
		})
	})
	if err != nil {
		return 0, err
	}
	return median(millis), nil
}

// listUploads returns the median time of a listing. The writers get time to fill their queues before each one.
func listUploads(t *workload.Trial, other string) (float64, error) {
	path := func(job int) string { return filepath.Join(t.Dir, fmt.Sprint("upload", job)) }
	for job := range uploads {
		if err := workload.WriteFile(t.Context, path(job), 0); err != nil {
			return 0, err
		}
	}
	var seconds []float64
	err := timeBeside(t, func(ctx context.Context) error {
		return workload.InParallel(uploads, func(job int) error { return workload.WriteFile(ctx, path(job), uploadBytesMax) })
	}, func() error {
		for range uploadListings {
			time.Sleep(t.Duration / uploadListings)
			start := time.Now()
			if err := t.ExpectLines(1+uploads, "ls", "-l", other); err != nil { // the first line is the total
				return err
			}
			seconds = append(seconds, time.Since(start).Seconds())
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return median(seconds), nil
}
