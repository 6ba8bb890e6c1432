package thumbnail

import (
	"bytes"
	"encoding/binary"
)

// exifPrefix precedes the data in a JPEG. Some programs also write it in other formats.
var exifPrefix = []byte("Exif\x00\x00")

const (
	tagOrientation   = 0x0112
	tagPreviewOffset = 0x0201
	tagPreviewLength = 0x0202
)

// orientation is EXIF's number from 1 to 8 for how a stored picture must be turned. Other numbers turn nothing.
type orientation uint32

// place returns where a stored pixel is shown, in a square whose highest coordinate is last.
func (o orientation) place(x, y, last int) (int, int) {
	switch o {
	case 2: // mirrored
		return last - x, y
	case 3: // upside down
		return last - x, last - y
	case 4:
		return x, last - y
	case 5:
		return y, x
	case 6: // a quarter turn clockwise
		return last - y, x
	case 7:
		return last - y, last - x
	case 8:
		return y, last - x
	}
	return x, y
}

type exifTags struct {
	orientation orientation
	preview     []byte // is stored as the picture is, so it needs the same turn
}

// parseEXIF ignores what is damaged, as browsers do.
func parseEXIF(data []byte) exifTags {
	t := tiff{data: bytes.TrimPrefix(data, exifPrefix), order: binary.BigEndian}
	if bytes.HasPrefix(t.data, []byte("II")) {
		t.order = binary.LittleEndian
	}
	const firstDirectoryAt = 4
	ofPicture, next := t.directory(t.uint32(firstDirectoryAt))
	ofPreview, _ := t.directory(next)
	return exifTags{orientation: orientation(ofPicture[tagOrientation]),
		preview: t.slice(ofPreview[tagPreviewOffset], ofPreview[tagPreviewLength])}
}

// tiff is the structure of EXIF data. Whatever lies outside the data reads as zero.
type tiff struct {
	data  []byte
	order binary.ByteOrder
}

func (t tiff) slice(at, length int64) []byte {
	if at+length > int64(len(t.data)) {
		return nil
	}
	return t.data[at : at+length]
}

func (t tiff) uint16(at int64) int64 {
	if field := t.slice(at, 2); field != nil {
		return int64(t.order.Uint16(field))
	}
	return 0
}

func (t tiff) uint32(at int64) int64 {
	if field := t.slice(at, 4); field != nil {
		return int64(t.order.Uint32(field))
	}
	return 0
}

// directory returns a directory's numbers by their tags, and the offset of the next directory.
func (t tiff) directory(at int64) (numbers map[int64]int64, next int64) {
	const entryBytes, typeAt, valueAt, typeShort = 12, 2, 8, 3
	entries := t.slice(at+2, t.uint16(at)*entryBytes)
	if at == 0 || entries == nil {
		return nil, 0
	}
	numbers = map[int64]int64{}
	end := at + 2 + int64(len(entries))
	for entry := at + 2; entry < end; entry += entryBytes {
		value := t.uint32(entry + valueAt)
		if t.uint16(entry+typeAt) == typeShort {
			value = t.uint16(entry + valueAt)
		}
		numbers[t.uint16(entry)] = value
	}
	return numbers, t.uint32(end)
}
