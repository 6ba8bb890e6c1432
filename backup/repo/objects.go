package repo

import (
	"context"

	"golang.org/x/sync/errgroup"

	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
)

func isDamage(err error) bool {
	return errors.Is(err, errors.KindNotExist) || errors.Is(err, errors.KindCorrupt) || errors.Is(err, errors.KindForeign)
}

// checkPresent tells a target that has gone away, such as an unplugged disk, from one that has lost an object.
func (r *Repository) checkPresent(ctx context.Context) error {
	config, err := readConfig(ctx, r.Target)
	if isDamage(err) || err == nil && config.ID != r.ID {
		return errors.New(errors.KindNoDevice, "the repository %s is gone; check that its disk is mounted", r.Address)
	}
	return err
}

// Put writes every copy of an object.
func (r *Repository) Put(ctx context.Context, s format.Stored, data []byte) error {
	for _, n := range s.Copies() {
		if err := r.putCopy(ctx, n.String(), data); err != nil {
			return err
		}
	}
	return nil
}

func (r *Repository) putCopy(ctx context.Context, path string, data []byte) error {
	if len(data) > format.ObjectBytesMax {
		return errors.New(errors.KindTooBig, "%s would be over %d MiB", path, format.ObjectBytesMax>>20)
	}
	err := r.Target.Put(ctx, path, data)
	if errors.Is(err, errors.KindNotExist) {
		return errors.New(errors.KindNoDevice, "%w; the repository or a part of it is gone", err)
	}
	return err
}

// Range reads a part of one copy, without checking it. A missing or unreadable copy gives KindCorrupt.
func (r *Repository) Range(ctx context.Context, n format.Name, offset, length int64) ([]byte, error) {
	b, err := r.Target.Get(ctx, n.String(), offset, length)
	if !isDamage(err) {
		return b, err
	}
	if err := r.checkPresent(ctx); err != nil {
		return nil, err
	}
	if errors.Is(err, errors.KindNotExist) {
		return nil, errors.New(errors.KindCorrupt, "%s is missing", n)
	}
	return nil, err
}

// ReadCopy reads and checks one copy. Any damage gives KindCorrupt.
func (r *Repository) ReadCopy(ctx context.Context, n format.Name) ([]byte, error) {
	b, err := r.Range(ctx, n, 0, format.ObjectBytesMax)
	if err != nil {
		return nil, err
	}
	// Open has accepted a config, so a copy of it with a newer version is damaged.
	if err = format.Check(n, b); isDamage(err) || err != nil && n.Kind == format.KindConfig {
		return nil, errors.New(errors.KindCorrupt, "%w", err)
	}
	return b, err
}

// readEither returns an intact copy of an object that is stored twice.
func (r *Repository) readEither(ctx context.Context, n format.Name) ([]byte, error) {
	b, err := r.ReadCopy(ctx, n)
	if !errors.Is(err, errors.KindCorrupt) {
		return b, err
	}
	b, second := r.ReadCopy(ctx, n.Copy(true))
	if errors.Is(second, errors.KindCorrupt) {
		return nil, errors.New(errors.KindCorrupt, "%w, and %v", err, second)
	}
	return b, second
}

// Root reads a root. It gives KindCorrupt if no copy is intact.
func (r *Repository) Root(ctx context.Context, n format.Name) (*format.Root, error) {
	b, err := r.readEither(ctx, n)
	if err != nil {
		return nil, err
	}
	return format.DecodeRoot(n, b)
}

// Part reads an index part. It gives KindCorrupt if no copy is intact.
func (r *Repository) Part(ctx context.Context, p format.Part) ([]format.Entry, error) {
	b, err := r.readEither(ctx, p.Stored().Name)
	if err != nil {
		return nil, err
	}
	return format.DecodePart(p, b)
}

// Delete removes objects. The holder of the lock uses Lock.Delete instead.
func (r *Repository) Delete(ctx context.Context, paths []string) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(callsAtOnce)
	for _, path := range paths {
		g.Go(func() error { return r.Target.Delete(ctx, path) })
	}
	return g.Wait()
}
