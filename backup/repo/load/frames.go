package load

import (
	"context"
	"sort"

	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
)

// packRange is unchecked bytes of a pack.
type packRange struct {
	pack   format.ID
	offset uint32
	bytes  []byte
}

// payload returns nil unless the range holds the intact frame.
func (p packRange) payload(f format.Frame) []byte {
	if f.Offset < p.offset {
		return nil
	}
	f.Offset -= p.offset
	return f.PayloadIn(p.bytes)
}

// fetch reads from a frame on. Damage gives an empty range, and decode then tries each frame alone.
func (r *Reader) fetch(ctx context.Context, from format.Frame, length int64) (packRange, error) {
	for _, n := range from.Stored().Copies() {
		if b, err := r.repo.Range(ctx, n, int64(from.Offset), length); !errors.Is(err, errors.KindCorrupt) {
			return packRange{from.Pack, from.Offset, b}, err
		}
	}
	return packRange{pack: from.Pack}, nil
}

// decode takes a frame from a range, or else from any copy of its pack.
func (r *Reader) decode(ctx context.Context, h archive.Header, f format.Frame, in packRange) ([]archive.Extent, error) {
	payload := in.payload(f)
	for copies := f.Stored().Copies(); payload == nil; copies = copies[1:] {
		if len(copies) == 0 {
			return nil, errors.New(errors.KindCorrupt, "%s is missing or damaged at byte %d", f.Stored().Name, f.Offset)
		}
		b, err := r.repo.Range(ctx, copies[0], int64(f.Offset), int64(f.Length))
		if err != nil && !errors.Is(err, errors.KindCorrupt) {
			return nil, err
		}
		payload = packRange{f.Pack, f.Offset, b}.payload(f)
	}
	return r.decoder.DecodePayload(h, payload, int64(f.Offset))
}

// appendClipped appends the blocks of an entry, out of the extents of its frame.
func appendClipped(out, frame []archive.Extent, e format.Entry) ([]archive.Extent, error) {
	i := sort.Search(len(frame), func(i int) bool { return archive.Compare(frame[i].Last(), e.First()) >= 0 })
	for ; e.Count > 0; i++ {
		if i == len(frame) || frame[i].Kind != archive.Data || archive.Compare(frame[i].First(), e.First()) > 0 {
			return nil, errors.New(errors.KindCorrupt, "%s lacks blocks that the index names", e.Frame.Stored().Name)
		}
		skip := e.Block - frame[i].Block
		count := min(e.Count, frame[i].Count-skip)
		out = append(out, frame[i].Slice(skip, count))
		e.Block, e.Count = e.Block+count, e.Count-count
	}
	return out, nil
}
