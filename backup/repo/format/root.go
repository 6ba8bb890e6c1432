package format

import (
	"cmp"
	"iter"
	"slices"

	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/internal/base/fields"
	"dfs/wal"
)

// Root is one backup. It needs no other root.
type Root struct {
	Header archive.Header // of a full backup
	Added  uint64         // bytes of packs and index parts that were written for this backup
	Packs  []Pack         // all that the parts use, by ascending ID
	Parts  []Part         // by ascending address
	// Skipped has the blocks that the cluster could not read, in ascending order.
	Skipped []wal.Span
	LeftOut archive.LeftOut
}

// Pack describes a pack.
type Pack struct {
	ID    ID
	Size  uint32
	Twice bool
}

// Stored describes the object.
func (p Pack) Stored() Stored { return Stored{Name{Kind: KindPack, ID: p.ID}, int64(p.Size), p.Twice} }

// Part describes an index part. It covers the addresses from First up to the next part's First.
type Part struct {
	ID      ID
	Size    int64
	First   wal.Addr
	Entries int
	Uses    []Use // so a run can plan its refresh without reading the index
}

// Stored describes the object.
func (p Part) Stored() Stored { return Stored{Name{Kind: KindIndex, ID: p.ID}, p.Size, true} }

// Use says how many bytes of a pack an index part needs.
type Use struct {
	Pack  ID
	Bytes int64
}

// Objects yields the index parts and the packs.
func (r *Root) Objects() iter.Seq[Stored] {
	return func(yield func(Stored) bool) {
		for _, p := range r.Parts {
			if !yield(p.Stored()) {
				return
			}
		}
		for _, p := range r.Packs {
			if !yield(p.Stored()) {
				return
			}
		}
	}
}

// FindPack returns a pack's position in Packs.
func (r *Root) FindPack(id ID) (int, bool) {
	return slices.BinarySearchFunc(r.Packs, id, func(p Pack, id ID) int { return cmp.Compare(p.ID, id) })
}

// Encode returns the object:
//
//	cluster id, snapshot name, digest of the recipients, snapshot index and time, used blocks, next inode, added bytes
//	packs: each with id, size, twice
//	parts: each with id, size, first vdisk and block, entries, and uses: each with the pack's position, and bytes
func (r *Root) Encode(n Name) []byte { return r.seal(n, r.append(Begin(nil))) }

// DecodeRoot is the reverse of Root.Encode.
func DecodeRoot(n Name, b []byte) (*Root, error) {
	return decode(n, b, func(r *fields.Reader) *Root {
		root := readRoot(r)
		root.Skipped = readSkipped(r)
		root.LeftOut = readLeftOut(r)
		return root
	})
}

func (r *Root) append(b []byte) []byte {
	h := r.Header
	for _, text := range []string{h.Cluster, h.Name, string(h.Recipients[:])} {
		b = fields.AppendString(b, text)
	}
	b = fields.Append(b, uint64(h.Snapshot.View), uint64(h.Snapshot.UnixNano), h.UsedBlocks, h.NextInode, r.Added)
	b = fields.Append(b, uint64(len(r.Packs)))
	for _, p := range r.Packs {
		b = fields.Append(b, uint64(p.ID), uint64(p.Size), fields.Bit(p.Twice))
	}
	b = fields.Append(b, uint64(len(r.Parts)))
	for _, p := range r.Parts {
		b = fields.Append(b, uint64(p.ID), uint64(p.Size), p.First.VDisk, p.First.Block, uint64(p.Entries))
		b = fields.Append(b, uint64(len(p.Uses)))
		for _, u := range p.Uses {
			position, ok := r.FindPack(u.Pack)
			if !ok {
				position = len(r.Packs) // does not decode
			}
			b = fields.Append(b, uint64(position), uint64(u.Bytes))
		}
	}
	return b
}

func readRoot(r *fields.Reader) *Root {
	h := archive.Header{Cluster: r.String(textLenMax), Name: r.String(textLenMax)}
	require(r, copy(h.Recipients[:], r.String(uint64(len(h.Recipients)))) == len(h.Recipients))
	h.Snapshot = archive.Point{View: blockstore.View(r.Uint()), UnixNano: int64(r.Uint())}
	h.UsedBlocks, h.NextInode = r.Uint(), r.UpTo(blockstore.InodeMax)
	root := &Root{Header: h, Added: r.Uint()}
	var previous ID
	root.Packs = fields.List(r, ObjectBytesMax, func(r *fields.Reader) Pack {
		p := Pack{ID(r.Uint()), uint32(r.UpTo(ObjectBytesMax)), r.Bool()}
		require(r, p.ID > previous && p.Size > 0)
		previous = p.ID
		return p
	})
	var first wal.Addr
	root.Parts = fields.List(r, ObjectBytesMax, func(r *fields.Reader) Part {
		p := Part{ID: ID(r.Uint()), Size: int64(r.UpTo(ObjectBytesMax)), First: readAddr(r)}
		require(r, archive.Compare(first, p.First) < 0)
		first, p.Entries = p.First, int(r.UpTo(partEntriesMax))
		p.Uses = fields.List(r, partEntriesMax, func(r *fields.Reader) Use {
			position := r.Uint()
			if require(r, position < uint64(len(root.Packs))); r.Bad {
				return Use{}
			}
			return Use{root.Packs[position].ID, int64(r.UpTo(2 * ObjectBytesMax))}
		})
		return p
	})
	return root
}

func readAddr(r *fields.Reader) wal.Addr {
	return wal.Addr{VDisk: r.Uint(), Block: r.UpTo(wal.BlocksMax)}
}

// Note is the progress of an unfinished backup. Its parts and its tail are the index of the addresses below Next.
type Note struct {
	Root
	Base ID // of the root into which the run merges its changes; 0 if it reads everything
	Next wal.Addr
	Tail []Entry // follow the parts
}

// Encode returns the object: the body of a root, the base, the next vdisk and block, and the body of an index part.
func (n *Note) Encode(name Name) []byte {
	b := fields.Append(n.append(Begin(nil)), uint64(n.Base), n.Next.VDisk, n.Next.Block)
	return n.seal(name, appendEntries(b, n.Tail))
}

// DecodeNote is the reverse of Note.Encode.
func DecodeNote(n Name, b []byte) (*Note, error) {
	return decode(n, b, func(r *fields.Reader) *Note {
		note := &Note{Root: *readRoot(r), Base: ID(r.Uint()), Next: readAddr(r), Tail: readEntries(r)}
		note.Skipped = readSkipped(r)
		note.LeftOut = readLeftOut(r)
		return note
	})
}
