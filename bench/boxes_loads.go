package main

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"dfs/cmd/dfs/cli/workload"
	"dfs/internal/base/hostfile/durable"
)

// figures are the values that one load has measured, by the name of their row.
type figures map[string]float64

// scaled returns so many MiB in bytes, divided by -shrink.
func (s *site) scaled(mib int64) int64 { return max(1, mib/s.c.shrink) * mebi }

// work returns a path in the directory of the current load.
func (s *site) work(desk int, name string) string {
	return filepath.Join(s.desks[desk].mnt, "work", name)
}

// rate runs n tasks at once, each of which moves size bytes. It returns their MB/s together, and the speed of the slowest
// divided by that of the fastest.
func (s *site) rate(row string, n int, size int64, task func(i int) error) (speed, fairness float64, err error) {
	defer s.profile(row)()
	start, seconds := time.Now(), make([]float64, n)
	err = inParallel(n, func(i int) error {
		defer func() { seconds[i] = time.Since(start).Seconds() }()
		return task(i)
	})
	longest := slices.Max(seconds)
	return float64(int64(n)*size) / 1e6 / longest, slices.Min(seconds) / longest, err
}

// writeFiles writes one file from each of the first desktops.
func (s *site) writeFiles(desks int, size int64) (speed, fairness float64, err error) {
	return s.rate(fmt.Sprint("write", desks), desks, size, func(i int) error {
		return workload.WriteFile(s.ctx, s.work(i, fmt.Sprint(i)), size)
	})
}

func (s *site) readFiles(desks int, size int64) (speed, fairness float64, err error) {
	return s.rate(fmt.Sprint("read", desks), desks, size, func(i int) error {
		return workload.ReadFile(s.ctx, s.work(i, fmt.Sprint(i)), size)
	})
}

func (s *site) oneClient(f figures) error {
	size := s.scaled(384)
	before, err := s.sum((*box).writtenBytes)
	if err != nil {
		return err
	}
	f["write1"], _, err = s.writeFiles(1, size)
	if err = cmp.Or(err, s.cool()); err != nil {
		return err
	}
	after, err := s.sum((*box).writtenBytes)
	if err != nil {
		return err
	}
	if s.parity() == 0 {
		f["diskbytes"] = float64(after-before) / float64(peerCopies*size)
	} else if f["diskspace"], err = s.diskSpacePerByte(); err != nil {
		return err
	}
	f["read1"], _, err = s.readFiles(1, size)
	return err
}

func (s *site) threeClients(f figures) (err error) {
	size := s.scaled(192)
	f["write3"], f["writefair"], err = s.writeFiles(siteDesks, size)
	if err = cmp.Or(err, s.cool()); err != nil {
		return err
	}
	f["read3"], f["readfair"], err = s.readFiles(siteDesks, size)
	return err
}

// writeStreams writes so many files at once on one mount.
func (s *site) writeStreams(f figures, streams int, size int64) (err error) {
	row := fmt.Sprint("write", streams)
	f[row], _, err = s.rate(row, streams, size, func(i int) error {
		return workload.WriteFile(s.ctx, s.work(0, fmt.Sprint(i)), size)
	})
	return err
}

func (s *site) eightWriters(f figures) error { return s.writeStreams(f, 8, s.scaled(24)) }

func (s *site) sixteenWriters(f figures) error { return s.writeStreams(f, 16, s.scaled(16)) }

// copyIn makes a local directory of files, and returns the MB/s at which transfer copies it.
func (s *site) copyIn(row string, files, size int64, transfer func(source string) error) (float64, error) {
	source, err := os.MkdirTemp(s.dir, "source")
	content := make([]byte, size)
	for i := int64(0); i < files && err == nil; i++ {
		_, _ = rand.Read(content) // it never fails
		err = os.WriteFile(filepath.Join(source, fmt.Sprint(i)), content, 0o644)
	}
	if err == nil {
		err = execute("sync", "--file-system", source)
	}
	if err != nil {
		return 0, err
	}
	speed, _, err := s.rate(row, 1, files*size, func(int) error { return transfer(source) })
	return speed, cmp.Or(err, os.RemoveAll(source))
}

