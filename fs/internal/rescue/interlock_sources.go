package rescue

import (
	"context"
	"slices"
	"time"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// copyWait bounds a call's wait for a copy. The kernel keeps the directory of a removal locked meanwhile.
const copyWait = 10 * time.Second

// source is the Interlock's state of a waiting file. Interlock.mu guards it.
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

// versionOf is versionBeforeOwn for the worker. So a chmod or an append on this mount gives the copy no suffix.
func (k *Interlock) versionOf(f *file, in *layout.Inode) version {
	k.mu.Lock()
	defer k.mu.Unlock()
	return f.versionBeforeOwn(in)
}

// needsSource also holds for a moved file that is wholly in memory: its source is the only durable form of its data.
func (f *file) needsSource() bool {
	hasMovedData := len(f.links) > 0 && f.versions[0].size > 0
	return hasMovedData || f.needs(span{0, layout.MaxFileSize})
}

// findSource returns a waiting file of the inode that matches, or nil. The caller holds k.mu.
func (k *Interlock) findSource(ino uint64, matches func(*file) bool) *file {
	if i := slices.IndexFunc(k.sources[ino], matches); i >= 0 {
		return k.sources[ino][i]
	}
	return nil
}

// CheckOverwrite refuses to destroy the bytes [off, end) of a file while a rescue needs them. KindIO.
func (k *Interlock) CheckOverwrite(ino, off, end uint64) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if f := k.findSource(ino, func(f *file) bool { return f.needs(span{off, end}) }); f != nil {
		return errors.New(errors.KindIO, "the rescue of %q still needs these bytes: try again when it has finished", f.path)
	}
	return nil
}

// AwaitCopy waits until no rescue needs the contents of a file. The caller holds no lock. It fails with KindBusy after
// copyWait, and at once if the rescue has no room.
func (k *Interlock) AwaitCopy(ctx context.Context, ino uint64) error {
	ctx, cancel := context.WithTimeout(ctx, copyWait)
	defer cancel()
	for {
		released, err := k.nextRelease(ctx, ino)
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
func (k *Interlock) nextRelease(ctx context.Context, ino uint64) (<-chan struct{}, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch f := k.findSource(ino, (*file).needsSource); {
	case f == nil:
		return nil, nil
	case f.source.isStalled:
		return nil, errors.New(errors.KindBusy, "the rescue of %q needs this file, and has no room: make room, or "+
			"remove the file through another mount, which gives up its contents", f.path)
	case ctx.Err() != nil:
		return nil, errors.New(errors.KindBusy, "the rescue of %q needs this file: try again when it has finished", f.path)
	}
	if k.released == nil {
		k.released = make(chan struct{})
	}
	return k.released, nil
}

func (k *Interlock) setStalled(f *file, isStalled bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	f.source.isStalled = isStalled
	k.wakeWaiters()
}

// releaseSource and wakeWaiters are called with k.mu held.
func (k *Interlock) releaseSource(f *file) {
	ino := f.in.Ino
	k.sources[ino] = slices.DeleteFunc(k.sources[ino], func(other *file) bool { return other == f })
	if len(k.sources[ino]) == 0 {
		delete(k.sources, ino)
	}
	k.wakeWaiters()
}

func (k *Interlock) wakeWaiters() {
	if k.released != nil {
		close(k.released)
		k.released = nil
	}
}
