package salvage

import (
	"cmp"
	"context"
)

// linkTo finishes a further name of the file first. Where DEST has no hard links, it makes a copy.
func (f *file) linkTo(ctx context.Context, first *file) error {
	if first.failure == nil && f.link(first) == nil {
		f.count(0)
		return nil
	}
	if first.failure == nil {
		f.tally.warnf("some hard links could not be made, and are copies")
	}
	if err := cmp.Or(f.write(ctx), f.dest.sync()); err != nil {
		return err
	}
	return f.finish(ctx)
}

// link changes f only if it succeeds.
func (f *file) link(first *file) error {
	linked := *f
	linked.loss, linked.hasData = first.loss, first.hasData
	if info := f.at.existing(); info != nil && isCopyOf(info, f.inode) {
		f.isCopied = true
		return nil
	}
	if !f.dest.dryRun && first.loss.State != Missing {
		linked.draft = f.dest.newDraft()
		from := place{first.at.dir, cmp.Or(first.loss.SavedAs, first.at.name)}
		if err := f.dest.top.root.Link(from.path(), linked.draft.path()); err != nil {
			return err
		}
	}
	if err := linked.publish(); err != nil {
		return err
	}
	*f = linked
	return nil
}
