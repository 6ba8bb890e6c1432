package save

import (
	"cmp"
	"context"
	"slices"
	"time"

	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
)

// A note follows each eighth of the bytes so far, within these bounds. On a slow link the interval comes first.
const (
	notePacksMin = 2
	notePacksMax = 256
	noteInterval = 10 * time.Minute
)

// writer builds a backup from encoded batches. Failures reach the caller through the uploader.
type writer struct {
	format.Note // the progress so far; Packs has only this backup's own and those of a resumed note
	options     Options
	base        *format.Root
	uploads     *uploader
	lock        *repo.Lock
	skipped     *skipList
	open        [classes]openPack

	lastNote  format.Name
	sinceNote int // bytes
	notedAt   time.Time
}

type openPack struct {
	id     format.ID
	bytes  []byte // nil until the first frame
	frames []format.Frame
}

func (w *writer) add(b *batch) {
	for c := range classes {
		if len(b.payloads[c]) > 0 {
			w.place(c, &b.frames[c], b.payloads[c])
		}
	}
	for _, it := range b.items {
		if it.fresh {
			it.Frame = b.frames[it.class]
		}
		if it.part == nil {
			w.addEntry(it.Entry)
		} else {
			w.closePart(len(w.Tail))
			w.Parts = append(w.Parts, *it.part)
		}
	}
	for c := range classes {
		if len(w.open[c].bytes) >= w.packBytes(c) {
			w.closePack(c)
			w.noteIfDue()
		}
	}
}

// packBytes is lower for metadata, whose pack fills slowly and stays in memory meanwhile.
func (w *writer) packBytes(c class) int {
	if c == metadata {
		return w.options.PackBytes / 4
	}
	return w.options.PackBytes
}

func (w *writer) place(c class, f *format.Frame, payload []byte) {
	p := &w.open[c]
	if p.bytes == nil {
		if c == fileData {
			p.bytes = w.uploads.buffer()
		}
		*p = openPack{id: format.NewID(), bytes: format.Begin(p.bytes)}
	}
	f.Pack, f.Offset = p.id, uint32(len(p.bytes))
	if len(p.bytes) > archive.BufferLen { // the pack will probably fill, so it grows only once more
		p.bytes = slices.Grow(p.bytes, w.packBytes(c)+archive.BufferLen-len(p.bytes))
	}
	p.bytes = append(p.bytes, payload...)
	p.frames = append(p.frames, *f)
}

func (w *writer) closePack(c class) {
	p := w.open[c]
	if w.open[c] = (openPack{}); p.bytes != nil {
		pack := format.Pack{ID: p.id, Size: uint32(len(p.bytes) + format.SumLen), Twice: c == metadata}
		w.Packs = append(w.Packs, pack)
		b := format.Seal(pack.Stored().Name, p.bytes)
		if err := checkPack(b, p.frames); err != nil {
			w.uploads.fail(err)
			return
		}
		w.put(pack.Stored(), b)
	}
}

func (w *writer) put(s format.Stored, b []byte) {
	w.Added += uint64(len(b) * len(s.Copies()))
	w.sinceNote += len(b)
	w.uploads.put(s, b)
}

func (w *writer) addEntry(e format.Entry) {
	if n := len(w.Tail); n > 0 {
		last := &w.Tail[n-1]
		if last.Frame == e.Frame && last.End() == e.First() && last.Count+e.Count <= archive.ExtentBlocksMax {
			last.Count += e.Count
			return
		}
	}
	// The slack keeps a part that has grown a little from leaving a tiny one behind.
	if w.Tail = append(w.Tail, e); len(w.Tail) > w.options.PartEntries*3/2 {
		w.closePart(w.options.PartEntries)
	}
}

func (w *writer) closePart(entries int) {
	if entries > 0 {
		part, b := format.EncodePart(format.NewID(), w.Tail[:entries])
		err := checkPart(part, b, w.Tail[:entries])
		w.Parts, w.Tail = append(w.Parts, part), slices.Delete(w.Tail, 0, entries)
		if err != nil {
			w.uploads.fail(err)
			return
		}
		w.put(part.Stored(), b)
	}
}

func (w *writer) noteIfDue() {
	size := w.options.PackBytes
	w.notedAt = cmp.Or(w.notedAt, time.Now())
	due := min(max(int(w.Added/8), notePacksMin*size), notePacksMax*size)
	if len(w.Tail) == 0 || w.sinceNote < due && time.Since(w.notedAt) < noteInterval {
		return
	}
	note := format.Note{Root: *w.summary(), Base: w.Base, Next: w.Tail[len(w.Tail)-1].End(), Tail: w.Tail}
	old, name := w.lastNote, format.Name{Kind: format.KindNote, Number: w.lastNote.Number + 1, ID: format.NewID()}
	w.lastNote, w.sinceNote, w.notedAt = name, 0, time.Now()
	b, err := encodeTwice(name, note.Encode)
	if err != nil {
		w.uploads.fail(err)
		return
	}
	r := w.uploads.repo
	w.uploads.after(func(ctx context.Context) error {
		if err := w.lock.Check(ctx); err != nil {
			return err
		}
		if err := putChecked(ctx, r, format.Stored{Name: name}, b); err != nil || old == (format.Name{}) {
			return err
		}
		return r.Target.Delete(ctx, old.String())
	})
}

func (w *writer) finish() *format.Root {
	w.closePart(len(w.Tail))
	return w.summary()
}

// summary closes the open packs, and returns the root so far with every pack that the parts and the tail use.
func (w *writer) summary() *format.Root {
	for c := range classes {
		w.closePack(c)
	}
	root, used := w.Root, make([]bool, len(w.base.Packs))
	root.Packs = slices.Clone(w.Packs)
	root.Skipped = w.skipped.joined()
	use := func(uses []format.Use) {
		for _, u := range uses {
			if i, ok := w.base.FindPack(u.Pack); ok && !used[i] {
				used[i], root.Packs = true, append(root.Packs, w.base.Packs[i])
			}
		}
	}
	for _, p := range w.Parts {
		use(p.Uses)
	}
	use(format.UsesOf(w.Tail))
	slices.SortFunc(root.Packs, func(a, b format.Pack) int { return cmp.Compare(a.ID, b.ID) })
	root.Packs = slices.Compact(root.Packs)
	return &root
}
