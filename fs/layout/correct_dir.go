package layout

import (
	"bytes"
	"maps"
	"slices"
)

// blockMap is Blocks in memory.
type blockMap map[uint64][]byte

func (m blockMap) Put(block uint64, data []byte) { m[block] = data }
func (m blockMap) Free(block uint64)             { delete(m, block) }

func (m blockMap) Get(block uint64) ([]byte, error) {
	if data := m[block]; data != nil {
		return data, nil
	}
	return zeroBlock[:], nil
}

// directory rebuilds a directory from the entries in its inode and in all its blocks, whether or not a chain leads to
// them. Sound buckets stay as they are, and sound entries keep their cookies.
func (c *inodeCorrection) directory() (err error) {
	if c.Ino == RootIno || c.Parent == 0 || c.Parent > MaxIno {
		c.Parent = RootIno
	}
	stored := blockMap{}
	for block := range slices.Concat(c.data(), c.disk.Present.Within(OverflowBase, XattrBase)).All {
		if stored[block], err = c.disk.Read(block); err != nil {
			return err
		}
	}
	entries := OpenDir(c.Inode, stored).searchEntries(c.body, stored)
	body, buckets := bytes.Join(entries, nil), c.bucketCount()
	c.Dir = DirHeader{Seed: c.Dir.Seed, Entries: uint64(len(entries)), LiveBytes: uint64(len(body))}
	inline := len(stored) == 0
	c.setFlag(FlagInline, inline)
	if inline {
		c.Inline = body
	} else {
		c.Dir.Buckets = buckets
		c.fillBuckets(entries, stored)
	}
	c.Size = dirSize(c.Dir)
	if len(entries) > 0 {
		c.setUnlinked(false)
	}
	return nil
}

// bucketCount believes the header if the size confirms it, and at least half of those buckets are present. Any number
// gives a valid directory, but with the right one no sound entry has to move.
func (c *inodeCorrection) bucketCount() uint64 {
	present := c.data().Count()
	if c.Size == dirSize(c.Dir) && c.Dir.Buckets > 0 && c.Dir.Buckets <= 2*present {
		return c.Dir.Buckets
	}
	return max(1, present)
}

// fillBuckets writes each bucket anew that is damaged or lacks one of its entries.
func (c *inodeCorrection) fillBuckets(entries [][]byte, stored blockMap) {
	h := &c.Dir
	byBucket := make([][][]byte, h.Buckets)
	for _, e := range entries {
		bucket := bucketOf(entryView(e).position(), h.Buckets)
		byBucket[bucket] = append(byBucket[bucket], e)
	}
	for bucket := range h.Buckets {
		overflows, sound := soundChain(*c.Inode, stored, bucket, len(byBucket[bucket]))
		if !sound {
			continue
		}
		c.kept[bucket] = true
		for _, block := range overflows {
			c.kept[block] = true
			h.Overflows++
			h.NextOverflow = max(h.NextOverflow, block-OverflowBase+1)
		}
	}
	d := OpenDir(c.Inode, blockMap(c.put))
	for bucket := range h.Buckets {
		if !c.kept[bucket] {
			d.rewrite(bucket, byBucket[bucket], nil)
		}
	}
	for block := range c.put {
		c.kept[block] = true
	}
}

// soundChain reports whether a stored bucket passes the check and has so many entries, and returns its overflow blocks.
func soundChain(in Inode, stored blockMap, bucket uint64, entries int) (overflows []uint64, sound bool) {
	in.Dir.NextOverflow = XattrBase - OverflowBase // the header is derived from the chains
	sound = true
	check := dirCheck{d: OpenDir(&in, stored), report: func(string) { sound = false }, yield: func(Entry) {},
		over: map[uint64]bool{}}
	err := check.bucket(bucket)
	return slices.Collect(maps.Keys(check.over)), sound && err == nil && check.entries == uint64(entries)
}
