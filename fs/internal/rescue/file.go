package rescue

import (
	"bytes"
	"cmp"
	"slices"

	"dfs/fs/internal/blockcache"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/wal"
)

const (
	blockSize = layout.BlockSize
	// fileBytes and partBytes are about what a file and each of its parts take in memory, without data.
	fileBytes, partBytes = 1024, 64
)

// file is a lost file as its writer last saw it. What no part covers is a hole.
type file struct {
	in     *layout.Inode
	path   *place
	parts  []part // in ascending order
	xattrs map[string][]byte
	loss   *loss
	bytes  int64  // of memory
	writer User   // whose folder gets the copy
	moves  []Move // of a note

	isSuspect bool  // see Ended
	pageBytes int64 // the share of bytes that the pages of a mapping have brought

	links    []Entry   // the names that it may have lost
	versions []version // that the cluster may have, oldest first
	// complete is the index of the first version that has all of the contents. It is 0 if only names were lost.
	complete int

	progress
	source source
}

// part is a span of a file, and its bytes. Without them, it belongs to the durable part.
type part struct {
	span
	data    []byte
	isDirty bool
}

// copyOut is newFile for a log that may still be sending. It returns nil if the file needs no rescue any more.
//
// A block may leave the cache as soon as its generation is durable, and newFile would take that gap for a hole. So the
// copy counts only if none of the file's steps has become durable meanwhile. Each further try has fewer steps.
func copyOut(h *history, cache *blockcache.Cache, durable func() wal.Gen, spareBytes *int64) *file {
	for {
		gen := durable()
		h.forget(gen)
		if !h.needsRescue() {
			return nil
		}
		spareLeft := *spareBytes
		f := newFile(h, cache, gen, &spareLeft)
		if h.steps[0].gen > durable() {
			*spareBytes = spareLeft
			return f
		}
	}
}

// newFile copies the file's dirty blocks out of the cache. It also takes clean ones, as far as spareBytes allows: they
// are safe from other mounts' changes.
func newFile(h *history, cache *blockcache.Cache, durable wal.Gen, spareBytes *int64) *file {
	in := h.in
	f := &file{in: &in, versions: []version{h.steps[0].before}}
	var cleared []span
	for _, s := range h.steps {
		if s.modifies {
			f.complete = len(f.versions)
		}
		f.versions = append(f.versions, s.after)
		cleared = append(cleared, s.cleared...)
	}
	for _, l := range h.links {
		f.links = append(f.links, l.Entry)
	}
	attributes := cachedBlocks{}
	cache.Each(f.in.Ino, func(block uint64, data []byte, gen wal.Gen) {
		off, isDirty := block*blockSize, gen > durable
		switch {
		case block >= layout.XattrBase && block < layout.XattrEnd:
			attributes[block] = bytes.Clone(data)
		case block >= layout.DataBlocksMax || off >= f.in.Size:
		case isDirty || *spareBytes >= blockSize:
			end := min(off+blockSize, f.in.Size)
			f.parts = append(f.parts, part{span{off, end}, bytes.Clone(data[:end-off]), isDirty})
			if !isDirty {
				*spareBytes -= blockSize
			}
		}
	})
	f.addRest(cleared, attributes)
	return f
}

// addRest adds what the inode has, and the durable part. It counts the file's memory.
func (f *file) addRest(cleared []span, attributes cachedBlocks) {
	if f.in.Flags&layout.FlagInline == 0 {
		f.addDurableParts(cleared)
	} else {
		f.parts = []part{{span{0, f.in.Size}, append([]byte{}, f.in.Inline...), true}}
	}
	f.takeXattrs(attributes)
	f.bytes += fileBytes + int64(len(f.in.Inline))
	for _, p := range f.parts {
		f.bytes += partBytes + int64(len(p.data))
	}
}

// addDurableParts adds what was in the file before the lost changes, and is neither cleared nor in memory.
func (f *file) addDurableParts(cleared []span) {
	known := cleared
	for _, p := range f.parts {
		known = append(known, p.span)
	}
	end := min(f.in.Size, f.versions[0].size)
	known = append(known, span{end, end})
	slices.SortFunc(known, func(a, b span) int { return cmp.Compare(a.off, b.off) })
	at := uint64(0)
	for _, s := range known {
		if gap := (span{at, min(s.off, end)}); gap.off < gap.end {
			f.parts = append(f.parts, part{span: gap})
		}
		at = max(at, s.end)
	}
	slices.SortFunc(f.parts, func(a, b part) int { return cmp.Compare(a.off, b.off) })
}

// takeXattrs keeps the values that are in memory. File capabilities go with the set-id bits.
func (f *file) takeXattrs(blocks cachedBlocks) {
	for _, name := range f.in.XattrNames() {
		value, err := f.in.XattrGet(blocks, name)
		if err != nil || name == "security.capability" {
			continue
		}
		if f.xattrs == nil {
			f.xattrs = map[string][]byte{}
		}
		f.xattrs[name] = value
		f.bytes += int64(2*len(name) + len(value))
	}
}

// cachedBlocks is a layout.Blocks for reading.
type cachedBlocks map[uint64][]byte

func (b cachedBlocks) Get(block uint64) ([]byte, error) {
	if data, ok := b[block]; ok {
		return data, nil
	}
	return nil, errors.Of(errors.KindNoAttr)
}

func (b cachedBlocks) Put(block uint64, data []byte) { b[block] = data }
func (b cachedBlocks) Free(block uint64)             { delete(b, block) }
