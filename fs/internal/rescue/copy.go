package rescue

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"dfs/internal/vocab/away"
)

const (
	// chunkBytes is the size of one read, and of one write.
	chunkBytes = 1 << 20
	// readTriesMax is how many attempts may fail to read the durable part, before the copy does without what is unreadable.
	readTriesMax = 30
	// A copy that has filled the cluster with more than refillBytesMax is repeated only when there is more room. Each
	// attempt would otherwise take the last room from programs.
	refillBytesMax = 16 << 20
)

// progress is what the attempts to rescue a file have found. Only the running worker uses it.
type progress struct {
	saved       saved
	hasContents bool            // the cluster's inode has all of them
	undone      map[uint64]bool // the moves that a note lists
	failedReads int
	full        error  // of the last copy that did not fit
	fitBytes    uint64 // that this copy had written
}

// saved describes a whole copy whose link was attempted.
type saved struct {
	ino                  uint64
	at                   Entry
	folder, path, suffix string
}

// worker rescues files in one session.
type worker struct {
	Session
	interlock *Interlock
	entries   map[uint64]Entry // of the directories that fullPath has asked for; zero if one is gone
	in, out   []byte           // of chunkBytes
}

// rescue makes sure that the file is in its place or has a copy, once the session has flushed.
func (w *worker) rescue(ctx context.Context, f *file) error {
	if f.saved.ino != 0 {
		in, err := w.Inode(ctx, f.saved.ino)
		if err == nil && in.Nlink > 0 {
			return nil
		}
		if err != nil && !isGone(err) {
			return err
		}
		f.saved = saved{}
	}
	if f.isNote() {
		return w.writeNote(ctx, f)
	}
	inPlace, err := w.isInPlace(ctx, f)
	if err == nil && inPlace {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return w.save(ctx, f) // also after an error: a spare copy does no harm
}

// isInPlace reports whether the cluster has all that the file seemed to have lost.
func (w *worker) isInPlace(ctx context.Context, f *file) (_ bool, err error) {
	f.hasContents, err = w.hasContents(ctx, f)
	if !f.hasContents {
		return false, err
	}
	for _, e := range f.links {
		if in, err := w.Lookup(ctx, e); err != nil || in.Ino != f.in.Ino {
			return false, err
		}
	}
	return true, nil
}

func (w *worker) hasContents(ctx context.Context, f *file) (bool, error) {
	if f.complete == 0 {
		return true, nil
	}
	in, err := w.Inode(ctx, f.in.Ino)
	if err != nil || !slices.Contains(f.versions[f.complete:], w.interlock.versionOf(f, in)) {
		return false, err
	}
	// Another mount's change can have the same times, if both were derived from a time that is ahead of the clocks.
	for _, p := range f.parts {
		if !p.isDirty {
			continue
		}
		d, err := w.Read(ctx, f.in.Ino, w.in, p.off, p.end)
		if err != nil || !bytes.Equal(d.Bytes, p.data) {
			return false, err
		}
	}
	return true, nil
}

func (w *worker) save(ctx context.Context, f *file) error {
	home, err := w.home(ctx, f.writer.private())
	if err != nil {
		return err
	}
	if f.fitBytes > refillBytesMax {
		if free, err := w.FreeBytes(ctx, home.ino); err == nil && free <= f.fitBytes+2*chunkBytes {
			return f.full
		}
	}
	target, err := w.Create(ctx, home.ino, Owner{UID: f.in.UID, GID: f.in.GID, Mode: f.copyMode()})
	if err != nil {
		return err
	}
	defer target.Close(ctx)
	c := copying{worker: w, f: f, target: target, pending: w.out[:0]}
	err = c.run(ctx)
	if isNoRoom(err) {
		f.full, f.fitBytes = err, c.written
	}
	if err != nil {
		return err
	}
	return w.link(ctx, f, target, home, c.suffix)
}

// fullSuffix adds the mark of a suspect file to the suffix that describes the durable part.
func (f *file) fullSuffix(suffix string) string {
	switch {
	case !f.isSuspect:
		return suffix
	case suffix == "":
		return away.SuspectSuffix
	}
	return suffix + ", " + away.SuspectSuffix
}

// copying is one attempt to write a copy.
type copying struct {
	*worker
	f       *file
	target  Copy
	suffix  string
	pending []byte // consecutive bytes that are not written yet
	off     uint64 // of pending
	written uint64
}

func (c *copying) run(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(c.f.xattrs)) {
		_ = c.target.SetXattr(ctx, name, c.f.xattrs[name]) // no attribute is worth holding the contents back
	}
	for _, p := range c.f.parts {
		var err error
		if p.data == nil {
			err = c.addDurable(ctx, p.span)
		} else {
			err = c.add(ctx, p.data, p.off)
		}
		if err != nil {
			return err
		}
	}
	if err := c.writePending(ctx); err != nil {
		return err
	}
	return c.target.Finish(ctx, c.f.in)
}

// addDurable copies a span from the cluster. It reads through the file's inode, and under its lock.
// So it cannot see the blocks of another file.
func (c *copying) addDurable(ctx context.Context, s span) error {
	for s.off < s.end {
		d, err := c.Read(ctx, c.f.in.Ino, c.in, s.off, s.end)
		isAnotherFile := d.Inode != nil && d.Inode.Btime != c.f.in.Btime // a restore reuses the numbers after its backup
		switch {
		case isGone(err), isAnotherFile:
			c.suffix = away.ChangedSuffix
			return nil
		case err == nil:
		case isDamage(err), c.f.failedReads >= readTriesMax && ctx.Err() == nil:
			c.suffix = away.IncompleteSuffix
			if d.Off < s.off || len(d.Bytes) == 0 { // not even the place of the data is known
				return nil
			}
			s.off = d.Off + uint64(len(d.Bytes))
			continue
		default:
			c.f.failedReads++
			return err
		}
		if !slices.Contains(c.f.versions, c.interlock.versionOf(c.f, d.Inode)) {
			c.suffix = away.ChangedSuffix
			if !c.f.mayShow(d.Inode) {
				return nil
			}
		}
		if len(d.Bytes) == 0 {
			return nil
		}
		if err := c.add(ctx, d.Bytes, d.Off); err != nil {
			return err
		}
		s.off = d.Off + uint64(len(d.Bytes))
	}
	return nil
}

var zeroBlock [blockSize]byte

// add collects data into large writes, which can go to the pool. Blocks of zeros become holes.
func (c *copying) add(ctx context.Context, data []byte, off uint64) error {
	for block := range slices.Chunk(data, blockSize) {
		at := off
		off += uint64(len(block))
		if bytes.Equal(block, zeroBlock[:len(block)]) {
			continue
		}
		if follows := at == c.off+uint64(len(c.pending)); !follows || len(c.pending)+len(block) > chunkBytes {
			if err := c.writePending(ctx); err != nil {
				return err
			}
			c.off = at
		}
		c.pending = append(c.pending, block...)
	}
	return nil
}

func (c *copying) writePending(ctx context.Context) error {
	if len(c.pending) == 0 {
		return nil
	}
	if err := c.target.Write(ctx, c.pending, c.off); err != nil {
		return err
	}
	c.written += uint64(len(c.pending))
	c.pending = c.pending[:0]
	return nil
}
