package rescue

import (
	"bytes"
	"cmp"
	"io"
	"maps"
	"slices"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/unsent"
)

// After its header, a bundle has these frames:
//
//	storedChanges
//	for each path of the header: storedFile; the data of its parts
//
// Names are stored as bytes, because JSON's strings cannot hold invalid UTF-8.

// pieceBytes is the unit in which the zeros of an inode's block are left out.
const pieceBytes = 64

// storedChanges are the lost changes that belong to no file.
type storedChanges struct {
	Restrictions []Restriction `json:"restrictions,omitempty"`
}

type storedFile struct {
	Loss   string      `json:"loss"`
	Writer User        `json:"writer"`
	Note   *storedNote `json:"note,omitempty"` // a note has none of the fields below

	Inode    map[int][]byte  `json:"inode,omitempty"` // the pieces of its block, by offset
	Path     []storedName    `json:"path,omitempty"`  // from the file upwards
	Links    []storedName    `json:"links,omitempty"`
	Xattrs   []storedXattr   `json:"xattrs,omitempty"`
	Versions []storedVersion `json:"versions,omitempty"`
	Complete int             `json:"complete,omitempty"`
	Parts    []storedPart    `json:"parts,omitempty"`
	Suspect  bool            `json:"suspect,omitempty"`
}

type storedNote struct {
	At    layout.Time  `json:"at"`
	Moves []storedMove `json:"moves"`
}

type storedMove struct {
	Ino  uint64       `json:"ino"`
	From []storedName `json:"from"`
	To   string       `json:"to"`
}

// storedName is a place, or an Entry with the number of its directory.
type storedName struct {
	Ino  uint64 `json:"ino"`
	Name []byte `json:"name,omitempty"`
}

type storedXattr struct {
	Name  []byte `json:"name"`
	Value []byte `json:"value"`
}

type storedVersion struct {
	Ctime layout.Time `json:"ctime"`
	Mtime layout.Time `json:"mtime"`
	Size  uint64      `json:"size"`
}

type storedPart struct {
	Off     uint64 `json:"off"`
	End     uint64 `json:"end"`
	HasData bool   `json:"data,omitempty"`
	IsDirty bool   `json:"dirty,omitempty"`
}

// writeBundle returns how many of the files it has written whole.
func writeBundle(to io.Writer, origin unsent.Origin, secret []byte, changes storedChanges, files []*file) (whole int, err error) {
	header := unsent.Header{Origin: origin}
	for _, f := range files {
		header.Paths = append(header.Paths, f.path.String())
	}
	w := unsent.NewWriter(to, header, secret)
	w.JSON(changes)
	for i, f := range files {
		var data [][]byte
		for _, p := range f.parts {
			data = append(data, p.data)
		}
		w.JSON(f.stored())
		w.Frame(data...)
		if err := w.Flush(); err != nil {
			return i, err
		}
	}
	return len(files), w.Flush()
}

// stored reads nothing that a running worker changes.
func (f *file) stored() storedFile {
	s := storedFile{Loss: f.loss.name, Writer: f.writer, Links: storedEntries(f.links), Complete: f.complete}
	if f.isNote() {
		s.Note = &storedNote{At: f.in.Mtime}
		for _, m := range f.moves {
			s.Note.Moves = append(s.Note.Moves, storedMove{m.Ino, storedEntries(m.From), m.To})
		}
		return s
	}
	s.Suspect = f.isSuspect
	s.Inode = map[int][]byte{}
	block := f.in.Encode()
	for off := 0; off < blockSize; off += pieceBytes {
		if piece := bytes.TrimRight(block[off:off+pieceBytes], "\x00"); len(piece) > 0 {
			s.Inode[off] = piece
		}
	}
	for p := f.path; p != nil && len(s.Path) <= depthMax; p = p.parent {
		s.Path = append(s.Path, storedName{p.ino, []byte(p.name)})
	}
	for _, name := range slices.Sorted(maps.Keys(f.xattrs)) {
		s.Xattrs = append(s.Xattrs, storedXattr{[]byte(name), f.xattrs[name]})
	}
	for _, v := range f.versions {
		s.Versions = append(s.Versions, storedVersion{v.ctime, v.mtime, v.size})
	}
	for _, p := range f.parts {
		s.Parts = append(s.Parts, storedPart{Off: p.off, End: p.end, HasData: p.data != nil, IsDirty: p.isDirty})
	}
	return s
}

func storedEntries(entries []Entry) (names []storedName) {
	for _, e := range entries {
		names = append(names, storedName{e.Dir, []byte(e.Name)})
	}
	return names
}

func entriesOf(names []storedName) (entries []Entry) {
	for _, n := range names {
		entries = append(entries, Entry{n.Ino, string(n.Name)})
	}
	return entries
}

var errInvalidFile = errors.New(errors.KindCorrupt, "the description of a file is invalid")

// readFile reads both frames of the next file, even if the first is damaged. It adds a new loss to losses.
func readFile(r *unsent.Reader, losses map[string]*loss) (*file, error) {
	var s storedFile
	described := r.JSON(&s)
	data, err := r.Frame()
	if err := cmp.Or(described, err); err != nil {
		return nil, err
	}
	f, err := s.file(data)
	if err != nil {
		return nil, err
	}
	if losses[s.Loss] == nil {
		losses[s.Loss] = &loss{name: s.Loss, folders: map[uint32]folder{}}
	}
	f.loss = losses[s.Loss]
	return f, nil
}

func (s storedFile) file(data []byte) (_ *file, err error) {
	if s.Note != nil {
		var moves []Move
		for _, m := range s.Note.Moves {
			moves = append(moves, Move{Ino: m.Ino, From: entriesOf(m.From), To: m.To})
		}
		return newNote(s.Writer, moves, s.Note.At.Time()), nil
	}
	if len(s.Path) == 0 || s.Complete < 0 || s.Complete >= len(s.Versions) {
		return nil, errInvalidFile
	}
	f := &file{writer: s.Writer, links: entriesOf(s.Links), complete: s.Complete, xattrs: map[string][]byte{}}
	f.isSuspect = s.Suspect
	f.bytes = fileBytes + int64(len(data))
	for _, n := range slices.Backward(s.Path) {
		f.path = &place{ino: n.Ino, name: string(n.Name), parent: f.path}
	}
	for _, x := range s.Xattrs {
		f.xattrs[string(x.Name)] = x.Value
	}
	for _, v := range s.Versions {
		f.versions = append(f.versions, version{v.Ctime, v.Mtime, v.Size})
	}
	block := make([]byte, blockSize)
	for off := 0; off < blockSize; off += pieceBytes {
		copy(block[off:], s.Inode[off])
	}
	if f.in, err = layout.DecodeInode(f.path.ino, block); err != nil {
		return nil, err
	}
	f.parts, err = partsOf(s.Parts, data)
	return f, err
}

func partsOf(stored []storedPart, data []byte) (parts []part, _ error) {
	for _, s := range stored {
		p, length := part{span: span{s.Off, s.End}, isDirty: s.IsDirty}, s.End-s.Off
		if lacksData := s.HasData && length > uint64(len(data)); lacksData || s.End < s.Off {
			return nil, errInvalidFile
		}
		if s.HasData {
			p.data, data = data[:length], data[length:]
		}
		parts = append(parts, p)
	}
	return parts, nil
}
