package salvage

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"math/bits"
	"os"
	"syscall"
	"time"

	"dfs/backup/extract"
	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/fs/partial"
	"dfs/internal/base/crc"
	"dfs/internal/base/escape"
	"dfs/pool/slot"
	"dfs/recovery/salvage/source"
	"dfs/wal"
)

// PartialSuffix ends the name of a file that lacks data.
const PartialSuffix = partial.Suffix

// copier is what the steps of a run share.
type copier struct {
	tally  *tally
	dest   *dest
	single extract.Single
	slots  source.Slots // nil without pool disks
}

func newSingle(tree fsimage.Image, t *tally) extract.Single {
	return extract.Single{Tree: tree, Unkept: func(text string) { t.warnf("%s", text) }}
}

// skip lists a path as missing, unless err must end the run.
func (c *copier) skip(at place, ino uint64, err error) error {
	reason := reasonFor(err)
	if reason == "" {
		return err
	}
	c.tally.lose(Loss{Path: at.shown(), Inode: ino, State: Missing, Reason: reason})
	return nil
}

// file is the copy of one name that is no directory.
type file struct {
	*copier
	at    place
	inode *layout.Inode
	// isTaken reports whether another file of the directory has a name. It may be nil.
	isTaken func(name string) bool
	// pieces reads a regular file that is not inline. It may fill in loss.
	pieces func() iter.Seq[source.Piece]

	loss     Loss
	hasData  bool  // some block is in the draft
	isCopied bool  // by an earlier run
	failure  error // of the write
	draft    place
}

func (f *file) step() step {
	return step{bytes: f.inode.Size, write: f.write, afterSync: f.finish}
}

// write makes the draft.
func (f *file) write(ctx context.Context) (err error) {
	switch info := f.at.existing(); {
	case ctx.Err() != nil:
		return ctx.Err()
	case info != nil && isCopyOf(info, f.inode):
		f.isCopied = true
	case info != nil:
		err = syscall.EEXIST
	case !f.dest.dryRun:
		f.draft = f.dest.newDraft()
		err = f.single.Create(ctx, f.draft.dir.root, f.draft.name, f.inode, f.contents)
	case f.pieces != nil:
		err = f.contents(ctx, wal.Span{}, func(fsimage.Extent) error { return nil })
	}
	f.failure = err
	if reasonFor(err) != "" {
		return nil
	}
	return err
}

// isCopyOf reports whether a file in DEST has the type, size and time of in.
func isCopyOf(info os.FileInfo, in *layout.Inode) bool {
	if info.Sys().(*syscall.Stat_t).Mode&syscall.S_IFMT != in.Mode&syscall.S_IFMT {
		return false
	}
	precision := time.Microsecond
	if info.ModTime().Nanosecond()%int(10*time.Millisecond) == 0 { // FAT and exFAT round this much, or to 2 s
		precision = 2 * time.Second
	}
	sameTime := info.ModTime().Sub(in.Mtime.Time()).Abs() < precision
	return !in.IsRegular() || uint64(info.Size()) == in.Size && sameTime
}

// contents is the file's fsimage.Extents. It notes the lost blocks, and takes them from an earlier partial copy.
func (f *file) contents(ctx context.Context, _ wal.Span, emit func(fsimage.Extent) error) error {
	earlier, err := f.openEarlier()
	if err != nil {
		return err
	}
	defer earlier.Close() // it may be nil
	for p := range f.pieces() {
		if err := ctx.Err(); err != nil {
			return err
		}
		within := source.WithinSize(f.inode.Size, p.Number)
		p.Good, p.Zeros, p.Lost = p.Good&within, p.Zeros&within, p.Lost&within
		f.noteLost(p)
		if earlier != nil {
			if err := fillFrom(earlier, &p); err != nil {
				return err
			}
		}
		if err := emitPiece(p, emit); err != nil {
			return err
		}
		f.hasData = f.hasData || p.Good != 0
		f.tally.advance(uint64(p.Good.Count()) * wal.BlockSize)
	}
	return nil
}

func emitPiece(p source.Piece, emit func(fsimage.Extent) error) (err error) {
	span := func(from, to int) wal.Span {
		return wal.Span{Block: p.Number*slot.PieceBlocks + uint64(from), Count: uint64(to - from)}
	}
	for from, to := range runs(p.Good) {
		data := p.Bytes[from*wal.BlockSize : to*wal.BlockSize]
		err = cmp.Or(err, emit(fsimage.Extent{Kind: fsimage.Data, Span: span(from, to), Data: data}))
	}
	for from, to := range runs(p.Zeros) {
		err = cmp.Or(err, emit(fsimage.Extent{Kind: fsimage.Zero, Span: span(from, to)}))
	}
	return err
}

