// Package fragment reads the entries that package seglog has located in a damaged log. It never writes.
package fragment

import (
	"maps"
	"os"
	"slices"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
)

// Place says where an entry's bytes are, and how to check them.
type Place struct {
	Path           string
	Offset, Length uint32
	Seed, Checksum uint32
}

// Fragment holds entries that were all in the log at the same time. It may have holes.
type Fragment map[uint64]Place

// Truncate forgets the entries from index on.
func (f Fragment) Truncate(index uint64) {
	maps.DeleteFunc(f, func(i uint64, _ Place) bool { return i >= index })
}

// Indexes lists the entries in ascending order, including those whose bytes are damaged.
func (f Fragment) Indexes() []uint64 { return slices.Sorted(maps.Keys(f)) }

// Get returns the checked bytes of a listed entry.
func (f Fragment) Get(index uint64) ([]byte, error) {
	place := f[index]
	file, err := os.Open(place.Path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data := make([]byte, place.Length)
	if _, err := file.ReadAt(data, int64(place.Offset)); err != nil {
		return nil, errors.New(errors.KindCorrupt, "entry %d in %s cannot be read: %w", index, place.Path, err)
	}
	if crc.Update(place.Seed, data) != place.Checksum {
		return nil, errors.New(errors.KindCorrupt, "entry %d in %s does not fit its checksum", index, place.Path)
	}
	return data, nil
}
