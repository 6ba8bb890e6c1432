package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

const (
	undoPhotos, undoPhotoBytes = 10_000, 256 << 10
	undoSpeedupMin             = 20
	undoWrittenMax             = 0.01 // of the tree
	undoFiles, undoChanged     = 100_000, 10
)

// benchUndo restores a removed tree of photos, beside cp -a from the same snapshot.
func benchUndo(c config) (_ []result, err error) {
	s := &dfsSystem{c: c, pool: true}
	dir := filepath.Join(c.dir, "undo")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	defer func() { err = cmp.Or(err, s.stop()) }()
	if err := s.start(dir); err != nil {
		return nil, err
	}
	root, err := s.mount(0)
	if err != nil {
		return nil, err
	}
	photos := undoPhotos / int(c.shrink)
	album := source{farm: s.farm, root: filepath.Join(root, "album")}
	if err := album.fill(photos, undoPhotoBytes); err != nil {
		return nil, err
	}
	if err := album.awaitPool(); err != nil {
		return nil, err
	}
	if err := album.operate("snapshot", "create", "night"); err != nil {
		return nil, err
	}
	var d duel
	var written int64
	for range c.rounds {
		ours, grown, err := album.timeReturn(exec.Command(c.dfs, album.operatorArgs("snapshot", "restore", "night", "/album")...))
		if err != nil {
			return nil, err
		}
		copyBack := exec.Command("sh", "-c", `cp -a "$0/.dfs/snapshots/night/album" "$0" && sync "$0"`, root)
		theirs, _, err := album.timeReturn(copyBack)
		if err != nil {
			return nil, err
		}
		d.add(ours, theirs)
		written = max(written, grown)
	}
	treeBytes := float64(photos * undoPhotoBytes)
	return []result{d.row(fmt.Sprintf("restoring %d removed photos of 256 KiB", photos), "cp -a", undoSpeedupMin), {
		name: "what that adds to the pool disks", value: fmt.Sprintf("%.1f MiB", float64(written)/mebi),
		against: fmt.Sprintf("the tree: %.0f MiB", treeBytes/mebi),
		bound:   "under 1%", met: float64(written) < undoWrittenMax*treeBytes,
	}}, nil
}

func (f *farm) operate(args ...string) error { return execute(f.c.dfs, f.operatorArgs(args...)...) }

func (f *farm) awaitPool() error { return f.operate("pool", "status", "--wait-idle", "--wait", "10m") }

// timeReturn removes the tree, and runs a command that brings it back. It also returns how much the pool disks grow.
func (s source) timeReturn(cmd *exec.Cmd) (took time.Duration, grownBytes int64, _ error) {
	if err := os.RemoveAll(s.root); err != nil {
		return 0, 0, err
	}
	if err := cmp.Or(s.dropCaches(), s.awaitPool()); err != nil {
		return 0, 0, err
	}
	before, beforeErr := s.poolDiskBytes()
	run, err := watchCommand(cmd)
	settleErr := s.awaitPool()
	after, afterErr := s.poolDiskBytes()
	return run.took, after - before, cmp.Or(beforeErr, err, settleErr, afterErr)
}

// poolDiskBytes sums the files on the disks of dfsSystem.startPool. A slot is written once, so each write adds to it.
func (f *farm) poolDiskBytes() (total int64, _ error) {
	disks, err := filepath.Glob(filepath.Join(f.dir, "disk*"))
	for _, disk := range disks {
		err = cmp.Or(err, filepath.WalkDir(disk, func(path string, _ fs.DirEntry, err error) error {
			var stat syscall.Stat_t
			if err == nil && syscall.Lstat(path, &stat) == nil { // a file may be erased meanwhile
				total += stat.Blocks * 512
			}
			return err
		}))
	}
	return total, err
}

// benchUndoFew restores a few changed files of a large tree, beside find on a new mount.
func benchUndoFew(c config) ([]result, error) {
	var rows []result
	const fileBytes = 1 << 10
	files := undoFiles / int(c.shrink)
	err := withSource(c, "undofew", func(s source) error {
		if err := s.fill(files, fileBytes); err != nil {
			return err
		}
		if err := s.operate("snapshot", "create", "night"); err != nil {
			return err
		}
		var d duel
		random := rand.New(rand.NewPCG(1, 1))
		for range c.rounds {
			if err := cmp.Or(s.write(random.Perm(files)[:undoChanged], fileBytes), s.dropCaches()); err != nil {
				return err
			}
			ours, err := watchCommand(exec.Command(c.dfs, s.operatorArgs("snapshot", "restore", "night", "/")...))
			theirs, peerErr := watchCommand(exec.Command("find", s.root))
			if err := cmp.Or(err, peerErr); err != nil {
				return err
			}
			d.add(ours.took, theirs.took)
		}
		rows = append(rows, d.row(fmt.Sprintf("restoring %d changed files among %d", undoChanged, files), "find on a cold mount", 1))
		return nil
	})
	return rows, err
}
