// Package thumbnail makes small square images of JPEG, PNG, GIF and WebP pictures, and keeps them in memory.
//
// A picture is recognised by its content. Its header gives the memory that the decoder will allocate, so a picture
// beyond a limit is refused before it is decoded. A preview in the EXIF data replaces the picture if it is good enough;
// damage behind such a header goes unnoticed.
//
// All accounts share one cache. So a caller must have opened the file as the user who gets the thumbnail.
package thumbnail

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
)

const (
	// sidePixels is a thumbnail's width and height, unless the picture is smaller.
	sidePixels = 256

	fileBytesMax   = 64 << 20
	pixelsMax      = 65_000_000
	edgePixelsMax  = 65_535    // bounds a decoder's buffers for rows
	decodeBytesMax = 120 << 20 // fits a progressive 4:4:4 JPEG of 3840 by 2160 pixels, at 15 bytes each
	cacheBytesMax  = 32 << 20

	// headerReadBytes gets most headers in one read, with their previews.
	headerReadBytes = 96 << 10
	decodeReadBytes = 1 << 20
	// collectFromBytes is the size of a decoded picture that is worth a garbage collection, which takes milliseconds.
	collectFromBytes = 8 << 20
)

// Refusal says why a file has no thumbnail. It holds until the file changes.
type Refusal string

func (r Refusal) Error() string { return string(r) }

const (
	errNoPicture     Refusal = "this is no JPEG, PNG, GIF or WebP picture"
	errDamaged       Refusal = "this picture is damaged, or uses a feature that the share cannot decode"
	errAnimated      Refusal = "an animated WebP picture gets no thumbnail"
	errFileTooLarge  Refusal = "a file of more than 64 MiB gets no thumbnail"
	errTooManyPixels Refusal = "a picture of more than 65 megapixels, or with an edge of more than 65,535, gets no thumbnail"
	errTooMuchMemory Refusal = "decoding this picture would take more than 120 MiB"
	errTooSlow       Refusal = "decoding this picture takes more than 20 seconds"
)

// ErrChanged means that the file was written while its thumbnail was made.
var ErrChanged = errors.New("the picture is being changed")

// Version identifies a file's content. Each write raises the ctime, which nobody can set back.
type Version struct {
	Inode            uint64 // the same in all snapshots
	Size, CtimeNanos int64
}

// File is an open regular file.
type File interface {
	io.ReaderAt
	Version() (Version, error)
}

// Image is an encoded thumbnail. Data must not be changed.
type Image struct {
	ContentType string
	Data        []byte
}

// Maker makes the thumbnails of one share. It is safe for concurrent use.
type Maker struct {
	cache *cache
	turns *turns
}

// NewMaker returns a Maker with an empty cache.
func NewMaker() *Maker {
	return &Maker{cache: &cache{Limit: cacheBytesMax}, turns: newTurns(decodeBytesMax, runtime.GOMAXPROCS(0))}
}

// Get returns the thumbnail of a file that had this version when it was opened. The error is a Refusal, ErrChanged, or
// that of the file or of ctx. Accounts take turns at decoding.
func (m *Maker) Get(ctx context.Context, account string, file File, version Version) (Image, error) {
	if known, ok := m.cache.Get(version); ok {
		return known.image, known.err
	}
	from := &source{ctx: ctx, file: file}
	image, err := m.make(account, from, version)
	if failure := from.failure(); err != nil && failure != nil { // a decoder reports it as damage
		return Image{}, failure
	}
	now, statErr := file.Version()
	if statErr != nil {
		return Image{}, statErr
	}
	if now != version { // a snapshot may have the old version, and other readers
		return Image{}, ErrChanged
	}
	made := outcome{image: image, err: err}
	m.cache.Put(version, made, made.bytes())
	return image, err
}

func (m *Maker) make(account string, from *source, version Version) (Image, error) {
	if version.Size > fileBytesMax {
		return Image{}, errFileTooLarge
	}
	whole, err := readHeader(io.NewSectionReader(from, 0, version.Size))
	if err != nil {
		return Image{}, err
	}
	tags := parseEXIF(whole.exif)
	render := func(p picture) (Image, error) {
		release, err := m.turns.take(from.ctx, account, p.decodeBytes+p.tableBytes)
		if err != nil {
			return Image{}, err
		}
		defer release()
		if known, ok := m.cache.Get(version); ok { // another request has made it meanwhile
			return known.image, known.err
		}
		// The collector would let the next pictures pile up on this one's garbage.
		if p.decodeBytes+p.tableBytes >= collectFromBytes {
			defer runtime.GC()
		}
		return p.render(from, tags.orientation)
	}
	preview, err := readHeader(io.NewSectionReader(bytes.NewReader(tags.preview), 0, int64(len(tags.preview))))
	if err == nil && preview.canReplace(whole) {
		if image, err := render(preview); err == nil {
			return image, nil
		}
	}
	if whole.decodeBytes > decodeBytesMax {
		return Image{}, errTooMuchMemory
	}
	return render(whole)
}

// render decodes the picture, and returns its thumbnail.
func (p picture) render(from *source, turned orientation) (_ Image, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%w: %v", errDamaged, cause)
		}
	}()
	size := p.content.Size()
	content := from.timed(bufio.NewReaderSize(io.NewSectionReader(p.content, 0, size), int(min(size, decodeReadBytes))))
	decoded, err := p.decode(content)
	switch {
	case content.isOverdue():
		return Image{}, errTooSlow
	case err != nil, decoded.Bounds().Empty():
		return Image{}, errDamaged
	}
	return encode(shrink(decoded, turned))
}
