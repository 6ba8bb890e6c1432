package rescue

import (
	"context"
	"slices"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// source is the Guard's state of a waiting file. Guard.mu guards it.
type source struct {
	isStalled bool // the last attempt found no room for the copy

	// This mount's own changes, none of which touched the durable part, have led from the version base to last.
	base, last version
	lastChange uint64 // Inode.Change of last
}

// needs reports whether the copy takes any of these bytes from the cluster.
func (f *file) needs(s span) bool {
	return slices.ContainsFunc(f.parts, func(p part) bool { return p.data == nil && p.off < s.end && s.off < p.end })
}

// versionBeforeOwn returns the version that in had before this mount's own harmless changes.
func (f *file) versionBeforeOwn(in *layout.Inode) version {
	isOwn := versionOf(in) == f.source.last || in.Change < f.source.lastChange
	if isOwn {
		return f.source.base
	}
	return versionOf(in)
}

func (f *file) noteOwnChange(c Change) {
	if c.Old == nil || f.needs(span{c.WriteOff, c.WriteEnd}) { // the write-back of a mapping, which is never refused
		return
	}
	if base := f.versionBeforeOwn(c.Old); slices.Contains(f.versions, base) {
		f.source.base = base
		f.source.last = versionOf(c.New)
		f.source.lastChange = c.New.Change
	}
}

// versionOf is versionBeforeOwn for the worker. So a chmod or an append on this mount does not mark the copy.
func (g *Guard) versionOf(f *file, in *layout.Inode) version {
	g.mu.Lock()
	defer g.mu.Unlock()
	return f.versionBeforeOwn(in)
}

// needing returns a waiting file that needs some of these bytes, or nil. The caller holds g.mu.
func (g *Guard) needing(ino uint64, s span) *file {
	for _, f := range g.sources[ino] {
		if f.needs(s) {
			return f
		}
	}
	return nil
}

// CheckOverwrite refuses to destroy the bytes [off, end) of a file while a rescue needs them. KindIO.
func (g *Guard) CheckOverwrite(ino, off, end uint64) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if f := g.needing(ino, span{off, end}); f != nil {
		return errors.New(errors.KindIO, "the rescue of %q still needs these bytes: try again when it has finished", f.path)
	}
	return nil
}

// AwaitCopy waits until no rescue needs the contents of a file. The caller holds no lock. It fails with KindBusy when
// ctx ends, and at once if the rescue has no room.
func (g *Guard) AwaitCopy(ctx context.Context, ino uint64) error {
	for {
		released, err := g.nextRelease(ctx, ino)
		if released == nil {
			return err
		}
		select {
		case <-released:
		case <-ctx.Done():
		}
	}
}

// nextRelease returns nil when the wait of AwaitCopy is over.
func (g *Guard) nextRelease(ctx context.Context, ino uint64) (<-chan struct{}, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch f := g.needing(ino, span{0, layout.MaxFileSize}); {
	case f == nil:
		return nil, nil
	case f.source.isStalled:
		return nil, errors.New(errors.KindBusy, "the rescue of %q needs this file, and has no room: remove other files", f.path)
	case ctx.Err() != nil:
		return nil, errors.New(errors.KindBusy, "the rescue of %q needs this file: try again when it has finished", f.path)
	}
	if g.released == nil {
		g.released = make(chan struct{})
	}
	return g.released, nil
}

func (g *Guard) setStalled(f *file, isStalled bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f.source.isStalled = isStalled
	g.wakeWaiters()
}

// releaseSource and wakeWaiters are called with g.mu held.
func (g *Guard) releaseSource(f *file) {
	ino := f.in.Ino
	g.sources[ino] = slices.DeleteFunc(g.sources[ino], func(other *file) bool { return other == f })
	if len(g.sources[ino]) == 0 {
		delete(g.sources, ino)
	}
	g.wakeWaiters()
}

func (g *Guard) wakeWaiters() {
	if g.released != nil {
		close(g.released)
		g.released = nil
	}
}
