package repo

import (
	"bytes"
	"context"

	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
)

func manifestObject() format.Stored {
	return format.Stored{Name: format.Name{Kind: format.KindManifest}, Twice: true}
}

// startManifest writes the manifest of a new repository. Every later repository without one has lost it.
func (r *Repository) startManifest(ctx context.Context) error {
	first := format.Manifest{Revision: 1, Coverage: format.Exhaustive}
	return r.Put(ctx, manifestObject(), first.Encode(manifestObject().Name))
}

// readManifest makes every manifest Unconfirmed that is not known to be exhaustive, such as a missing or unreadable
// one. Only the user can clear that state, so one failed read is not enough.
func (v *Inventory) readManifest(ctx context.Context) error {
	err := v.readManifestCopies(ctx)
	if err == nil && v.Manifest.Revision == 0 {
		err = v.readManifestCopies(ctx)
	}
	if v.Manifest.Coverage != format.Exhaustive {
		v.Manifest.Coverage = format.Unconfirmed
	}
	return err
}

// readManifestCopies takes the copy with the higher revision. A writer that has lost its lock can still replace one
// copy. If that causes a tie, it has replaced the first.
func (v *Inventory) readManifestCopies(ctx context.Context) error {
	var copies [2][]byte
	for i, n := range manifestObject().Copies() {
		var m format.Manifest
		b, err := v.repo.ReadCopy(ctx, n)
		if err == nil {
			m, err = format.DecodeManifest(n, b)
		}
		if err != nil && !isUnreadable(err) {
			return err
		}
		if m.Revision >= v.Manifest.Revision {
			v.Manifest = m
		}
		copies[i] = b
	}
	if bytes.Equal(copies[0], copies[1]) {
		v.savedManifest = copies[0]
	}
	return nil
}

// SaveManifest writes Manifest, unless both copies are current.
func (v *Inventory) SaveManifest(ctx context.Context, l *Lock) error {
	names := manifestObject().Copies()
	if bytes.Equal(v.Manifest.Encode(names[0]), v.savedManifest) {
		return nil
	}
	v.Manifest.Revision++
	b := v.Manifest.Encode(names[0])
	for _, n := range names {
		if err := l.Check(ctx); err != nil {
			return err
		}
		if err := l.put(ctx, n.String(), b); err != nil {
			return err
		}
	}
	v.savedManifest = b
	return nil
}

// Enrol adds every known root to Manifest, in memory.
func (v *Inventory) Enrol(ctx context.Context) error {
	for _, n := range v.Names(format.KindRoot) {
		b := v.Manifest.Ensure(n)
		if b.Cluster != "" {
			continue
		}
		if root, err := v.repo.Root(ctx, n); err == nil {
			b.Describe(root)
		} else if !isUnreadable(err) {
			return err
		}
	}
	return nil
}

// isUnreadable reports whether the target works, but an object is damaged, denied or archived.
func isUnreadable(err error) bool {
	return isDamage(err) || errors.Is(err, errors.KindAccess) || errors.Is(err, errors.KindNotSupported)
}
