package seglog

import (
	"cmp"
	"io"
	"os"
	"path/filepath"

	"dfs/internal/base/errors"
)

// CheckEnd fails if the log in the host's directory dir may have had entries after all those that
// Fragments finds. Such a loss leaves no hole by which to notice it. CheckEnd neither writes nor locks.
func CheckEnd(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	highest := map[string]uint64{} // by prefix
	for _, file := range files {
		if prefix, seq, ok := parseName(file.Name()); ok {
			highest[prefix] = max(highest[prefix], seq)
		}
	}
	noted, isNoted := highest[newestPrefix]
	switch last := highest[segPrefix]; {
	case last < noted, last == 0 && !isNoted:
		return errors.New(errors.KindCorrupt, "the newest log segment in %s is missing", dir)
	case last == 0:
		return nil
	default:
		return checkSegmentEnd(filepath.Join(dir, segName(last)))
	}
}

// checkSegmentEnd fails unless the header can be read, and the place behind the last sound group.
func checkSegmentEnd(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	h, _, err := decodeHeader(path, readOrZeros(file, 0, headerBytes))
	if err != nil {
		return err
	}
	end := uint64(Block)
	for pos := end; pos < h.segBytes; {
		if g, meta := groupAt(file, &h, pos); meta != nil {
			end = pos + uint64(g.span())
			pos = end
		} else {
			pos += Block
		}
	}
	next := watchedReader{file: file}
	if end < h.segBytes {
		groupAt(&next, &h, end)
	}
	if next.err != nil {
		return errors.New(errors.KindCorrupt, "log segment %s cannot be read at offset %d: %w", path, end, next.err)
	}
	return nil
}

// watchedReader keeps the first error of a read.
type watchedReader struct {
	file io.ReaderAt
	err  error
}

func (r *watchedReader) ReadAt(p []byte, offset int64) (int, error) {
	n, err := r.file.ReadAt(p, offset)
	r.err = cmp.Or(r.err, err)
	return n, err
}
