package coherence

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// racingBytes is the size of the file at the start. It lasts for racingStepsMax steps that shrink the file.
const (
	racingBytes    = 64 << 10
	racingStepsMax = 2000
)

// racingWriter holds what the writing mount opened before the sharing began.
type racingWriter struct {
	dir                   string
	fd, appending, direct int
	source                int // another file, to copy from
	mapping               []byte
	aligned               []byte // one block, for O_DIRECT
}

func (w *racingWriter) path(name string) string { return filepath.Join(w.dir, name) }

// racingChange is one way to change a file again and again.
type racingChange struct {
	name string
	// next turns s into the state after step i, and apply makes that step.
	next  func(s *fileState, i int)
	apply func(w *racingWriter, s fileState, i int) error
	// replaces: each step gives the name to another file, so open descriptors keep the first state.
	replaces       bool
	grows, shrinks bool
}

// fillOf is never 0, so that it differs from a hole.
func fillOf(i int) byte { return byte(1 + i%250) }

func (s fileState) data() []byte { return bytes.Repeat([]byte{s.fill}, int(s.to-s.from)) }

func growWithData(n int64) func(*fileState, int) {
	return func(s *fileState, i int) {
		s.from, s.to, s.fill = s.size, s.size+n, fillOf(i)
		s.size, s.probe = s.to, s.to-1
	}
}

func growWithHole(s *fileState, _ int) {
	s.size += 1000
	s.probe = s.size - 1
}

func overwrite(s *fileState, i int) { s.from, s.to, s.fill, s.probe = 100, 101, fillOf(i), 100 }

func rewrite(s *fileState, i int) {
	s.size = 5000 + int64(i)
	s.from, s.to, s.fill, s.probe = 0, s.size, fillOf(i), 100
}

func writeData(w *racingWriter, s fileState, _ int) error {
	return pwrite(w.fd, string(s.data()), s.from)
}

func setSize(w *racingWriter, s fileState, _ int) error { return unix.Ftruncate(w.fd, s.size) }

var racingChanges = []racingChange{
	{name: "extend by a block", grows: true, next: growWithData(4096), apply: writeData},
	{name: "extend within a block", grows: true, next: growWithData(64), apply: writeData},
	{name: "append", grows: true, next: growWithData(100), apply: func(w *racingWriter, s fileState, _ int) error {
		return pwrite(w.appending, string(s.data()), 0)
	}},
	{name: "extend with O_DIRECT", grows: true, next: growWithData(4096), apply: func(w *racingWriter, s fileState, _ int) error {
		copy(w.aligned, s.data())
		_, err := unix.Pwrite(w.direct, w.aligned, s.from)
		return err
	}},
	{name: "extend by copy_file_range", grows: true, next: growWithData(1000), apply: func(w *racingWriter, s fileState, _ int) error {
		if err := pwrite(w.source, string(s.data()), 0); err != nil {
			return err
		}
		_, err := unix.CopyFileRange(w.source, new(int64), w.fd, &s.from, int(s.to-s.from), 0)
		return err
	}},
	{name: "extend by ftruncate", grows: true, next: growWithHole, apply: setSize},
	{name: "extend by fallocate", grows: true, next: growWithHole, apply: func(w *racingWriter, s fileState, _ int) error {
		return unix.Fallocate(w.fd, 0, s.size-1000, 1000)
	}},
	{name: "shrink", shrinks: true, apply: setSize, next: func(s *fileState, _ int) {
		s.size -= racingBytes / racingStepsMax
		s.probe = s.size
	}},
	{
		name: "O_TRUNC and write", shrinks: true,
		next: func(s *fileState, i int) {
			if s.size = 0; i%2 == 0 {
				rewrite(s, i)
			}
		},
		apply: func(w *racingWriter, s fileState, i int) error {
			if s.size > 0 {
				return writeData(w, s, i)
			}
			return withFile(w.path("f"), unix.O_WRONLY|unix.O_TRUNC, func(int) error { return nil })
		},
	},
	{name: "overwrite", next: overwrite, apply: writeData},
	{name: "mapped store", next: overwrite, apply: func(w *racingWriter, s fileState, _ int) error {
		w.mapping[s.from] = s.fill
		return nil
	}},
	{
		name: "punch",
		next: func(s *fileState, i int) { s.from, s.to, s.fill, s.probe = int64(i), int64(i)+1, 0, int64(i) },
		apply: func(w *racingWriter, s fileState, _ int) error {
			return unix.Fallocate(w.fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, s.from, 1)
		},
	},
	{
		name:  "chmod",
		next:  func(s *fileState, i int) { s.mode = 0o600 + uint32(i/2%4*2) + uint32(i%2) },
		apply: func(w *racingWriter, s fileState, _ int) error { return unix.Fchmod(w.fd, s.mode) },
	},
	{
		name:  "chown",
		next:  func(s *fileState, i int) { s.uid = uint32(i) },
		apply: func(w *racingWriter, s fileState, _ int) error { return unix.Fchown(w.fd, int(s.uid), 0) },
	},
	{
		name: "utimes",
		next: func(s *fileState, i int) { s.mtime = int64(i) },
		apply: func(w *racingWriter, s fileState, _ int) error {
			return unix.Futimes(w.fd, []unix.Timeval{{Sec: s.mtime}, {Sec: s.mtime}})
		},
	},
	{
		name: "setxattr",
		next: func(s *fileState, i int) { s.xattr = fillOf(i) },
		apply: func(w *racingWriter, s fileState, _ int) error {
			return unix.Fsetxattr(w.fd, "user.a", []byte{s.xattr}, 0)
		},
	},
	{
		name: "link",
		next: func(s *fileState, _ int) { s.links, s.siblings = s.links+1, s.siblings+1 },
		apply: func(w *racingWriter, s fileState, _ int) error {
			return unix.Link(w.path("f"), w.path(sibling(s.siblings)))
		},
	},
	{
		name: "create and unlink",
		next: func(s *fileState, i int) { s.siblings = i % 2 },
		apply: func(w *racingWriter, s fileState, _ int) error {
			if s.siblings == 0 {
				return unix.Unlink(w.path(sibling(1)))
			}
			return os.WriteFile(w.path(sibling(1)), nil, 0o600)
		},
	},
	{name: "rename over", replaces: true, next: rewrite, apply: func(w *racingWriter, s fileState, _ int) error {
		if err := makeRacingFile(w.path("new"), s); err != nil {
			return err
		}
		return os.Rename(w.path("new"), w.path("f"))
	}},
	{
		name: "another symlink",
		next: func(s *fileState, i int) { s.linkTarget = i },
		apply: func(w *racingWriter, s fileState, _ int) error {
			if err := unix.Symlink(strconv.Itoa(s.linkTarget), w.path("new")); err != nil {
				return err
			}
			return os.Rename(w.path("new"), w.path("l"))
		},
	},
}

const siblingPrefix = "sibling"

func sibling(n int) string { return siblingPrefix + strconv.Itoa(n) }

func makeRacingFile(path string, s fileState) error {
	if err := os.WriteFile(path, s.data(), os.FileMode(s.mode)); err != nil {
		return err
	}
	return unix.Setxattr(path, "user.a", []byte{s.xattr}, 0)
}
