package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"dfs/cmd/dfs/cli/workload"
	"dfs/internal/base/hostfile/durable"
)

const (
	waitingTries = 9
	waitingPause = 300 * time.Millisecond
	// queueFillTime lets the uploads fill every queue before the first try.
	queueFillTime = 2 * time.Second
	savedBytes    = 20 << 10
)

// listBesideUploads lists the files that another mount is uploading.
func (s *site) listBesideUploads(f figures) (err error) {
	f["lsbeside"], f["lsuploads"], err = s.waitBesideUploads("lsbeside", func(int) error {
		return execute("ls", "-l", s.work(1, "uploads"))
	})
	return err
}

// saveBesideUploads saves a small file with fsync on the mount that is uploading.
func (s *site) saveBesideUploads(f figures) (err error) {
	content := make([]byte, savedBytes)
	f["savebeside"], f["saveuploads"], err = s.waitBesideUploads("savebeside", func(try int) error {
		return workload.WithFile(s.work(0, fmt.Sprint("saved", try)), os.O_WRONLY|os.O_CREATE, func(file *os.File) error {
			_, err := file.Write(content)
			return cmp.Or(err, file.Sync())
		})
	})
	return err
}

// waitBesideUploads returns the median seconds of a call while the first desktop uploads, and the MB/s of those uploads.
func (s *site) waitBesideUploads(row string, call func(try int) error) (seconds, speed float64, _ error) {
	if err := os.Mkdir(s.work(0, "uploads"), 0o755); err != nil {
		return 0, 0, err
	}
	path := func(job int) string { return s.work(0, fmt.Sprint("uploads/", job)) }
	upload := func(ctx context.Context) error {
		err := inParallel(uploads, func(job int) error { return workload.WriteFile(ctx, path(job), uploadBytesMax) })
		return cmp.Or(err, errors.New("the uploads ended before the last try"))
	}
	defer s.profile(row)()
	start := time.Now()
	err := runBeside(s.ctx, upload, func() (err error) {
		time.Sleep(queueFillTime)
		seconds, err = medianOfTries(call)
		return err
	})
	if err := cmp.Or(err, durable.SyncDir(s.desks[0].mnt)); err != nil {
		return 0, 0, err
	}
	elapsed := time.Since(start).Seconds()
	for job := range uploads {
		info, err := os.Stat(path(job))
		if err != nil {
			return 0, 0, err
		}
		speed += float64(info.Size()) / 1e6 / elapsed
	}
	return seconds, speed, nil
}

func medianOfTries(call func(try int) error) (float64, error) {
	var seconds []float64
	for try := range waitingTries {
		time.Sleep(waitingPause)
		start := time.Now()
		if err := call(try); err != nil {
			return 0, err
		}
		seconds = append(seconds, time.Since(start).Seconds())
	}
	return median(seconds), nil
}