// runs yields each range [from, to) of consecutive blocks.
func runs(blocks slot.Mask) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		for rest := blocks; rest != 0; {
			from := bits.TrailingZeros64(uint64(rest))
			to := from + bits.TrailingZeros64(^uint64(rest>>from))
			if !yield(from, to) {
				return
			}
			rest &^= slot.Run(from, to)
		}
	}
}

func (f *file) noteLost(p source.Piece) {
	for from, to := range runs(p.Lost) {
		offset := p.Number*slot.PieceBytes + uint64(from)*wal.BlockSize
		f.lose(Range{offset, min(uint64(to-from)*wal.BlockSize, f.inode.Size-offset)}, p.Cause)
	}
}

func (f *file) lose(r Range, cause string) {
	f.loss.addRange(r)
	f.loss.addReason(cause)
}

// partialPlace returns the name that the file gets if it lacks data. It is the same in every run.
func (f *file) partialPlace() place {
	rules := f.dest.rules
	for round := 0; ; round++ {
		base := f.at.name
		if round > 0 || len(base)+len(PartialSuffix) > rules.BytesMax() {
			base = fmt.Sprintf("%s~%08x", rules.Nearest(escape.Shorten(base, rules.BytesMax()-2*len(PartialSuffix))),
				crc.Checksum([]byte(base))+uint32(round))
		}
		if f.isTaken == nil || !f.isTaken(base+PartialSuffix) {
			return place{f.at.dir, base + PartialSuffix}
		}
	}
}

// earlierPartial returns the partial copy of an earlier run, unless somebody has changed it.
func (f *file) earlierPartial() (_ place, exists bool) {
	if f.at.dir.isNew {
		return place{}, false
	}
	p := f.partialPlace()
	info := p.existing()
	return p, info != nil && isCopyOf(info, f.inode)
}

// openEarlier returns nil if there is no earlierPartial.
func (f *file) openEarlier() (*os.File, error) {
	p, exists := f.earlierPartial()
	if !exists {
		return nil, nil
	}
	return p.dir.root.Open(p.name)
}

// fillFrom takes the lost blocks that an earlier copy has. A failing disk may give less with each run.
func fillFrom(earlier *os.File, p *source.Piece) error {
	var zeros [wal.BlockSize]byte
	for _, block := range p.Lost.All() {
		into := p.Bytes[block*wal.BlockSize:][:wal.BlockSize]
		n, err := earlier.ReadAt(into, int64(p.Number*slot.PieceBytes)+int64(block)*wal.BlockSize)
		if err != nil && err != io.EOF {
			return err
		}
		if !bytes.Equal(into[:n], zeros[:n]) {
			p.Good |= 1 << block
		}
	}
	return nil
}

func (f *file) isPartial() bool { return f.loss.LostBytes > 0 }

// finish gives the draft its name, and counts the file.
func (f *file) finish(context.Context) error {
	defer func() { f.inode, f.pieces, f.isTaken = nil, nil, nil }() // a file with several names stays in memory
	if f.failure == nil && !f.isCopied {
		f.failure = f.publish()
	}
	if isUnused := f.failure != nil || f.loss.State == Missing; isUnused && f.draft.dir != nil {
		_ = f.draft.dir.root.Remove(f.draft.name) // it may be gone, or else it goes with its directory
	}
	if f.failure != nil {
		return f.skip(f.at, f.inode.Ino, f.failure)
	}
	f.count(f.inode.Size)
	return nil
}

func (f *file) publish() error {
	to := f.at
	switch {
	case f.isPartial() && !f.hasData:
		f.loss.State = Missing
		return nil
	case f.isPartial():
		to = f.partialPlace()
		f.loss.State, f.loss.SavedAs = Partial, to.name
	}
	if f.dest.dryRun {
		return nil
	}
	earlier, hasEarlier := f.earlierPartial()
	if err := publish(f.draft, to, f.isPartial() && hasEarlier); err != nil || f.isPartial() || !hasEarlier {
		return err
	}
	return earlier.dir.root.Remove(earlier.name)
}

// count adds the file to the report, with so many bytes if it is whole.
func (f *file) count(bytes uint64) {
	if f.loss.State != Missing {
		f.tally.noteRename(f.at, cmp.Or(f.loss.SavedAs, f.at.name))
	}
	if f.loss.State != "" {
		f.loss.Path, f.loss.Inode = f.at.shown(), f.inode.Ino
		f.tally.lose(f.loss)
		return
	}
	f.tally.update(func(r *Report) {
		f.tally.whole.add(f.inode.Ino)
		r.Whole++
		r.WholeBytes += bytes
		if f.isCopied {
			r.Earlier++
		}
	})
}
