package chain

import (
	"context"
	stderrors "errors"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"dfs/backup/archive"
	"dfs/backup/restore"
	"dfs/internal/base/errors"
)

// Source calls visit for each archive of a sequence. visit reads the archive to its end.
type Source func(visit func(*archive.Reader) error) error

// FromEntries reads backups of a directory.
func FromEntries(entries []*Entry) Source {
	return func(visit func(*archive.Reader) error) error {
		for _, e := range entries {
			f, err := os.Open(e.Path)
			if err != nil {
				return err
			}
			err = FromStream(f, e.Path)(visit)
			_ = f.Close() // only read
			if err != nil {
				return err
			}
		}
		return nil
	}
}

// FromDisk reads one backup. It first evicts the file from the page cache, which could hide damage on the disk.
func FromDisk(e *Entry) Source {
	return func(visit func(*archive.Reader) error) error {
		f, err := os.Open(e.Path)
		if err != nil {
			return err
		}
		defer f.Close()
		_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // only a hint
		return FromStream(f, e.Path)(visit)
	}
}

// FromStream reads one or more concatenated archives. Errors of the input are prefixed with name.
func FromStream(in io.Reader, name string) Source {
	return func(visit func(*archive.Reader) error) error {
		for first := true; ; first = false {
			r, err := archive.NewReader(in)
			switch {
			case stderrors.Is(err, io.EOF) && first:
				return errors.New(errors.KindCorrupt, "%s is empty", name)
			case stderrors.Is(err, io.EOF):
				return nil
			case errors.Is(err, errors.KindForeign) && !first:
				return errors.New(errors.KindCorrupt, "%s: other data follows the backup", name)
			case err != nil:
				return inFile(name, err)
			}
			if err := visit(r); errors.Is(err, errors.KindCorrupt) || errors.Is(err, errors.KindAccess) {
				return inFile(name, err)
			} else if err != nil {
				return err
			}
		}
	}
}

// Decoded returns the archives of source as a restore takes them. It refuses archives that form no chain.
func Decoded(source Source, d *archive.Decoder) restore.Source {
	return func(apply func(restore.Backup) error) error {
		var last *archive.Header
		return source(func(in *archive.Reader) error {
			h := in.Header
			switch {
			case last != nil && h.Full():
				return errors.New(errors.KindInvalid, "a second full backup follows the first; give one chain only")
			case !h.Full() && (last == nil || !h.Follows(*last)):
				return missingBase(h)
			}
			last = &h
			frames := func(ctx context.Context, emit func(restore.Frame) error) error {
				return framesOf(in)(ctx, func(f archive.Frame) error {
					return emit(func(context.Context) ([]archive.Extent, error) { return d.Decode(h, f) })
				})
			}
			return apply(restore.Backup{Header: h, Frames: frames})
		})
	}
}

// framesOf is the start of a pipeline.
func framesOf(r *archive.Reader) func(context.Context, func(archive.Frame) error) error {
	return func(_ context.Context, emit func(archive.Frame) error) error {
		for {
			f, err := r.Next()
			if stderrors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return err
			}
			if err := emit(f); err != nil {
				return err
			}
		}
	}
}
