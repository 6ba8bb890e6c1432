package contents

import "dfs/wal"

// Cleared returns the spans of f that the operation frees or fills with zeros. The cache has no trace of either.
func (c *Changes) Cleared(f *File) (cleared []wal.Span) {
	for _, spans := range [...][]wal.Span{c.trims, c.zeros} {
		for _, s := range spans {
			if s.VDisk == f.ino {
				cleared = append(cleared, s)
			}
		}
	}
	return cleared
}
