package seglog

import (
	"io"
	"os"
	"path/filepath"

	"dfs/internal/base/errors"
	"dfs/wal/internal/fragment"
)

// Fragments locates all entries in the host's directory dir, also behind damage. It neither
// writes nor locks.
//
// A new fragment begins wherever the chain of segments or of adjacent groups is broken, because the lost part may have
// replaced the entries before it. So a fragment may hold entries that a truncation has removed.
func Fragments(dir string) ([]fragment.Fragment, error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	finder := fragmentFinder{ending: map[uint64]fragment.Fragment{}}
	for _, file := range files {
		if prefix, seq, ok := parseName(file.Name()); ok && prefix == segPrefix {
			err := finder.scanSegment(filepath.Join(dir, file.Name()), seq)
			if err != nil && !os.IsNotExist(err) { // an open log removes the segments behind a cut
				return nil, err
			}
		}
	}
	return finder.all, nil
}

// fragmentFinder scans segments in ascending order.
type fragmentFinder struct {
	all    []fragment.Fragment
	ending map[uint64]fragment.Fragment // by the number of a segment: the fragment in which it ends
}

func (f *fragmentFinder) begin() fragment.Fragment {
	f.all = append(f.all, fragment.Fragment{})
	return f.all[len(f.all)-1]
}

func (f *fragmentFinder) scanSegment(path string, seq uint64) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	h, err := headerOrGuess(file, seq)
	if err != nil {
		return err
	}
	current := f.ending[h.prevSeq]
	if current == nil {
		current = f.begin()
	}
	current.Truncate(h.first)
	var previous *groupHead // nil after a hole
	for pos := uint64(Block); pos < h.segBytes; {
		g, meta := groupAt(file, &h, pos)
		if meta == nil {
			previous = nil
			pos += Block
			continue
		}
		if previous != nil && g.chain != previous.crc {
			current = f.begin()
		}
		offset := uint32(pos) + uint32(g.metaBytes())
		for i := range uint64(g.count) {
			row := meta[groupHeadBytes+i*tableEntry:]
			current[g.first+i] = fragment.Place{Path: path, Offset: offset, Length: le.Uint32(row),
				Seed: entrySeed(h.salt, g.first+i), Checksum: le.Uint32(row[4:])}
			offset += le.Uint32(row)
		}
		previous = &g
		pos += uint64(g.span())
	}
	f.ending[seq] = current
	return nil
}

// headerOrGuess reads the header of segment seq. In place of a lost one it returns the file's size and the salt of the
// first group. Those may be of the file's previous use, so the guess names no segment before it.
func headerOrGuess(file *os.File, seq uint64) (header, error) {
	h, _, err := decodeHeader(file.Name(), readOrZeros(file, 0, headerBytes))
	if isOwn := err == nil && h.seq == seq; isOwn || errors.Is(err, errors.KindTooNew) {
		return h, err
	}
	info, err := file.Stat()
	if err != nil {
		return header{}, err
	}
	firstGroup := readOrZeros(file, Block, groupHeadBytes)
	return header{salt: le.Uint64(firstGroup[8:]), segBytes: uint64(min(info.Size(), segmentBytesLimit))}, nil
}

// groupAt returns the head and the table of the group at pos. The table is nil unless both are sound.
func groupAt(file io.ReaderAt, h *header, pos uint64) (groupHead, []byte) {
	g, ok := parseGroup(readOrZeros(file, int64(pos), groupHeadBytes), h.salt, pos, h.segBytes)
	if !ok {
		return g, nil
	}
	if meta := readOrZeros(file, int64(pos), g.metaBytes()); checkGroup(&g, meta) {
		return g, meta
	}
	return g, nil
}

// readOrZeros leaves a bad sector or a short file to the checksums.
func readOrZeros(file io.ReaderAt, offset, length int64) []byte {
	b := make([]byte, length)
	_, _ = file.ReadAt(b, offset)
	return b
}
