package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"dfs/bench/lab"
)

const (
	recorderDiskBytes = 200 * mebi
	recorderClipBytes = 2_000_000
	recorderFreeBytes = 3 * recorderClipBytes // what the recorder keeps free
	recorderClips     = 200                   // about twice what fits
	statfsCalls       = 2000
)

// benchRecorder measures statfs, and how many clips a camera recorder removes on a full cluster.
func benchRecorder(c config) (_ []result, err error) {
	disks := slices.Repeat([][]int64{{recorderDiskBytes}}, farmNodes)
	s, err := startSite(context.Background(), c, siteDFS{pool: true, storeSize: "16M"}, disks, lab.Limits{})
	defer func() { err = cmp.Or(err, s.stop()) }()
	if err != nil {
		return nil, err
	}
	local, err := s.lab.AddDisk(s.path(s.desks[0], "local"), recorderDiskBytes, lab.Limits{})
	if err != nil {
		return nil, err
	}
	took, dfsErr := timeStatfs(s.desks[0].mnt)
	tookLocally, localErr := timeStatfs(local.Dir)
	if err := cmp.Or(dfsErr, localErr); err != nil {
		return nil, err
	}
	removed, dfsErr := recordClips(s.desks[0].mnt)
	removedLocally, localErr := recordClips(local.Dir)
	return []result{
		{"space: statfs with a pool", took.String(), "ext4: " + tookLocally.String(), "none", true},
		{"space: the most clips that a recorder removes for one new clip", fmt.Sprint(removed),
			fmt.Sprint("ext4: ", removedLocally), "at most one more", removed <= removedLocally+1},
	}, cmp.Or(dfsErr, localErr)
}

func timeStatfs(dir string) (time.Duration, error) {
	times := make([]time.Duration, statfsCalls)
	for i := range times {
		start := time.Now()
		if _, err := freeBytes(dir); err != nil {
			return 0, err
		}
		times[i] = time.Since(start)
	}
	return median(times), nil
}

// recordClips removes the oldest clips until statfs shows room, before each new one. It returns the most removals in a row.
func recordClips(dir string) (most int, _ error) {
	clip := slices.Repeat([]byte{1}, recorderClipBytes)
	var paths []string
	for i := range recorderClips {
		removed, err := removeUntilRoom(dir, paths)
		if err != nil {
			return 0, err
		}
		most = max(most, removed)
		path := filepath.Join(dir, fmt.Sprint("clip", i))
		if err := os.WriteFile(path, clip, 0o644); err != nil {
			return 0, err
		}
		paths = append(paths[removed:], path)
	}
	return most, nil
}

func removeUntilRoom(dir string, paths []string) (removed int, _ error) {
	for i, path := range paths {
		if free, err := freeBytes(dir); err != nil || free >= recorderFreeBytes {
			return i, err
		}
		if err := os.Remove(path); err != nil {
			return i, err
		}
	}
	return len(paths), nil
}
