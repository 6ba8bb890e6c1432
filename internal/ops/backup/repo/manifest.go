package repo

import (
	"bytes"
	"context"
	stderrors "errors"

	"dfs/internal/base/errors"
	"dfs/internal/ops/backup/repo/format"
)

func manifestCopies() []format.Name {
	return format.Stored{Name: format.Name{Kind: format.KindManifest}, Twice: true}.Copies()
}

// readManifest sets AfterLoss if the manifest exists, but no copy is readable. Only the user can clear that state, so
// one failed read is not enough.
func (v *Inventory) readManifest(ctx context.Context) error {
	found, err := v.readManifestCopies(ctx)
	if err != nil || found == 0 || v.Manifest.Generation > 0 {
		return err
	}
	foundAgain, err := v.readManifestCopies(ctx)
	if err != nil || v.Manifest.Generation > 0 {
		return err
	}
	if failedReads := found + foundAgain; failedReads > 1 {
		v.Manifest.Coverage = format.AfterLoss
	}
	return nil
}

// readManifestCopies takes the copy with the higher generation. A writer that has lost its lock can still replace one
// copy. If that causes a tie, it has replaced the first. found counts the copies that are not missing.
func (v *Inventory) readManifestCopies(ctx context.Context) (found int, _ error) {
	var copies [2][]byte
	for i, n := range manifestCopies() {
		var m format.Manifest
		b, err := v.repo.ReadCopy(ctx, n)
		if err == nil {
			m, err = format.DecodeManifest(n, b)
		}
		if err != nil && !isUnreadable(err) {
			return 0, err
		}
		if m.Generation >= v.Manifest.Generation {
			v.Manifest = m
		}
		copies[i] = b
		if !stderrors.Is(err, errMissing) {
			found++
		}
	}
	if bytes.Equal(copies[0], copies[1]) {
		v.savedManifest = copies[0]
	}
	return found, nil
}

// SaveManifest writes Manifest, unless both copies are current.
func (v *Inventory) SaveManifest(ctx context.Context, l *Lock) error {
	names := manifestCopies()
	if bytes.Equal(v.Manifest.Encode(names[0]), v.savedManifest) {
		return nil
	}
	v.Manifest.Generation++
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
	enrolled := map[format.Name]bool{}
	for _, b := range v.Manifest.Members {
		enrolled[b.Name] = true
	}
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
	if v.Manifest.Coverage != format.Exhaustive {
		markGaps(&v.Manifest, enrolled)
	}
	return nil
}

// markGaps sets BesideGap for the members that were not enrolled before. After the rebuild, new backups may reuse the
// numbers of unlisted ones. So the numbers prove nothing about a member that joins later.
func markGaps(m *format.Manifest, enrolled map[format.Name]bool) {
	joinsLate := m.Generation > 0
	present := map[uint32]bool{0: true}
	for _, b := range m.Members {
		present[b.Name.Number] = true
	}
	for i, b := range m.Members {
		if !enrolled[b.Name] {
			m.Members[i].BesideGap = joinsLate || !present[b.Name.Number-1] || !present[b.Name.Number+1]
		}
	}
}

// Reconcile is Enrol for a full inventory. It also makes an unproven Manifest exhaustive if nothing hints at a further
// root: the roots and notes explain every listed object, and the listings have omitted nothing that these name.
func (v *Inventory) Reconcile(ctx context.Context) error {
	if err := v.Enrol(ctx); err != nil || v.Manifest.Coverage != format.Unproven {
		return err
	}
	unexplained := map[format.Name]bool{}
	for _, n := range append(v.Names(format.KindIndex), v.Names(format.KindPack)...) {
		unexplained[n] = true
	}
	for _, n := range append(v.Names(format.KindRoot), v.Names(format.KindNote)...) {
		root, err := v.rootOrNote(ctx, n)
		if isUnreadable(err) {
			continue
		} else if err != nil {
			return err
		}
		for s := range root.Objects() {
			delete(unexplained, s.Name)
		}
	}
	if len(unexplained) == 0 && !v.omitted {
		v.Manifest.Coverage = format.Exhaustive
	}
	return nil
}

func (v *Inventory) rootOrNote(ctx context.Context, n format.Name) (*format.Root, error) {
	if n.Kind == format.KindRoot {
		return v.Root(ctx, n)
	}
	note, err := v.Note(ctx, n)
	if err != nil {
		return nil, err
	}
	return &note.Root, nil
}

// isUnreadable reports whether the target works, but an object is damaged, denied or archived.
func isUnreadable(err error) bool {
	return isDamage(err) || errors.Is(err, errors.KindAccess) || errors.Is(err, errors.KindNotSupported)
}
