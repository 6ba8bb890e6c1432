package verify

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
)

// decoding finds the objects that were damaged before they got their checksums. It decodes them as a restore would.
type decoding struct {
	decoder *archive.Decoder
	parts   map[format.Name]format.Part
	packs   map[format.Name]*packFrames

	mu      sync.Mutex
	results map[format.Name]error   // by the name of the first copy
	opened  map[archive.Digest]bool // the recipients for which the key has opened a frame
}

// packFrames has the frames of a pack that any backup needs.
type packFrames struct {
	recipients archive.Digest
	frames     []format.Frame
}

// newDecoding reads the index of each backup that decoder can decode. That is none if decoder is nil.
func newDecoding(ctx context.Context, r *repo.Repository, roots []format.Name, decoder *archive.Decoder,
) (*decoding, error) {
	d := &decoding{decoder: decoder, parts: map[format.Name]format.Part{}, packs: map[format.Name]*packFrames{},
		results: map[format.Name]error{}, opened: map[archive.Digest]bool{}}
	if decoder == nil {
		return d, nil
	}
	for _, n := range roots {
		root, err := r.Root(ctx, n)
		if err == nil && decoder.CanDecode(root.Header) {
			err = d.addBackup(ctx, r, root)
		}
		if err != nil && !errors.Is(err, errors.KindCorrupt) { // Inventory.Backup reports a damaged root
			return nil, err
		}
	}
	return d, nil
}

func (d *decoding) addBackup(ctx context.Context, r *repo.Repository, root *format.Root) error {
	var unread []format.Part
	for _, p := range root.Parts {
		if _, known := d.parts[p.Stored().Name]; !known {
			d.parts[p.Stored().Name] = p
			unread = append(unread, p)
		}
	}
	return flow.Pipeline(ctx, flow.Each(unread), func(ctx context.Context, p format.Part) ([]format.Entry, error) {
		entries, err := r.Part(ctx, p)
		if errors.Is(err, errors.KindCorrupt) {
			return nil, nil // found when the part is read back
		}
		return entries, err
	}, func(_ context.Context, entries []format.Entry) error {
		for _, e := range entries {
			if !e.Zeros() {
				d.addFrame(root.Header.Recipients, e.Frame)
			}
		}
		return nil
	})
}

func (d *decoding) addFrame(recipients archive.Digest, f format.Frame) {
	n := f.Stored().Name
	if d.packs[n] == nil {
		d.packs[n] = &packFrames{recipients: recipients}
	}
	if pack := d.packs[n]; !slices.Contains(pack.frames, f) {
		pack.frames = append(pack.frames, f)
	}
}

// inspect decodes a copy whose checksum fits. It is safe for concurrent use.
func (d *decoding) inspect(n format.Name, b []byte) {
	n = n.Copy(false)
	var err error
	if part, ok := d.parts[n]; ok {
		_, err = format.DecodePart(part, b)
	} else if pack, ok := d.packs[n]; ok {
		err = d.decodePack(pack, b)
	} else {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.results[n] = cmp.Or(d.results[n], err)
}

func (d *decoding) decodePack(pack *packFrames, b []byte) (first error) {
	for _, f := range pack.frames {
		_, err := d.decoder.DecodePayload(archive.Header{Recipients: pack.recipients}, f.PayloadIn(b), int64(f.Offset))
		first = cmp.Or(first, err)
		if err == nil {
			d.mu.Lock()
			d.opened[pack.recipients] = true
			d.mu.Unlock()
		}
	}
	return first
}

// record sets or clears the mark of each inspected object. A finding would not do, because the next verification
// without the key would replace it.
//
// A frame that the key does not open is damaged only if the key opens another. Otherwise record returns KindAccess.
func (d *decoding) record(ctx context.Context, v *repo.Inventory, to flow.Reporter) (wrongKey error) {
	var unsaved error
	for n, err := range d.results {
		if errors.Is(err, errors.KindAccess) && !d.opened[d.packs[n].recipients] {
			wrongKey = err
			continue
		}
		unsaved = cmp.Or(unsaved, v.SetMark(ctx, n, format.MarkUndecodable, err != nil))
	}
	if unsaved != nil {
		to.Noticef(notRecorded, unsaved)
	}
	return wrongKey
}
