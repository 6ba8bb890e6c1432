package main

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"dfs/cmd/dfs/cli/workload"
)

// encryptionLayouts are those of -boxes encryption. Each has a new site for each of its turns.
var encryptionLayouts = []string{"unencrypted-3", "encrypted-3"}

const (
	encryptionTurns = 3
	encryptionLoads = "one,powercut"
)

// nodeDirs returns the store and the pool disk of a box that has both on its one disk.
func (b *box) nodeDirs() []string {
	return []string{filepath.Join(b.disks[0].Dir, "store"), filepath.Join(b.disks[0].Dir, "pool")}
}

// readAfterPowerCut cuts the power of all boxes, and starts two of them. It measures from the start of the second until
// a client has read a file of the pool.
func (s *site) readAfterPowerCut(f figures) error {
	const (
		size      = 4 * mebi
		headStart = 3 * time.Second // of the first box
	)
	if err := cmp.Or(workload.WriteFile(s.ctx, s.work(0, "file"), size), s.cool()); err != nil {
		return err
	}
	if status, err := s.poolStatus(); status.UsedBytes < size {
		return cmp.Or(err, fmt.Errorf("the pool has only %d bytes of the file", status.UsedBytes))
	}
	s.unmount()
	if err := inParallel(len(s.boxes), func(i int) error { return s.boxes[i].loseMemory() }); err != nil {
		return err
	}
	if err := s.powerOn(s.boxes[0]); err != nil {
		return err
	}
	time.Sleep(headStart)
	start := time.Now()
	if err := s.powerOn(s.boxes[1]); err != nil {
		return err
	}
	err := await(func() error {
		_, err := s.dfs(s.desks[0], "cp", "dfs:/work/file", s.path(s.desks[0], "copy"))
		return err
	})
	f["powercut"] = time.Since(start).Seconds()
	return err
}

// loseMemory is cutPower that also takes the unsynced writes and the keys from the box's disk.
func (b *box) loseMemory() error {
	disk := b.disks[0]
	if err := cmp.Or(disk.Fail(), b.cutPower(), disk.Remount()); err != nil {
		return err
	}
	if slices.ContainsFunc(b.nodeDirs(), isUnlocked) {
		return fmt.Errorf("%s is still unlocked after a power cut", b.name)
	}
	return nil
}

func (s *site) powerOn(b *box) error { return cmp.Or(b.Plug(), s.spawnDFS(b, "server")) }

// awaitEncryption keeps a figure of unencrypted boxes from passing for an encrypted one.
func (s *site) awaitEncryption() (err error) {
	for _, b := range s.boxes {
		err = cmp.Or(err, awaitEncrypted(b.nodeDirs()...))
	}
	return err
}
