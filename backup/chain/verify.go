package chain

import (
	"context"

	"dfs/backup/archive"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/wal"
)

// Verified describes an archive that has no damage.
type Verified struct {
	Header archive.Header
	// Decoded is false if the archive is encrypted and there was no key. Its stored bytes were still checked.
	Decoded bool
}

// Verify reads every byte of the archives, and decodes the frames if it can. It returns those before the first error.
func Verify(ctx context.Context, source Source, d *archive.Decoder, report flow.Reporter) (good []Verified, err error) {
	var done uint64
	err = source(func(r *archive.Reader) error {
		v := Verified{Header: r.Header, Decoded: d.CanDecode(r.Header)}
		if n := len(good); n > 0 && !r.Header.Full() && !r.Header.Follows(good[n-1].Header) {
			return missingBase(r.Header)
		}
		decode := func(_ context.Context, f archive.Frame) ([]archive.Extent, error) {
			if !v.Decoded {
				return nil, nil
			}
			return d.Decode(r.Header, f)
		}
		err := flow.Pipeline(ctx, framesOf(r), decode, func(_ context.Context, extents []archive.Extent) error {
			for _, e := range extents {
				if e.Kind != archive.Trim {
					done += e.Count * wal.BlockSize
				}
			}
			report.Advance(done, 0)
			return nil
		})
		if err == nil {
			good = append(good, v)
		}
		return err
	})
	return good, err
}

// Verify reads the backup's own file. Known damage counts unless the frames are decoded, because the checksums of a
// damaged frame may fit.
func (e *Entry) Verify(ctx context.Context, d *archive.Decoder, report flow.Reporter) ([]Verified, error) {
	good, err := Verify(ctx, FromDisk(e), d, report)
	if err != nil || !markDamaged.isOn(e.Path) {
		return good, err
	}
	if !d.CanDecode(e.Header) {
		return nil, errors.New(errors.KindCorrupt,
			"%s was found damaged earlier; to check it again, verify it with --identity", e.Path)
	}
	report.Noticef("the empty file %s marks an intact backup as damaged, and can be removed", markDamaged.of(e.Path))
	return good, nil
}