// copyTree measures cp -r of 192 MiB in files of one size.
func (s *site) copyTree(f figures, row string, size int64) (err error) {
	f[row], err = s.copyIn(row, max(1, s.scaled(192)/size), size, func(source string) error {
		return cmp.Or(execute("cp", "-r", source, s.work(0, row)), durable.SyncDir(s.desks[0].mnt))
	})
	return err
}

func (s *site) copyPhotos(f figures) error { return s.copyTree(f, "photos", 3*mebi) }

// copySmallFiles reads the files back with tar. Like most programs, tar reads a file in small calls, so the kernel asks
// for it in several requests. A program that reads a whole file in one call would cause only one.
func (s *site) copySmallFiles(f figures) error {
	const size = 200 << 10
	if err := cmp.Or(s.copyTree(f, "small", size), s.cool()); err != nil {
		return err
	}
	files := max(1, s.scaled(192)/size)
	speed, _, err := s.rate("smallread", 1, files*size, func(int) error {
		// Into a pipe, because tar reads no file if its output is /dev/null.
		const archive = `set -o pipefail; test "$(tar -C "$1" -cf - small | wc -c)" -gt "$2"`
		return execute("bash", "-c", archive, "bash", s.work(0, ""), fmt.Sprint(files*size))
	})
	f["smallread"] = speed
	return err
}

func (s *site) copyThin(f figures) (err error) {
	f["dfscp"], err = s.copyIn("dfscp", 1, s.scaled(192), func(source string) error {
		_, err := s.dfs(s.desks[0], "cp", "-r", source, "dfs:/work/copy")
		return err
	})
	return err
}

func (s *site) syncBesideBulk(f figures) error {
	file, err := os.Create(s.work(1, "synced"))
	if err != nil {
		return err
	}
	defer s.profile("syncbeside")()
	bulk := make(chan error, 1)
	go func() { bulk <- workload.WriteFile(s.ctx, s.work(0, "bulk"), s.scaled(192)) }()
	start, block := time.Now(), make([]byte, 4096)
	for writes := 1; len(bulk) == 0 && err == nil; writes++ {
		began := time.Now()
		_, err = file.Write(block)
		err = cmp.Or(err, file.Sync())
		f["syncworst"] = max(f["syncworst"], time.Since(began).Seconds())
		f["syncbeside"] = float64(writes) / time.Since(start).Seconds()
	}
	f["bulkbeside"] = float64(s.scaled(192)) / 1e6 / time.Since(start).Seconds()
	return cmp.Or(<-bulk, err, file.Close())
}

// readEnds reads as a media library does when it looks for tags.
func (s *site) readEnds(f figures) error {
	const files, size, part, call = 10, 16 * mebi, 256 << 10, 8 << 10
	err := inParallel(files, func(i int) error { return workload.WriteFile(s.ctx, s.work(i%siteDesks, fmt.Sprint(i)), size) })
	if err = cmp.Or(err, s.cool()); err != nil {
		return err
	}
	before, err := s.desks[0].receivedBytes()
	for i := 0; i < files && err == nil; i++ {
		var file *os.File
		if file, err = os.Open(s.work(0, fmt.Sprint(i))); err != nil {
			return err
		}
		for done := int64(0); done < 2*part && err == nil; done += call {
			_, err = file.ReadAt(make([]byte, call), done+done/part*(size-2*part))
		}
		err = cmp.Or(err, file.Close())
	}
	time.Sleep(time.Second) // read-ahead that is still on its way counts too
	after, countErr := s.desks[0].receivedBytes()
	f["ends"] = float64(after-before) / mebi
	return cmp.Or(err, countErr)
}
