package repo

import (
	"context"

	"dfs/backup"
	"dfs/backup/repo/format"
)

// Marked reports whether an object has a mark.
func (v *Inventory) Marked(n format.Name, m format.Mark) bool {
	_, exists := v.Sizes[m.Of(n)]
	return exists
}

// SetMark stores or deletes a mark. The inventory reflects the change even if the target refuses it.
func (v *Inventory) SetMark(ctx context.Context, n format.Name, m format.Mark, marked bool) error {
	name := m.Of(n)
	switch {
	case marked == v.Marked(n, m):
		return nil
	case marked:
		b := format.EncodeMark(name)
		v.Sizes[name] = int64(len(b))
		return v.repo.putUrgently(ctx, name.String(), b)
	}
	delete(v.Sizes, name)
	return v.repo.Target.Delete(ctx, name.String())
}

// Verdict returns what fsck has said about a backup.
func (v *Inventory) Verdict(root format.Name) backup.Verdict {
	switch {
	case v.Marked(root, format.MarkFailedFsck):
		return backup.Failed
	case v.Marked(root, format.MarkPassedFsck):
		return backup.Passed
	}
	return backup.Unchecked
}

// FindVerdict adds a backup's verdict if the listing has omitted its mark.
func (v *Inventory) FindVerdict(ctx context.Context, root format.Name) error {
	for _, m := range []format.Mark{format.MarkPassedFsck, format.MarkFailedFsck} {
		if v.Verdict(root) != backup.Unchecked {
			break
		}
		if err := v.probe(ctx, format.Stored{Name: m.Of(root)}); err != nil {
			return err
		}
	}
	return nil
}
