package rescue

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"dfs/fs/layout"
	"dfs/internal/base/loglimit"
)

// Only the kernel has the dirty pages of a mapping, so no Journal knows them. They come one write-back at a time, after
// the session has ended. The Rescuer collects them, and then lays them over the file that the Journal has left, or over
// the cluster's. The result is a waiting file like any other.

// Mapped is a file as the user of a mapping last saw it.
type Mapped struct {
	in   *layout.Inode
	path *place
	at   time.Time
}

// NewMapped describes a file at some time. in is never changed again.
func NewMapped(in *layout.Inode, entryOf func(ino uint64) (Entry, bool), at time.Time) *Mapped {
	return &Mapped{in: in, path: newPlaces(entryOf).of(in.Ino), at: at}
}

// Pages is a write-back that the file has not taken.
type Pages struct {
	File *Mapped
	By   User
	Off  uint64 // a multiple of the block size
	Data []byte
	// Number orders the write-backs of a page. A deferred one may fail after a later one.
	Number uint64
}

// pageSet is the collected pages of one file.
type pageSet struct {
	*Mapped
	by          User
	blocks      map[uint64]page // by offset
	hasOverflow bool            // some found no room
}

// page is one block of Pages.
type page struct {
	data   []byte
	number uint64
}

// pageSets has a pageSet for each inode number.
type pageSets map[uint64]*pageSet

func (sets pageSets) of(p Pages) *pageSet {
	in := p.File.in
	if sets[in.Ino] == nil {
		sets[in.Ino] = &pageSet{Mapped: p.File, by: p.By.orOwner(in), blocks: map[uint64]page{}}
	}
	return sets[in.Ino]
}

// add returns by how many bytes the set has grown.
func (s *pageSet) add(p Pages) (added int64) {
	for block := range slices.Chunk(p.Data, blockSize) {
		if old := s.blocks[p.Off]; old.number <= p.Number {
			added += int64(len(block) - len(old.data))
			s.blocks[p.Off] = page{bytes.Clone(block), p.Number}
		}
		p.Off += blockSize
	}
	return added
}

// with returns a copy of the sets that has these pages too.
func (sets pageSets) with(more []Pages) pageSets {
	all := pageSets{}
	for ino, s := range sets {
		clone := *s
		clone.blocks = maps.Clone(s.blocks)
		all[ino] = &clone
	}
	for _, p := range more {
		all.of(p).add(p)
	}
	return all
}

// sorted returns the sets that have pages, by inode number.
func (sets pageSets) sorted() (list []*pageSet) {
	for _, ino := range slices.Sorted(maps.Keys(sets)) {
		if len(sets[ino].blocks) > 0 {
			list = append(list, sets[ino])
		}
	}
	return list
}

// AddPages keeps a copy of p for the next Run, unless the file has no name or the pages take HeldBytesMax already.
func (r *Rescuer) AddPages(p Pages) {
	if p.File.in.Nlink == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writeBacks++
	select {
	case r.hasPages <- struct{}{}:
	default:
	}
	s, ctx := r.pages.of(p), loglimit.Exempt(context.Background())
	if r.pageBytes+int64(len(p.Data)) > r.HeldBytesMax {
		if !s.hasOverflow {
			r.log.ErrorContext(ctx, "stores through a mapping are lost, because too many wait for their rescue", "file", s.path.String())
		}
		s.hasOverflow = true
		return
	}
	if len(s.blocks) == 0 {
		r.log.WarnContext(ctx, "stores through a mapping could not be applied; the file will be rescued", "file", s.path.String())
	}
	r.pageBytes += s.add(p)
}

// WriteBacks counts the calls of AddPages.
func (r *Rescuer) WriteBacks() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.writeBacks
}

// HasPages receives a value after AddPages.
func (r *Rescuer) HasPages() <-chan struct{} { return r.hasPages }

// holdPages turns the collected pages into waiting files. No worker may be rescuing a file for a live session.
func (r *Rescuer) holdPages() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.pages.sorted() {
		r.lastLoss = cmp.Or(r.lastLoss, r.newLoss(s.at))
		others, replaced, files := s.layOver(r.waiting, r.lastLoss)
		r.waiting = others
		for _, block := range s.blocks {
			r.pageBytes -= int64(len(block.data))
		}
		for _, f := range files {
			r.hold(f)
		}
		for _, f := range replaced { // only now, so that the source stays protected
			r.Interlock.replaced(f)
			r.count(f, -1)
		}
	}
	clear(r.pages)
}

// layOver returns the files that have the pages. They replace the waiting files of the same state, which only l can have.
func (s *pageSet) layOver(waiting []*file, l *loss) (others, replaced, files []*file) {
	for _, f := range waiting {
		if isSame := f.loss == l && !f.isNote() && f.in.Ino == s.in.Ino && f.in.Ctime == s.in.Ctime; isSame {
			replaced = append(replaced, f)
			files = append(files, s.over(f, f.writer))
		} else {
			others = append(others, f)
		}
	}
	hasCopy := slices.ContainsFunc(replaced, func(f *file) bool { return f.writer.UID == s.by.UID })
	switch {
	case len(replaced) == 0:
		files = append(files, s.over(s.unchanged(l), s.by))
	case !hasCopy && !s.by.isRoot():
		files = append(files, s.over(replaced[0], s.by))
	}
	return others, replaced, files
}

// unchanged returns the file without the pages, if the Journal has no change of it.
func (s *pageSet) unchanged(l *loss) *file {
	f := &file{in: s.in, path: s.path, loss: l, versions: []version{versionOf(s.in)}}
	f.addRest(nil, cachedBlocks{})
	f.pageBytes = f.bytes
	return f
}

// over returns base with the pages. It reads nothing that a running worker changes.
func (s *pageSet) over(base *file, writer User) *file {
	in := *base.in
	f := &file{in: &in, path: base.path, xattrs: base.xattrs, loss: base.loss, writer: writer, isSuspect: base.isSuspect,
		links: base.links, versions: base.versions, complete: base.complete, bytes: base.bytes, pageBytes: base.pageBytes}
	if s.hasOverflow { // no version of the cluster has the rest as the writer saw it
		f.versions = make([]version, len(f.versions))
	}
	if f.complete == 0 { // the last version is whole only if it has the pages
		f.complete = len(f.versions)
		f.versions = append(slices.Clone(f.versions), f.versions[f.complete-1])
	}
	rest := slices.Clone(base.parts)
	for _, off := range slices.Sorted(maps.Keys(s.blocks)) {
		data := s.blocks[off].data
		end := off + uint64(len(data))
		var before []part
		before, rest = splitParts(rest, off)
		_, rest = splitParts(rest, end)
		f.parts = append(f.parts, before...)
		f.parts = append(f.parts, part{span{off, end}, data, true})
		f.bytes += int64(len(data))
		f.pageBytes += int64(len(data))
		if end > in.Size { // the page is newer than the inode
			in.Size = end
			in.Flags &^= layout.FlagInline
			in.Inline = nil
		}
	}
	f.parts = append(f.parts, rest...)
	return f
}

// splitParts cuts parts at an offset. It may change the elements of parts.
func splitParts(parts []part, at uint64) (before, after []part) {
	for len(parts) > 0 && parts[0].off < at {
		head := parts[0]
		if head.end <= at {
			parts = parts[1:]
		} else {
			head.end, parts[0].off = at, at
			if head.data != nil {
				head.data, parts[0].data = head.data[:at-head.off], head.data[at-head.off:]
			}
		}
		before = append(before, head)
	}
	return before, parts
}
