package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	photoHeadBytes = 64 << 10
	photoRest      = time.Minute

	farSaves        = 5
	nearCreates     = 11
	nearCreatePause = 100 * time.Millisecond
)

// listAfterMounting adds a listing of the root to the sample of the mounting.
func (r *farRound) listAfterMounting() error {
	mounting := r.sample
	err := r.count(func() error {
		names, err := exec.CommandContext(r.ctx, "ls", r.far.mnt).Output()
		if err == nil && !slices.Contains(strings.Fields(string(names)), r.folder) {
			return fmt.Errorf("ls printed %q, without %s", names, r.folder)
		}
		return err
	})
	r.sample.began = mounting.began
	r.sample.took += mounting.took
	r.sample.linkBytes += mounting.linkBytes
	return err
}

func (r *farRound) readDeep() error {
	return r.timed(func() error { return readVerified(r.file(deepFile), noteBytes) })
}

func (r *farRound) listOld() error     { return r.list(oldFiles()) }
func (r *farRound) listSources() error { return r.list(r.sources()) }

func (r *farRound) list(tree fs.FS) error {
	folders, files, err := treeNames(tree)
	// A folder has its entry, a blank line, a heading and a total. The root has only the last two.
	lines := len(files) + 4*len(folders) + 2
	return cmp.Or(err, r.timedProgram(farProgram{args: []string{"ls", "-lR", r.file("")}, lines: lines}))
}

func (r *farRound) grep() error {
	_, files, err := treeNames(r.sources())
	return cmp.Or(err, r.timedProgram(farProgram{args: []string{"grep", "-rc", "the", r.file("")}, lines: len(files)}))
}

func (r *farRound) gitStatus() error {
	args := []string{"git", "--no-optional-locks", "-C", r.file(""), "status", "--porcelain", "--branch"}
	return r.timedProgram(farProgram{args: args, lines: 1})
}

func (r *farRound) unpack() error {
	archive := filepath.Join(r.dir, "sources.tar")
	if err := execute("tar", "-cf", archive, "--sort=name", "-C", r.c.tree, "."); err != nil {
		return err
	}
	return r.changeSources("tar", "-xvf", archive, "--no-same-owner", "--no-same-permissions", "-C", r.file(""))
}

func (r *farRound) remove() error { return r.changeSources("rm", "-rfv", r.file("")) }

// changeSources times a program that prints each name of the source tree, and of its root.
func (r *farRound) changeSources(args ...string) error {
	folders, files, err := treeNames(r.sources())
	return cmp.Or(err, r.timedProgram(farProgram{args: args, lines: len(folders) + len(files) + 1, needsSync: true}))
}

// browse lists the folder, as a person does before opening a file in it.
func (r *farRound) browse() error { return execute("ls", "-l", r.file("")) }

// readStart reads the start of a file in large calls, and compares it.
func readStart(path string, want []byte) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	buffer := make([]byte, min(len(want), largestCallBytes))
	for part := range slices.Chunk(want, len(buffer)) {
		got := buffer[:len(part)]
		if _, err := io.ReadFull(f, got); err != nil {
			return fmt.Errorf("reading %s: %w", path, err)
		}
		if !bytes.Equal(got, part) {
			return fmt.Errorf("%s does not hold what was written", path)
		}
	}
	return nil
}

func (r *farRound) readFirstHead() error { return r.readAlbum(1, photoHeadBytes) }
func (r *farRound) readHeads() error     { return r.readAlbum(farPhotos, photoHeadBytes) }
func (r *farRound) readPhotos() error    { return r.readAlbum(farPhotos, farPhotoBytes) }

func (r *farRound) readAlbum(photos int, size int64) error {
	var want [][]byte
	for i := range photos {
		want = append(want, contentOf(farPhoto(i), size))
	}
	read := func(i int) error { return readStart(r.file(farPhoto(i)), want[i]) }
	return cmp.Or(r.browse(), r.timedEach(photos, 0, read))
}

func (r *farRound) readHeadAfterRest() error {
	if err := r.readAlbum(farPhotos-1, photoHeadBytes); err != nil {
		return err
	}
	select {
	case <-time.After(photoRest / time.Duration(r.c.shrink)):
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
	last := r.file(farPhoto(farPhotos - 1))
	want := contentOf(last, photoHeadBytes)
	return r.timed(func() error { return readStart(last, want) })
}

func readFilm(size int64) func(*farRound) error {
	return func(r *farRound) error { return r.moveFilm(size, readStart) }
}

func writeFilm(size int64) func(*farRound) error {
	write := func(path string, data []byte) error { return writeData(path, data, largestCallBytes) }
	return func(r *farRound) error {
		if err := cmp.Or(r.moveFilm(size, write), r.software.mount(r.site, r.near)); err != nil {
			return err
		}
		return readVerified(filepath.Join(r.near.mnt, r.folder, "film"), size)
	}
}

func (r *farRound) moveFilm(size int64, move func(path string, data []byte) error) error {
	data := contentOf("film", size)
	err := cmp.Or(r.browse(), r.timed(func() error { return move(r.file("film"), data) }))
	r.sample.fileBytes = size
	return err
}

func (r *farRound) insert() error {
	args := []string{"sqlite3", r.file("db"), "INSERT INTO t VALUES(2) RETURNING x"}
	return cmp.Or(r.browse(), r.timedProgram(farProgram{args: args, lines: 1}))
}

func (r *farRound) selectCached() error {
	args := []string{"sqlite3", r.file("db"), "SELECT x FROM t"}
	return cmp.Or(execute(args[0], args[1:]...), r.timedProgram(farProgram{args: args, lines: 1}))
}

func (r *farRound) save() error {
	return r.timedEach(farSaves, 0, func(int) error {
		return cmp.Or(writeSynced(r.file("note.new"), noteBytes), os.Rename(r.file("note.new"), r.file("note")))
	})
}

// createFromBoth times the near mount's creates in a folder that the far mount fills as fast as it can.
func (r *farRound) createFromBoth() error {
	note := contentOf("note", noteBytes)
	if err := cmp.Or(r.software.mount(r.site, r.near), os.WriteFile(r.file("first"), note, 0o644)); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(r.ctx)
	var filling errgroup.Group
	created, start := 0, time.Now()
	filling.Go(func() (err error) {
		for ; ctx.Err() == nil && err == nil; created++ {
			err = os.WriteFile(r.file(fmt.Sprint("far", created)), note, 0o644)
		}
		return err
	})
	err := r.timedEach(nearCreates, nearCreatePause, func(i int) error {
		return os.WriteFile(filepath.Join(r.near.mnt, r.folder, fmt.Sprint("near", i)), nil, 0o644)
	})
	stop()
	err = cmp.Or(err, filling.Wait())
	r.sample.farPerSecond = float64(created) / time.Since(start).Seconds()
	return err
}
