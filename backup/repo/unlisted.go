package repo

import (
	"cmp"
	"context"

	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
)

// A listing that succeeds may still omit entries. So an object that should exist is also asked for by its name.

// findRoots adds the roots that the listing has omitted. One that cannot be read gets the size 0.
func (v *Inventory) findRoots(ctx context.Context) error {
	if err := v.readManifest(ctx); err != nil {
		return err
	}
	if v.Manifest.Revision == 0 {
		if err := v.findRootsWithoutManifest(ctx); err != nil {
			return err
		}
	}
	for _, n := range v.Manifest.Removed {
		delete(v.Sizes, n)
		delete(v.Sizes, n.Copy(true))
	}
	for _, b := range v.Manifest.Members {
		v.expect(b.Name)
	}
	for _, n := range v.Names(format.KindRoot) {
		if err := v.probe(ctx, format.Stored{Name: n, Twice: true}); err != nil {
			return err
		}
	}
	return nil
}

func (v *Inventory) expect(n format.Name) {
	if _, listed := v.Sizes[n]; !listed {
		v.Sizes[n] = 0
	}
}

// findRootsWithoutManifest lists again, and looks for the roots that the findings name. A finding can outlast its root,
// so it does not count if the target says that the root is absent.
func (v *Inventory) findRootsWithoutManifest(ctx context.Context) error {
	again := v.repo.newInventory()
	if err := again.list(ctx, format.KindRoot, format.KindChecks); err != nil {
		return err
	}
	if err := again.readChecks(ctx); err != nil && !isUnreadable(err) {
		return err
	}
	for _, n := range again.Names(format.KindRoot) {
		v.expect(n)
	}
	for n := range again.Checks {
		if n.Kind != format.KindRoot || v.Sizes[n] > 0 {
			continue
		}
		switch _, err := v.repo.Target.Get(ctx, n.String(), 0, 1); {
		case errors.Is(err, errors.KindNotExist):
		case err == nil || isUnreadable(err):
			v.expect(n)
		default:
			return err
		}
	}
	return nil
}

// probe asks once for each unlisted copy of an object. If the size is known, it reads only the last byte.
func (v *Inventory) probe(ctx context.Context, s format.Stored) error {
	for _, n := range s.Copies() {
		if v.Sizes[n] > 0 || v.probed[n] {
			continue
		}
		v.probed[n] = true
		offset := max(s.Size-1, 0)
		b, err := v.repo.Range(ctx, n, offset, cmp.Or(s.Size, format.ObjectBytesMax)-offset)
		if err != nil && !isUnreadable(err) {
			return err
		}
		if err == nil && len(b) > 0 {
			v.Sizes[n] = offset + int64(len(b))
		}
	}
	return nil
}

// FindUnlisted adds those objects of a backup that exist although the listing has omitted them.
func (v *Inventory) FindUnlisted(ctx context.Context, root *format.Root) error {
	for s := range root.Objects() {
		if err := v.probe(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// Root reads a root, and calls FindUnlisted.
func (v *Inventory) Root(ctx context.Context, n format.Name) (*format.Root, error) {
	root, err := v.repo.Root(ctx, n)
	if err != nil {
		return nil, err
	}
	return root, v.FindUnlisted(ctx, root)
}

// Note reads a note, and calls FindUnlisted.
func (v *Inventory) Note(ctx context.Context, n format.Name) (*format.Note, error) {
	b, err := v.repo.ReadCopy(ctx, n)
	if err != nil {
		return nil, err
	}
	note, err := format.DecodeNote(n, b)
	if err != nil {
		return nil, err
	}
	return note, v.FindUnlisted(ctx, &note.Root)
}
