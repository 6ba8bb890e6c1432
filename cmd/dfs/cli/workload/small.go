package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

const filesPerDirectory = 100

func smallFileRows() []Group {
	const unit = FilesPerSecond
	return []Group{{
		{Name: "create", Title: "create small files, 1 thread", Unit: unit, Run: createSmall(1)},
		{Name: "stat", Title: "stat the small files", Unit: unit, Cold: true, Needs: "create", Run: visitSmall(FileSet.stat)},
		{Name: "list", Title: "list and stat the small files", Unit: unit, Cold: true, Needs: "create", Run: listSmall},
		{Name: "readsmall", Title: "read the small files", Unit: unit, Cold: true, Needs: "create", Run: visitSmall(FileSet.read)},
		{Name: "readwarm", Title: "read the small files, warm", Unit: unit, Needs: "readsmall", Run: visitSmall(FileSet.read)},
		{Name: "rename", Title: "rename the small files", Unit: unit, Needs: "create", After: "readwarm", Run: renameSmall},
	}, {
		{Name: "create8", Title: "create small files, 8 threads", Unit: unit, Run: createSmall(8)},
	}, {
		{Name: "createsync", Title: "create small files, each with fsync", Unit: unit, Run: createSynced},
	}}
}

// FileSet is a number of files of 4 KiB below Dir, 100 to a directory.
type FileSet struct {
	Dir   string
	Count int
	Empty bool // the files have no contents
}

func (t *Trial) smallFiles() FileSet {
	return FileSet{Dir: filepath.Join(t.Dir, "small"), Count: t.Files}
}

func (s FileSet) directory(i int) string { return fmt.Sprintf("%s/d%04d", s.Dir, i/filesPerDirectory) }

func (s FileSet) path(i int) string { return fmt.Sprintf("%s/f%06d", s.directory(i), i) }

// Create makes the files. Each thread takes a contiguous range of them.
func (s FileSet) Create(ctx context.Context, threads int) error {
	return InParallel(threads, func(thread int) error {
		buf := make([]byte, BlockBytes)
		first, end := s.Count*thread/threads, s.Count*(thread+1)/threads
		for i := first; i < end; i++ {
			if i == first || i%filesPerDirectory == 0 {
				if err := os.MkdirAll(s.directory(i), 0o755); err != nil {
					return err
				}
			}
			if err := cmp.Or(s.create(i, buf, false), ctx.Err()); err != nil {
				return err
			}
		}
		return nil
	})
}

// CreateMixed makes the files like Create, but gives each directory one file in turn. A tree that grows for years
// is mixed like that.
func (s FileSet) CreateMixed(ctx context.Context) error {
	buf := make([]byte, BlockBytes)
	for turn := range filesPerDirectory {
		for i := turn; i < s.Count; i += filesPerDirectory {
			if turn == 0 {
				if err := os.MkdirAll(s.directory(i), 0o755); err != nil {
					return err
				}
			}
			if err := cmp.Or(s.create(i, buf, false), ctx.Err()); err != nil {
				return err
			}
		}
	}
	return nil
}

// List lists each directory, and checks the sizes of its files.
func (s FileSet) List(ctx context.Context) error {
	for first := 0; first < s.Count; first += filesPerDirectory {
		want := min(filesPerDirectory, s.Count-first)
		if err := cmp.Or(listDirectory(s.directory(first), want), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// Verify reads all files and checks their contents.
func (s FileSet) Verify(ctx context.Context) error { return s.visit(ctx, FileSet.read) }

func (s FileSet) create(i int, buf []byte, sync bool) error {
	return WithFile(s.path(i), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, func(f *os.File) error {
		if s.Empty {
			return nil
		}
		fill(buf, int64(i), 0)
		if _, err := f.Write(buf); err != nil || !sync {
			return err
		}
		return f.Sync()
	})
}

// visitor does something with file i. It may use buf, which is longer than a file.
type visitor func(s FileSet, i int, buf []byte) error

// visit goes through the directories in order, and through each one's files in a fixed random order. Programs that
// get their names from an index or a build graph follow neither the order of creation nor that of a listing.
func (s FileSet) visit(ctx context.Context, v visitor) error {
	buf, random := make([]byte, 2*BlockBytes), rand.New(rand.NewPCG(3, 3))
	for first := 0; first < s.Count; first += filesPerDirectory {
		for _, i := range random.Perm(min(filesPerDirectory, s.Count-first)) {
			if err := cmp.Or(v(s, first+i, buf), ctx.Err()); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s FileSet) stat(i int, _ []byte) error { return checkSize(s.path(i)) }

func checkSize(path string) error {
	info, err := os.Lstat(path)
	if err == nil && info.Size() != BlockBytes {
		return fmt.Errorf("%s has %d bytes, want %d", path, info.Size(), BlockBytes)
	}
	return err
}

func (s FileSet) read(i int, buf []byte) error {
	return WithFile(s.path(i), os.O_RDONLY, func(f *os.File) error {
		n, err := io.ReadFull(f, buf)
		if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, io.EOF) {
			return err
		}
		if n != BlockBytes {
			return fmt.Errorf("%s: read %d bytes, want %d", f.Name(), n, BlockBytes)
		}
		return Verify(f.Name(), buf[:n], int64(i), 0)
	})
}

// rename avoids os.Rename, which adds an lstat of the new name.
func (s FileSet) rename(i int, _ []byte) error {
	from := s.path(i)
	return uninterrupted("rename", from, func() error { return unix.Rename(from, from+".new") })
}

func createSmall(threads int) func(*Trial) (float64, error) {
	return func(t *Trial) (float64, error) {
		seconds, err := t.TimeDurable(func() error { return t.smallFiles().Create(t.Context, threads) })
		return float64(t.Files) / seconds, err
	}
}

func visitSmall(v visitor) func(*Trial) (float64, error) {
	return func(t *Trial) (float64, error) {
		seconds, err := t.Time(func() error { return t.smallFiles().visit(t.Context, v) })
		return float64(t.Files) / seconds, err
	}
}

func renameSmall(t *Trial) (float64, error) {
	seconds, err := t.TimeDurable(func() error { return t.smallFiles().visit(t.Context, FileSet.rename) })
	return float64(t.Files) / seconds, err
}

func listSmall(t *Trial) (float64, error) {
	seconds, err := t.Time(func() error { return t.smallFiles().List(t.Context) })
	return float64(t.Files) / seconds, err
}

func listDirectory(dir string, want int) error {
	return WithFile(dir, os.O_RDONLY|unix.O_DIRECTORY, func(f *os.File) error {
		names, err := f.Readdirnames(0)
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := checkSize(dir + "/" + name); err != nil {
				return err
			}
		}
		slices.Sort(names)
		if distinct := len(slices.Compact(names)); distinct != want {
			return fmt.Errorf("%s lists %d files, want %d", dir, distinct, want)
		}
		return nil
	})
}

func createSynced(t *Trial) (float64, error) {
	files, buf, created := t.smallFiles(), make([]byte, BlockBytes), 0
	seconds, err := t.TimeDurable(func() (err error) {
		created, err = t.Repeat(func(i int) error {
			if i%filesPerDirectory == 0 {
				if err := os.MkdirAll(files.directory(i), 0o755); err != nil {
					return err
				}
			}
			return files.create(i, buf, true)
		})
		return err
	})
	return float64(created) / seconds, err
}
