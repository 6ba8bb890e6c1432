package fs

import (
	"context"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

const (
	// readDirBatch is how many entries are looked at under one holding of the directory's lock.
	readDirBatch = 256
	// plusStep is how many children are told of at once: a kernel asks for 20 to 200.
	plusStep = 64
)

// ReadDir lists a directory from a cookie on. The entries are collected in batches and
// yield is called with nothing held.
func (s *Server) ReadDir(ctx context.Context, id Handle, cookie uint64, plus bool, yield func(DirEntry) bool) error {
	h, err := s.handles.get(id)
	if err != nil {
		return err
	}
	if !h.dir {
		return errors.Of(errors.KindNotDir)
	}
	for {
		var batch []DirEntry
		var end bool
		err := s.query(ctx, func(ss *session) (err error) {
			batch, end, err = ss.readDirBatch(ctx, h, cookie, plus)
			return err
		})
		if err != nil {
			return err
		}
		for _, e := range batch {
			if !yield(e) {
				return nil
			}
			cookie = e.Cookie
		}
		if end {
			return nil
		}
	}
}

// readDirBatch returns the next entries, and whether they are the last.
func (ss *session) readDirBatch(ctx context.Context, h *handle, cookie uint64, plus bool) (out []DirEntry, end bool, err error) {
	limit := readDirBatch
	if plus {
		limit = plusStep
	}
	batch, dirIndex, nameCacheable, err := ss.listNames(ctx, h.ino, cookie, limit)
	end = len(batch) < limit
	if err != nil {
		return nil, false, err
	}
	step := batch
	if plus {
		if cookie == 0 {
			ss.prefetch.BeginListing(h.ino)
		}
		if step, err = ss.prefetch.LoadListed(ctx, h.ino, batch, dirIndex); err != nil {
			return nil, false, err
		}
	}
	ss.prefetch.Listed(h.ino, step)
	end = end && len(step) == len(batch)
	out = make([]DirEntry, 0, len(step))
	for _, found := range step {
		e := DirEntry{Name: found.Name, Ino: Ino(found.Ino), Type: found.Type, Cookie: found.Cookie}
		if plus && e.Name != "." && e.Name != ".." {
			ent, err := ss.plusEntry(ctx, entryAt{h.ino, e.Name}, uint64(e.Ino), dirIndex, h.check)
			switch {
			case errors.Is(err, errors.KindStale):
				// Removed meanwhile: without attributes the kernel looks it up for itself.
			case isDamage(err) && !h.check:
				// Likewise, and is told then. A thin client does not ask again, and would take the file for empty.
			case err != nil:
				return nil, false, err
			default:
				ent.NameCacheable = nameCacheable
				e.Entry = &ent
			}
		}
		out = append(out, e)
	}
	return out, end, ss.answer(ctx, false)
}

// listNames collects entries under the directory's lock. index is one at which all of them are there.
func (ss *session) listNames(ctx context.Context, ino, cookie uint64, limit int) (batch []layout.Entry, index uint64, nameCacheable bool, err error) {
	var p pins
	if err := ss.nodes.lock(ctx, &p, shared(ino)); err != nil {
		return nil, 0, false, err
	}
	defer p.unlock()
	n := p.of(ino)
	t := ss.newTx()
	defer t.done()
	d, err := ss.openDir(ctx, t, n)
	if err != nil {
		return nil, 0, false, err
	}
	if d.In.Nlink == 0 {
		return nil, 0, false, nil // removed: it lists nothing, as on Linux
	}
	if err := n.data.PrefetchMetadata(ctx, d.BlocksAfter(cookie, 64)); err != nil {
		return nil, 0, false, err
	}
	err = d.Iterate(cookie, func(e layout.Entry) bool {
		batch = append(batch, e)
		return len(batch) < limit
	})
	if err == nil {
		err = ss.answer(ctx, false)
	}
	// Names are not handed out as cacheable here: the locks of a kernel's READDIRPLUS answer are let go before it is written.
	return batch, ss.nodes.minIndex(n.id()), err == nil && ss.nameCacheable(&p, n), err
}

// plusEntry is the entry of one child. A kernel gets attributes that may be old, and may not be kept, where the child's lock is not
// to be had at once (see Lookup); strict waits for it, with nothing else held.
func (ss *session) plusEntry(ctx context.Context, at entryAt, ino, dirIndex uint64, strict bool) (e Entry, err error) {
	if e, ok, err := ss.childHeld(ctx, at, ino); ok || err != nil {
		return e, err
	}
	ss.nodes.noteEntry(ino, at)
	if strict {
		err = ss.nodes.withInode(ctx, shared(ino), func(_ *node, in *layout.Inode) error {
			e = Entry{Attr: attrOf(in)}
			return nil
		})
		return e, err
	}
	return ss.childLoose(ctx, at, ino, dirIndex)
}
